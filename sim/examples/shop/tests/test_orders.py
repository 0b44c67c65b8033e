from concurrent.futures import ThreadPoolExecutor

from helpers import API, PAYMENTS, fresh, get, new_product, order, settled


def test_order_is_charged_once() -> None:
    response = order(new_product(price=30, stock=5), quantity=2)
    assert response.status_code == 200

    assert settled(response.json["id"])["status"] == "paid"
    charges = get(f"{PAYMENTS}/charges/{response.json['id']}")["amounts"]
    assert charges == [60]


def test_paid_order_earns_points() -> None:
    customer = fresh("customer")
    response = order(new_product(price=25, stock=5), customer=customer)
    assert response.status_code == 200

    assert settled(response.json["id"])["status"] == "paid"
    points = get(f"{API}/customers/{customer}")["points"]
    assert points == 25


def test_declined_order_returns_its_items() -> None:
    sku = new_product(price=10, stock=5)
    response = order(sku, quantity=3, card="expired")
    assert response.status_code == 200

    assert settled(response.json["id"])["status"] == "declined"
    stock = get(f"{API}/products/{sku}")["stock"]
    assert stock == 5


def test_repeated_request_places_one_order() -> None:
    sku, key = new_product(price=10, stock=5), fresh("order")
    for _ in range(2):
        response = order(sku, key=key)
        assert response.status_code == 200

    stock = get(f"{API}/products/{sku}")["stock"]
    assert stock == 4


def test_last_items_are_sold_once() -> None:
    sku = new_product(price=10, stock=2)
    with ThreadPoolExecutor() as threads:
        responses = list(threads.map(order, [sku] * 4))
    for response in responses:
        assert response.status_code in (200, 409)

    sold = sum(response.status_code == 200 for response in responses)
    assert sold == 2
