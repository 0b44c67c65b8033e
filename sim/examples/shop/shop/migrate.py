"""Creates the tables. It can be interrupted and repeated."""

from .database import Pool

SCHEMA = """
CREATE TABLE IF NOT EXISTS products (
    sku text PRIMARY KEY,
    price integer NOT NULL,
    version integer NOT NULL DEFAULT 1,
    received integer NOT NULL,
    stock integer NOT NULL
);
CREATE TABLE IF NOT EXISTS orders (
    id text PRIMARY KEY,
    customer text NOT NULL,
    card text NOT NULL,
    sku text NOT NULL REFERENCES products,
    quantity integer NOT NULL,
    total integer NOT NULL,
    status text NOT NULL DEFAULT 'pending'
);
CREATE TABLE IF NOT EXISTS outbox (order_id text PRIMARY KEY REFERENCES orders);
CREATE TABLE IF NOT EXISTS customers (name text PRIMARY KEY, points integer NOT NULL);
"""

if __name__ == "__main__":
    with Pool(size=1).transaction() as db:
        db.run(SCHEMA)
    print("the tables exist")
