"""A relay that makes the embedded broker's searches behave like those of a cluster, with the limits of each storage.

It pauses the broker's exporting, and so decides when changes appear. Incidents are PENDING at first, and
stay open after their resolution.
"""

import json
import re
import threading
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from launcher import TIMEOUT, Gateway
from launcher import request as send
from ports import free_port

from .release import Json, Release, matching, mixes_types, scalars

# Seconds from the first request that could have found an item until one does. So the first never finds it.
LAG = 0.3


class Problem(Exception):
    """An error response."""

    def __init__(self, status: int, detail: str) -> None:
        self.status = status
        self.detail = detail


class Relay:
    def __init__(self, broker: Gateway, release: Release) -> None:
        self.broker = broker.rest
        self.monitoring = broker.monitoring
        self.release = release
        self.url = ""
        # Where searches stop counting.
        self.cap = 10_000
        self.has_storage = True
        # A caller without permissions gets empty searches, and no error.
        self.is_permitted = True
        # With Elasticsearch, a background task updates the states of incidents. It can fall far behind.
        self.updates_incidents = True
        # The searches that got a 400 or a 500, each with the reason.
        self.refused: set[tuple[str, str]] = set()
        self.lags = True
        # The statuses of the next requests to each of these patterns.
        self.unavailable: dict[str, list[int]] = {}
        # The paths that the gateway has forwarded for its clients, and those that it has read to count jobs.
        self.reads: list[str] = []
        self.own_reads: list[str] = []
        # How many resolved incidents the searches for those of an instance have returned.
        self.resolved_of_instances = 0
        # A response shows one moment, so requests take turns.
        self.lock = threading.Lock()
        # The states of the incidents, as far as the background task has updated them.
        self.incidents: dict[str, str] = {}
        # When the next changes appear.
        self.due: float | None = None

    def call(self, method: str, path: str, body: Json | None) -> Any:
        """The broker's JSON, or else its text."""
        data = None if body is None else json.dumps(body).encode()
        message = urllib.request.Request(f"{self.broker}/v2/{path}", data, method=method)
        message.add_header("Content-Type", "application/json")
        # The relay applies the release's limits itself, and needs more for its own searches.
        message.add_header("X-Beegate-Tool", "relay")
        try:
            with urllib.request.urlopen(message, timeout=TIMEOUT) as response:
                text = response.read().decode()
                return json.loads(text) if "json" in response.headers.get_content_type() else text
        except urllib.error.HTTPError as error:
            raise Problem(error.code, json.load(error)["detail"]) from None

    def export(self) -> None:
        send(f"{self.monitoring}/actuator/searches/catch-up", {})
        self.due = None

    def update_incidents(self) -> None:
        if self.updates_incidents:
            found = self.call("POST", "incidents/search", {"page": {"limit": 10_000}})
            self.incidents = {item["incidentKey"]: item["state"] for item in found["items"]}

    def catch_up(self) -> None:
        """Shows everything that has happened, so that a test need not wait for it."""
        with self.lock:
            self.export()
            self.update_incidents()

    def advance(self) -> None:
        if not self.lags:
            self.export()
            self.update_incidents()
        elif self.due is None:
            self.due = time.monotonic() + LAG
        elif time.monotonic() >= self.due:
            self.update_incidents()
            self.export()

    def respond(self, method: str, target: str, request: Json | None, is_forwarded: bool) -> Any:
        path = target.split("?")[0]
        (self.reads if is_forwarded else self.own_reads).append(path)
        if path == "published-messages/search":
            # With this, a command asks whether searches lag. It may then wait for them without a request,
            # so an export that began before its last change must not be the only one.
            self.advance()
            time.sleep(LAG)
            self.advance()
        pattern = matching(self.release.paths, path)
        if pattern is None:
            raise Problem(404, f"No static resource v2/{path}.")
        if pattern in ("topology", "authentication/me", "license"):
            return self.call(method, target, request)
        if is_forwarded and self.unavailable.get(pattern):
            raise Problem(self.unavailable[pattern].pop(), "The search has failed")
        if not self.has_storage:
            raise Problem(403, "This endpoint requires a secondary storage, but none is set.")
        self.advance()
        if pattern == "variables/search" and not self.release.has("8.9"):
            # 8.8.0 ignores `truncateValues`.
            target = path
        if pattern.endswith("/search"):
            return self.search(pattern, target, request or {})
        response = self.call(method, target, request)
        return self.shown(path.split("/")[0], response) if re.fullmatch(r"[a-z-]+/\*", pattern) else response

    def search(self, pattern: str, target: str, request: Json) -> Json:
        for name in self.release.refusals(pattern, request):
            self.refused.add((pattern, name))
            raise Problem(400, f"Request property [{name}] cannot be parsed")
        conditions = dict(request.get("filter", {}))
        if mixes_types(conditions):
            self.refused.add((pattern, "a number and a string in $in"))
            raise Problem(500, "operator does not exist: character varying = bigint")
        collection = pattern.split("/")[-2]
        if not self.is_permitted:
            return {"items": [], "page": {"totalItems": 0, "hasMoreTotalItems": False, "endCursor": None}}
        if collection == "incidents":
            found = self.search_incidents(target, request, conditions)
        else:
            found = self.call("POST", target, request | {"filter": conditions})
        found["items"] = [self.shown(collection, item) for item in found["items"]]
        if pattern == "process-instances/*/incidents/search":
            self.resolved_of_instances += sum(item["state"] == "RESOLVED" for item in found["items"])
        if conditions.get("isLatestVersion"):
            # Elasticsearch counts only the page.
            found["page"]["totalItems"] = len(found["items"])
        if found["page"]["totalItems"] > self.cap:
            found["page"].update(totalItems=self.cap, hasMoreTotalItems=True)
        return found

    def search_incidents(self, target: str, request: Json, conditions: Json) -> Json:
        """Their states differ from the broker's, so the relay filters and pages them."""
        wanted = conditions.pop("state", {})
        items = self.call("POST", target, request | {"filter": conditions, "page": {"limit": 10_000}})["items"]
        for operator, value in (wanted if isinstance(wanted, dict) else {"$eq": wanted}).items():
            is_listed = {"$eq": True, "$in": True, "$neq": False, "$notIn": False}[operator]
            items = [item for item in items if (self.state_of(item) in scalars(value)) == is_listed]
        page = request.get("page", {})
        start = int(page.get("after") or page.get("from", 0))
        part = items[start : start + page.get("limit", 100)]
        end = str(start + len(part)) if part else None
        return {"items": part, "page": {"totalItems": len(items), "hasMoreTotalItems": False, "endCursor": end}}

    def state_of(self, incident: Json) -> str:
        return self.incidents.get(incident["incidentKey"], "PENDING")

    def shown(self, collection: str, item: Json) -> Json:
        if collection == "incidents":
            item["state"] = self.state_of(item)
        if collection == "jobs" and item["state"] == "CREATED":
            # Brokers do not export activations.
            item.update(worker="", deadline=None)
        return self.release.known_part(collection, item)


