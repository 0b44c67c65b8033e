"""A pool of connections to PostgreSQL."""

import os
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import psycopg2  # type: ignore[import-untyped]

from .bugs import BUG, Bug

DatabaseError: type[Exception] = psycopg2.Error

# Neither side waits for ever for a peer that has vanished, and so no row stays locked.
TIMEOUTS = {
    "connect_timeout": 2,
    "tcp_user_timeout": 3000,
    "keepalives_idle": 3,
    "keepalives_interval": 1,
    "options": "-c statement_timeout=5s -c idle_in_transaction_session_timeout=5s",
}


class Connection:
    def __init__(self) -> None:
        self.raw = psycopg2.connect(os.environ["DATABASE_URL"], **TIMEOUTS)
        self.raw.autocommit = True

    def run(self, statement: str, *values: object) -> list[tuple[Any, ...]]:
        """Runs a statement, and returns its rows."""
        with self.raw.cursor() as cursor:
            cursor.execute(statement, values)
            return list(cursor) if cursor.description else []

    def is_alive(self) -> bool:
        try:
            self.run("SELECT 1")
        except DatabaseError:
            self.raw.close()
            return False
        return True


class Pool:
    def __init__(self, size: int) -> None:
        self.slots = threading.Semaphore(size)
        self.idle: list[Connection] = []

    def take(self) -> Connection:
        while True:
            try:
                connection = self.idle.pop()
            except IndexError:
                return Connection()
            if BUG is Bug.NO_RECONNECT or connection.is_alive():
                return connection

    @contextmanager
    def connection(self) -> Iterator[Connection]:
        """Lends a connection on which each statement is committed by itself."""
        if not self.slots.acquire(timeout=3):
            raise TimeoutError("all connections to the database are in use")
        try:
            connection = self.take()
        except DatabaseError:
            if BUG is not Bug.POOL_LEAK:
                self.slots.release()
            raise
        try:
            yield connection
        finally:
            self.idle.append(connection)
            self.slots.release()

    @contextmanager
    def transaction(self) -> Iterator[Connection]:
        """Lends a connection whose statements are committed together, unless the block raises an exception."""
        with self.connection() as connection:
            connection.run("BEGIN")
            try:
                yield connection
            except BaseException:
                if not connection.raw.closed:
                    connection.run("ROLLBACK")
                raise
            connection.run("COMMIT")
