"""The shop's API. An order takes its items from the stock at once, and the worker has it paid later."""

from contextlib import nullcontext
from http import HTTPStatus

from . import broker
from .bugs import BUG, Bug
from .database import Connection, DatabaseError, Pool
from .web import Json, Refusal, Request, serve

pool = Pool(size=4)


def health(_: Request) -> Json:
    with pool.connection():
        return {}


def add_product(request: Request) -> Json:
    sku, price, stock = (request.body[field] for field in ("sku", "price", "stock"))
    with pool.connection() as db:
        insert = "INSERT INTO products (sku, price, received, stock) VALUES (%s, %s, %s, %s) ON CONFLICT DO NOTHING RETURNING sku"
        if not db.run(insert, sku, price, stock, stock):
            raise Refusal(HTTPStatus.CONFLICT, "the product exists")
    return {"sku": sku}


def set_price(request: Request) -> Json:
    with pool.connection() as db:
        update = "UPDATE products SET price = %s, version = version + 1 WHERE sku = %s RETURNING sku"
        if not db.run(update, request.body["price"], request.id):
            raise Refusal(HTTPStatus.NOT_FOUND, "no such product")
    if BUG is Bug.STALE_CACHE:
        broker.evict(f"price:{request.id}")
    return {"sku": request.id}


def get_product(request: Request) -> Json:
    with pool.connection() as db:
        rows = db.run("SELECT version, stock FROM products WHERE sku = %s", request.id)
    if not rows:
        raise Refusal(HTTPStatus.NOT_FOUND, "no such product")
    [(version, stock)] = rows
    # The price stands for whatever is costly to compute. Its key has the version, so no entry needs to be evicted.
    key = f"price:{request.id}" if BUG is Bug.STALE_CACHE else f"price:{request.id}:{version}"
    price = broker.cached(key)
    if price is None:
        with pool.connection() as db:
            price = str(db.run("SELECT price FROM products WHERE sku = %s", request.id)[0][0])
        broker.cache(key, price)
    return {"sku": request.id, "price": int(price), "stock": stock}


def take_stock(db: Connection, sku: str, quantity: int) -> int:
    """Takes items from the stock, and returns their price."""
    if BUG is Bug.LOST_UPDATE:
        rows = db.run("SELECT price, stock FROM products WHERE sku = %s AND stock >= %s", sku, quantity)
        for _, stock in rows:
            db.run("UPDATE products SET stock = %s WHERE sku = %s", stock - quantity, sku)
    else:
        rows = db.run("UPDATE products SET stock = stock - %s WHERE sku = %s AND stock >= %s RETURNING price", quantity, sku, quantity)
    if not rows:
        raise Refusal(HTTPStatus.CONFLICT, "sold out")
    return int(rows[0][0]) * quantity


def place_order(request: Request) -> Json:
    """Places an order, whose id is the idempotency key. A repeated request changes nothing."""
    order = request.idempotency_key
    if order is None:
        raise Refusal(HTTPStatus.BAD_REQUEST, "the header Idempotency-Key is missing")
    customer, card, sku, quantity = (request.body[field] for field in ("customer", "card", "sku", "quantity"))
    lock = broker.locked(sku, expiry_seconds=1) if BUG is Bug.LOST_UPDATE else nullcontext()
    with lock, pool.connection() if BUG is Bug.NO_TRANSACTION else pool.transaction() as db:
        if db.run("SELECT 1 FROM orders WHERE id = %s", order):
            return {"id": order}
        total = take_stock(db, sku, quantity)
        insert = "INSERT INTO orders (id, customer, card, sku, quantity, total) VALUES (%s, %s, %s, %s, %s, %s)"
        db.run(insert, order, customer, card, sku, quantity, total)
        if BUG is not Bug.DUAL_WRITE:
            db.run("INSERT INTO outbox VALUES (%s)", order)
    if BUG is Bug.DUAL_WRITE:
        broker.publish(order)
    return {"id": order}


def get_order(request: Request) -> Json:
    with pool.connection() as db:
        rows = db.run("SELECT status, total FROM orders WHERE id = %s", request.id)
    if not rows:
        raise Refusal(HTTPStatus.NOT_FOUND, "no such order")
    [(status, total)] = rows
    return {"id": request.id, "status": status, "total": total}


def get_customer(request: Request) -> Json:
    with pool.connection() as db:
        rows = db.run("SELECT points FROM customers WHERE name = %s", request.id)
    return {"points": rows[0][0] if rows else 0}


# One statement reads all figures, so they are of one moment.
BOOKS = """
SELECT json_build_object(
    'pending_orders', (SELECT count(*) FROM orders WHERE status = 'pending'),
    'items_received', (SELECT coalesce(sum(received), 0) FROM products),
    'items_in_stock', (SELECT coalesce(sum(stock), 0) FROM products),
    'items_ordered', (SELECT coalesce(sum(quantity), 0) FROM orders WHERE status <> 'declined'),
    'revenue', (SELECT coalesce(sum(total), 0) FROM orders WHERE status = 'paid'),
    'points', (SELECT coalesce(sum(points), 0) FROM customers)
)
"""


def get_books(_: Request) -> Json:
    with pool.connection() as db:
        return dict(db.run(BOOKS)[0][0])


ROUTES = {
    "GET /health": health,
    "POST /products": add_product,
    "PUT /products": set_price,
    "GET /products": get_product,
    "POST /orders": place_order,
    "GET /orders": get_order,
    "GET /customers": get_customer,
    "GET /books": get_books,
}

if __name__ == "__main__":
    serve(ROUTES, outages=(DatabaseError, broker.BrokerError, TimeoutError))
