"""Requests to the running shop."""

import json
import os
import time
import uuid
from collections.abc import Callable
from typing import Any, NamedTuple
from urllib.error import HTTPError
from urllib.request import Request, urlopen

API = os.environ["API_URL"]
PAYMENTS = os.environ["PAYMENTS_URL"]

Json = dict[str, Any]


class Response(NamedTuple):
    status_code: int
    json: Json


def send(method: str, url: str, body: Json | None = None, headers: dict[str, str] | None = None) -> Response:
    content = None if body is None else json.dumps(body).encode()
    try:
        with urlopen(Request(url, content, headers or {}, method=method), timeout=5) as response:
            return Response(response.status, json.load(response))
    except HTTPError as error:
        return Response(error.code, json.load(error))


def get(url: str) -> Json:
    response = send("GET", url)
    assert response.status_code == 200, f"GET {url} returned {response.status_code}: {response.json}"
    return response.json


def wait_until(what: str, fetch: Callable[[], Json], is_done: Callable[[Json], bool], timeout: float = 15) -> Json:
    deadline = time.monotonic() + timeout
    while not is_done(last := fetch()):
        assert time.monotonic() < deadline, f"timed out waiting until {what}; last saw {last}"
        time.sleep(0.25)
    return last


def fresh(kind: str) -> str:
    return f"{kind}-{uuid.uuid4().hex[:8]}"


def new_product(price: int, stock: int) -> str:
    sku = fresh("sku")
    response = send("POST", f"{API}/products", {"sku": sku, "price": price, "stock": stock})
    assert response.status_code == 200, f"POST /products returned {response.status_code}: {response.json}"
    return sku


def order(sku: str, quantity: int = 1, customer: str = "guest", card: str = "valid", key: str | None = None) -> Response:
    body = {"sku": sku, "quantity": quantity, "customer": customer, "card": card}
    return send("POST", f"{API}/orders", body, {"Idempotency-Key": key or fresh("order")})


def settled(order_id: str) -> Json:
    return wait_until("the order is settled", lambda: get(f"{API}/orders/{order_id}"), lambda found: found["status"] != "pending")
