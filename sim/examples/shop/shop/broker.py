"""What the shop keeps in Redis: the stream of orders to settle, a cache, and locks."""

import os
import socket
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import NamedTuple

import redis  # type: ignore[import-not-found]

BrokerError: type[Exception] = redis.RedisError

STREAM = "orders"
GROUP = "workers"

client = redis.Redis.from_url(os.environ["REDIS_URL"], decode_responses=True, socket_timeout=1, socket_connect_timeout=1)


class Message(NamedTuple):
    id: str
    order: str


def create_group() -> None:
    try:
        client.xgroup_create(STREAM, GROUP, id="0", mkstream=True)
    except redis.ResponseError as error:
        if "BUSYGROUP" not in str(error):
            raise


def publish(order: str) -> None:
    client.xadd(STREAM, {"order": order})


def read_new() -> list[Message]:
    """Returns messages that no worker has seen, and waits a moment if there are none."""
    streams = client.xreadgroup(GROUP, socket.gethostname(), {STREAM: ">"}, count=10, block=250)
    return [Message(id, fields["order"]) for _, entries in streams for id, fields in entries]


def reclaim() -> list[Message]:
    """Returns messages that a worker took two seconds ago or earlier, and has not acknowledged."""
    entries = client.xautoclaim(STREAM, GROUP, socket.gethostname(), min_idle_time=2000, count=10)[1]
    return [Message(id, fields["order"]) for id, fields in entries]


def acknowledge(message: Message) -> None:
    client.xack(STREAM, GROUP, message.id)


def cached(key: str) -> str | None:
    """Looks into the cache. The shop works without it, so an error is a miss."""
    with suppress(BrokerError):
        value: str | None = client.get(key)
        return value
    return None


def cache(key: str, value: str) -> None:
    with suppress(BrokerError):
        client.set(key, value, ex=300)


def evict(key: str) -> None:
    with suppress(BrokerError):
        client.delete(key)


@contextmanager
def locked(name: str, expiry_seconds: float | None) -> Iterator[None]:
    lock = client.lock(f"lock:{name}", timeout=expiry_seconds, sleep=0.05, blocking_timeout=2)
    if not lock.acquire():
        raise TimeoutError(f"the lock on {name} is taken")
    try:
        yield
    finally:
        with suppress(BrokerError):
            lock.release()
