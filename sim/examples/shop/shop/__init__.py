"""A small shop: an API that takes orders, a worker that has them paid, and a payment provider."""