@contextmanager
def relay(broker: Gateway, release: Release) -> Iterator[Relay]:
    """Serves a relay in front of the REST port of `broker` until the block ends."""
    send(f"{broker.admin}/actuator/exporting/pause", {})
    state = Relay(broker, release)

    class Handler(BaseHTTPRequestHandler):
        def serve(self) -> None:
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            status, media = 200, "application/json"
            target, is_forwarded = self.path.removeprefix("/v2/"), "X-Forwarded-For" in self.headers
            try:
                with state.lock:
                    response = state.respond(self.command, target, json.loads(body or "null"), is_forwarded)
            except Problem as problem:
                status, media = problem.status, "application/problem+json"
                response = {"type": "about:blank", "status": status, "detail": problem.detail}
            if isinstance(response, str):
                media, content = "text/xml", response.encode()
            else:
                content = json.dumps(response).encode()
            # The page abandons its requests when its view changes.
            with suppress(ConnectionError):
                self.send_response(status if content else 204)
                self.send_header("Content-Type", media)
                self.send_header("Content-Length", str(len(content)))
                self.end_headers()
                self.wfile.write(content)

        do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = serve

        def log_message(self, *_: Any) -> None:
            pass

    class Server(ThreadingHTTPServer):
        request_queue_size = 128

    with Server(("127.0.0.1", free_port()), Handler) as server:
        state.url = f"http://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield state
        finally:
            server.shutdown()
