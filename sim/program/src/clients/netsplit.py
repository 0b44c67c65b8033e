"""The loop of a client in Python. netsplit puts this module on the machine of each client.

    import netsplit, redis

    def read(connection, key): return connection.get(key)
    def write(connection, key, value): connection.set(key, value)

    netsplit.serve(redis.Redis, read, write)
"""

import json
import sys
from collections.abc import Callable
from contextlib import suppress
from typing import Any

# The codes of Maelstrom's errors.
NOT_SUPPORTED, UNAVAILABLE, CRASH, PRECONDITION_FAILED = 10, 11, 13, 22

Message = dict[str, Any]


class Failed(Exception):
    """The operation was certainly not done, and never will be."""


def serve(connect: Callable[[str], Any], *functions: Callable[..., Any], failed: tuple[type[Exception], ...] = ()) -> None:
    """Does each operation by the function of its name, until the input ends.

    A function gets the connection that `connect` has made for the name of a server, and the fields of the operation by their names,
    with `from_` for `from`. It returns the result; a `cas` whether it has written. An exception of `connect`, `Failed` and the
    exceptions in `failed` say that the operation was not done. After any other its outcome is unknown, and the connection is replaced.
    """
    output, sys.stdout = sys.stdout, sys.stderr
    by_name = {function.__name__: function for function in functions}
    definite: tuple[type[Exception], ...] = (Failed, *failed)
    connections: dict[str, Any] = {}

    def perform(name: str, node: str, fields: Message) -> Message:
        if name not in by_name:
            return _error(NOT_SUPPORTED, f"pass a function `{name}` to netsplit.serve")
        try:
            if node not in connections:
                connections[node] = connect(node)
            result = by_name[name](connections[node], **fields)
        except definite as error:
            return _error(UNAVAILABLE, repr(error))
        except Exception as error:  # noqa: BLE001 - any error of a client library is an outcome
            code = CRASH if node in connections else UNAVAILABLE
            with suppress(Exception):
                connections.pop(node).close()
            return _error(code, repr(error))
        if name == "cas" and not result:
            return _error(PRECONDITION_FAILED, "no match") if result is not None else _error(CRASH, "`cas` must return True or False")
        return {"type": f"{name}_ok", "value": result}

    for line in sys.stdin:
        fields = {"from_" if key == "from" else key: value for key, value in json.loads(line)["body"].items()}
        name, number = fields.pop("type"), fields.pop("msg_id")
        reply = {"type": "init_ok"} if name == "init" else perform(name, fields.pop("node"), fields)
        print(json.dumps({"body": {**reply, "in_reply_to": number}}, default=_plain), file=output, flush=True)


def _error(code: int, text: str) -> Message:
    return {"type": "error", "code": code, "text": text}


def _plain(value: Any) -> Any:
    """A result that JSON lacks: bytes as text, a set or an iterator as a list, and any other object as its text."""
    if isinstance(value, bytes):
        return value.decode(errors="replace")
    return list(value) if hasattr(value, "__iter__") else str(value)
