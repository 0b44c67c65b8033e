from helpers import API, fresh, get, new_product, send


def test_new_price_shows_at_once() -> None:
    sku = new_product(price=10, stock=1)
    assert get(f"{API}/products/{sku}")["price"] == 10

    response = send("PUT", f"{API}/products/{sku}", {"price": 12})
    assert response.status_code == 200
    price = get(f"{API}/products/{sku}")["price"]
    assert price == 12


def test_unknown_product_is_not_found() -> None:
    response = send("GET", f"{API}/products/{fresh('sku')}")
    assert response.status_code == 404
