"""Moves new orders from the outbox to the stream, and settles those in the stream.

A message is delivered at least once, so each step may be repeated.
"""

import json
import os
import time
from http import HTTPStatus
from http.client import HTTPException
from urllib.error import HTTPError
from urllib.request import Request, urlopen

from . import broker
from .bugs import BUG, Bug
from .database import DatabaseError, Pool

pool = Pool(size=1)


def relay_outbox() -> None:
    # The lock only keeps several workers from publishing the same orders, so its expiry does no harm.
    expiry_seconds = None if BUG is Bug.LOCK_NEVER_EXPIRES else 2
    with broker.locked("outbox", expiry_seconds), pool.connection() as db:
        for (order,) in db.run("SELECT order_id FROM outbox LIMIT 100"):
            broker.publish(order)
            db.run("DELETE FROM outbox WHERE order_id = %s", order)


def charge(order: str, card: str, amount: int) -> bool:
    """Charges a card, and returns whether it was accepted. After an exception that is unknown."""
    key = os.urandom(8).hex() if BUG is Bug.RETRY_WITHOUT_KEY else order
    body = json.dumps({"order": order, "card": card, "amount": amount}).encode()
    try:
        with urlopen(Request(f"{os.environ['PAYMENTS_URL']}/charges", body, {"Idempotency-Key": key}), timeout=1):
            return True
    except HTTPError as error:
        if error.code == HTTPStatus.PAYMENT_REQUIRED:
            return False
        raise
    except TimeoutError:
        if BUG is Bug.TIMEOUT_MEANS_DECLINED:
            return False
        raise


def settle(order: str) -> None:
    """Has an order paid and awards its points, or else puts its items back."""
    with pool.connection() as db:
        [(customer, card, sku, quantity, total)] = db.run("SELECT customer, card, sku, quantity, total FROM orders WHERE id = %s", order)
    status = "paid" if charge(order, card, total) else "declined"
    with pool.transaction() as db:
        was_pending = db.run("UPDATE orders SET status = %s WHERE id = %s AND status = 'pending' RETURNING id", status, order)
        if status == "paid" and (was_pending or BUG is Bug.REDELIVERY_COUNTS_TWICE):
            award = "INSERT INTO customers VALUES (%s, %s) ON CONFLICT (name) DO UPDATE SET points = customers.points + excluded.points"
            db.run(award, customer, total)
        if status == "declined" and was_pending:
            db.run("UPDATE products SET stock = stock + %s WHERE sku = %s", quantity, sku)
    print(f"order {order} is {status}")


def handle(messages: list[broker.Message]) -> None:
    for message in messages:
        if BUG is Bug.ACK_BEFORE_COMMIT:
            broker.acknowledge(message)
            settle(message.order)
        else:
            settle(message.order)
            broker.acknowledge(message)


def work() -> None:
    broker.create_group()
    while True:
        relay_outbox()
        if BUG is not Bug.NEVER_RECLAIMS:
            handle(broker.reclaim())
        handle(broker.read_new())


if __name__ == "__main__":
    while True:
        try:
            work()
        except (DatabaseError, broker.BrokerError, HTTPException, OSError) as error:
            print(f"trying again after {error!r}")
            time.sleep(0.5)
