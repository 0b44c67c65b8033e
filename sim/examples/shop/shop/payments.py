"""A stand-in for a payment provider, with a ledger of its own. It has no bugs, and declines the card "expired"."""

import sqlite3
import threading
import time
from http import HTTPStatus
from typing import Any

from .web import Json, Refusal, Request, serve

# How long the bank takes to answer.
BANK_SECONDS = 0.1

ledger = sqlite3.connect("/data/ledger.db", isolation_level=None, check_same_thread=False)
ledger_lock = threading.Lock()


def run(statement: str, *values: object) -> list[Any]:
    with ledger_lock:
        return ledger.execute(statement, values).fetchall()


def add_charge(request: Request) -> Json:
    if request.idempotency_key is None:
        raise Refusal(HTTPStatus.BAD_REQUEST, "the header Idempotency-Key is missing")
    time.sleep(BANK_SECONDS)
    if request.body["card"] == "expired":
        raise Refusal(HTTPStatus.PAYMENT_REQUIRED, "the card is declined")
    run("INSERT OR IGNORE INTO charges VALUES (?, ?, ?)", request.idempotency_key, request.body["order"], request.body["amount"])
    return {}


def get_charges(request: Request) -> Json:
    return {"amounts": [amount for (amount,) in run("SELECT amount FROM charges WHERE order_id = ?", request.id)]}


def get_balance(_: Request) -> Json:
    return {"balance": run("SELECT coalesce(sum(amount), 0) FROM charges")[0][0]}


if __name__ == "__main__":
    run("PRAGMA synchronous = EXTRA")
    run("CREATE TABLE IF NOT EXISTS charges (key TEXT PRIMARY KEY, order_id TEXT, amount INTEGER)")
    routes = {"GET /health": lambda _: {}, "POST /charges": add_charge, "GET /charges": get_charges, "GET /balance": get_balance}
    serve(routes, outages=(sqlite3.OperationalError,))
