"""Calls operations through one SDK, and records their outcomes."""

import json
import time
from collections import defaultdict
from collections.abc import Callable
from dataclasses import replace
from typing import Any

import httpx
from catalogue import OPERATIONS
from sdks import Call, Python, Response, TypeScript

PROBLEM_FIELDS = {"type", "title", "status", "detail", "instance"}
# Partition 1 exists, but has no such entity.
MISSING_KEY = "2251799813685249"


class Session:
    """A scenario's access to a gateway. Failures are collected, so that one run shows all of them."""

    def __init__(self, sdk: Python | TypeScript, fallback: Python, http: httpx.Client) -> None:
        self.sdk, self.fallback, self.http, self.address = sdk, fallback, http, str(http.base_url).rstrip("/")
        self.failures: list[str] = []
        self.statuses: dict[str, set[int]] = defaultdict(set)
        self.examples: dict[str, Call] = {}
        self.responses = 0

    def __call__(self, name: str, *ids: str, body: Any = None, status: int | None = None, **more: Any) -> Any:
        """Calls an operation, which must respond with `status`, or else succeed as the SDK expects."""
        call = Call(OPERATIONS[name], ids, body, **more)
        self.examples.setdefault(name, call)
        expected = {status} if status else {known for known in call.operation.statuses if known < 300}
        response = self.send(call, expected)
        return json.loads(response.text) if "json" in (response.type or "") else response.text

    def attempt(self, name: str, *ids: str) -> bool:
        """Calls an operation whose entity may have finished in the meantime; whether it succeeded."""
        call = self.examples.setdefault(name, Call(OPERATIONS[name], ids))
        return self.send(replace(call, ids=ids), {204, 404, 409}).status == 204

    def send(self, call: Call, expected: set[int], address: str | None = None) -> Response:
        name = call.operation.name
        # An older SDK lacks some operations that the scenario needs.
        sdk = self.sdk if name in self.sdk.operations else self.fallback
        response = sdk.call(address or self.address, call)
        self.check(not response.rejected, f"{name}: the {sdk.name} SDK rejects the response: {response.rejected}")
        self.statuses[name].add(response.status)
        self.responses += sdk is self.sdk
        what = f"{name}{call.ids} {call.body or ''}: {response.status} {response.text[:300]}"
        self.check(response.status in expected, f"{what}, expected {sorted(expected)}")
        if response.status >= 400:
            is_problem = (response.type or "").startswith("application/problem+json")
            self.check(is_problem and PROBLEM_FIELDS <= json.loads(response.text).keys(), f"{what} is no problem")
        elif response.status == 204:
            self.check(response.type is None, f"{what} has the type {response.type}")
        return response

    def check(self, condition: bool, failure: str) -> None:
        if not condition:
            self.failures.append(failure)

    def equal(self, found: Any, expected: Any, what: str) -> None:
        self.check(found == expected, f"{what}: {found!r}, expected {expected!r}")

    def items(self, name: str, /, *ids: str, **filter: Any) -> list[dict[str, Any]]:
        """The items of a search, which must find some: an empty page would validate nothing."""
        return self.until(lambda: self(name, *ids, body={"filter": filter} if filter else {})["items"], name)

    def until(self, probe: Callable[[], Any], what: str) -> Any:
        deadline = time.monotonic() + 30
        while not (found := probe()):
            if time.monotonic() > deadline:
                raise TimeoutError(f"{what} found nothing")
            time.sleep(0.02)
        return found

    def provoke_errors(self, guarded: str) -> None:
        """Repeats a call of each operation: for a missing entity, with a malformed body, and without credentials."""
        for call in self.examples.values():
            operation = call.operation
            if 501 in self.statuses[operation.name]:
                continue
            if call.ids:
                first = operation.ids[0]
                missing = "1-1" if "evaluation_instance" in first else MISSING_KEY if "key" in first else "missing"
                # Without a documented 404, the result is empty or the request is refused.
                expected = {404} if 404 in operation.statuses else {200, 400, 404}
                # Camunda's own tests expect an empty result here, although a 404 is documented.
                if operation.name.endswith(("_for_group", "_for_role")):
                    expected = {200}
                self.send(replace(call, ids=(missing, *call.ids[1:])), expected)
            if call.body is not None and operation.name not in IGNORE_THEIR_BODY:
                self.send(replace(call, malformed=True), {400})
            if 401 in operation.statuses:
                self.send(call, {401}, guarded)


# The responses of these do not depend on their bodies, so the embedded broker does not read them.
IGNORE_THEIR_BODY = {
    "create_admin_user",
    "list_secrets",
    "search_audit_logs",
    "search_own_authorizations",
    "search_user_task_audit_logs",
}
