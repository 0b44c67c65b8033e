"""The books cover all orders, also those of other tests and of earlier runs."""

from helpers import API, PAYMENTS, Json, get, wait_until


def books() -> Json:
    return get(f"{API}/books")


def test_no_order_stays_pending() -> None:
    wait_until("no order is pending", books, lambda found: found["pending_orders"] == 0)


def test_no_item_is_missing() -> None:
    wait_until("the stock adds up", books, lambda found: found["items_in_stock"] + found["items_ordered"] == found["items_received"])


def test_points_match_revenue() -> None:
    found = books()
    assert found["points"] == found["revenue"]


def test_revenue_matches_provider() -> None:
    wait_until("the provider has our revenue", lambda: books() | get(f"{PAYMENTS}/balance"), lambda found: found["balance"] == found["revenue"])
