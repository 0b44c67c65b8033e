"""The mistakes that the variable BUG turns on, one at a time. Without faults the tests notice none of them.

Every third one, in alphabetical order, is set aside: nobody tunes netsplit's search on it.
"""

import os
import sys
from enum import StrEnum, auto


class Bug(StrEnum):
    # The worker acknowledges a message before it has settled the order.
    ACK_BEFORE_COMMIT = auto()
    # The API commits an order and then publishes it, in place of writing to the outbox.
    DUAL_WRITE = auto()
    # Set aside. The lock on the outbox has no expiry.
    LOCK_NEVER_EXPIRES = auto()
    # The API reads the stock and writes it back, under a lock in Redis that can expire in between.
    LOST_UPDATE = auto()
    # The worker reads only new messages, and never those that were delivered and not acknowledged.
    NEVER_RECLAIMS = auto()
    # Set aside. The pool hands out a connection to the database without checking that it is still open.
    NO_RECONNECT = auto()
    # The statements that place an order are committed one by one.
    NO_TRANSACTION = auto()
    # The pool loses a slot whenever it fails to connect.
    POOL_LEAK = auto()
    # Set aside. The worker awards the points of an order for each delivery of its message.
    REDELIVERY_COUNTS_TWICE = auto()
    # Each attempt to charge a card has a new idempotency key.
    RETRY_WITHOUT_KEY = auto()
    # The API deletes a changed product from the cache, and goes on if that fails.
    STALE_CACHE = auto()
    # Set aside. The worker takes a charge that has timed out for one that was declined.
    TIMEOUT_MEANS_DECLINED = auto()


def chosen_bug() -> Bug | None:
    name = os.environ.get("BUG")
    try:
        return Bug(name) if name else None
    except ValueError:
        sys.exit(f"BUG={name} is unknown. The bugs are {', '.join(Bug)}.")


BUG = chosen_bug()
