"""A server for JSON over HTTP."""

import json
import sys
from collections.abc import Callable
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, NamedTuple

Json = dict[str, Any]


class Request(NamedTuple):
    # The second part of the path, as in /orders/ID.
    id: str
    body: Json
    idempotency_key: str | None


class Refusal(Exception):
    def __init__(self, status: HTTPStatus, reason: str) -> None:
        super().__init__(reason)
        self.status = status


def serve(routes: dict[str, Callable[[Request], Json]], outages: tuple[type[Exception], ...]) -> None:
    """Serves routes such as "GET /orders" on port 8000. The exceptions in `outages` become the status 503."""

    class Handler(BaseHTTPRequestHandler):
        timeout = 10

        def answer(self) -> Json:
            resource, _, id = self.path[1:].partition("/")
            content = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            route = routes.get(f"{self.command} /{resource}")
            if route is None:
                raise Refusal(HTTPStatus.NOT_FOUND, "no such route")
            try:
                return route(Request(id, json.loads(content or "{}"), self.headers["Idempotency-Key"]))
            except (KeyError, json.JSONDecodeError) as error:
                raise Refusal(HTTPStatus.BAD_REQUEST, f"incomplete request: {error}") from error
            except outages as error:
                print(f"{self.command} {self.path}: {error!r}", file=sys.stderr)
                raise Refusal(HTTPStatus.SERVICE_UNAVAILABLE, "try again later") from error

        def do_GET(self) -> None:
            try:
                status, body = HTTPStatus.OK, self.answer()
            except Refusal as refusal:
                status, body = refusal.status, {"error": str(refusal)}
            content = json.dumps(body).encode()
            self.send_response(status)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(content)))
            self.end_headers()
            self.wfile.write(content)

        do_POST = do_PUT = do_GET

    class Server(ThreadingHTTPServer):
        request_queue_size = 128

    Server(("", 8000), Handler).serve_forever()
