"""Calls an operation through an official SDK, which validates the response with its own schemas."""

import datetime
import functools
import io
import json
import re
import subprocess
import typing
from dataclasses import dataclass, field, replace
from typing import Any

import httpx
from camunda_orchestration_sdk import CamundaClient
from camunda_orchestration_sdk.models import JobActivationResult, ProblemDetail
from camunda_orchestration_sdk.types import File
from catalogue import OPERATIONS, Operation, alternatives, violations


@dataclass(frozen=True)
class Call:
    """The arguments of one call, as JSON."""

    operation: Operation
    ids: tuple[str, ...] = ()
    body: dict[str, Any] | None = None
    query: dict[str, Any] = field(default_factory=dict)
    # For each field of a multipart body: a `{"name", "text"}`, or a list of them.
    files: dict[str, Any] = field(default_factory=dict)
    # Whether the body is replaced on its way, by one that is not JSON. No SDK can send that by itself.
    malformed: bool = False


@dataclass(frozen=True)
class Response:
    status: int
    type: str | None
    text: str
    # Why the SDK does not accept it.
    rejected: str | None = None


def camel(name: str) -> str:
    first, *others = name.split("_")
    return first + "".join(word.capitalize() for word in others)


def as_model(hint: Any, body: dict[str, Any]) -> Any:
    """A request model that serializes as this JSON. The SDK's `from_dict` fails on some absent optional fields."""
    model = type("Body", (alternatives(hint)[0],), {"to_dict": lambda _: body})
    return model.__new__(model)


class Transport(httpx.HTTPTransport):
    """Keeps the last response, and can break the body of a request."""

    malformed = False
    user_agent: str | None = None
    response: httpx.Response

    def handle_request(self, request: httpx.Request) -> httpx.Response:
        if self.malformed:
            headers = {"content-type": "application/json"}
            request = httpx.Request(request.method, request.url, headers=headers, content=b'{"')
        if self.user_agent:
            request.headers["user-agent"] = self.user_agent
        self.response = super().handle_request(request)
        return self.response


class Python:
    """`camunda-orchestration-sdk`."""

    name = "Python"
    operations = frozenset(OPERATIONS)

    def __init__(self) -> None:
        self.transport = Transport()
        self.client = functools.cache(self.connect)

    def connect(self, address: str) -> Any:
        configuration = {"CAMUNDA_REST_ADDRESS": address, "CAMUNDA_AUTH_STRATEGY": "NONE"}
        return CamundaClient(configuration=configuration, httpx_args={"transport": self.transport}).client

    def call(self, address: str, call: Call) -> Response:
        self.transport.malformed = call.malformed
        function, arguments = call.operation.module.sync_detailed, self.arguments(call)
        try:
            parsed = function(*call.ids, client=self.client(address), **arguments).parsed
        except (KeyError, TypeError, ValueError) as error:
            rejected = repr(error)
        else:
            rejected = "; ".join(dict.fromkeys(violations(parsed, call.operation.response, "response")))
        response = self.transport.response
        return Response(response.status_code, response.headers.get("content-type"), response.text, rejected)

    def arguments(self, call: Call) -> dict[str, Any]:
        parameters = call.operation.parameters
        arguments = {
            name: datetime.datetime.fromisoformat(value) if parameters[name] is datetime.datetime else value
            for name, value in call.query.items()
        }
        if call.files:
            file = lambda given: File(io.BytesIO(given["text"].encode()), given["name"])
            files = {name: [*map(file, it)] if isinstance(it, list) else file(it) for name, it in call.files.items()}
            arguments["body"] = parameters["body"](**files)
        elif call.body is not None:
            arguments["body"] = as_model(parameters["body"], call.body)
        elif "body" in parameters and type(None) in typing.get_args(parameters["body"]):
            arguments["body"] = None
        return arguments


class Rust(Python):
    """The models of the crate `camunda-orchestration-sdk`, in a process of `rust-client/sdk`.

    The Python SDK makes the calls, under the crate's user agent. A response may have no member that its model lacks.
    """

    name = "Rust"
    user_agent = "camunda-orchestration-sdk-rust/10.0.0"

    def __init__(self, program: str) -> None:
        super().__init__()
        self.models = subprocess.Popen([program], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.transport.user_agent = self.user_agent

    def call(self, address: str, call: Call) -> Response:
        response = super().call(address, call)
        # A resource's content is JSON of any shape.
        if "json" not in (response.type or "") or call.operation.name == "get_resource_content":
            return replace(response, rejected=None)
        document = json.loads(response.text)
        # Both SDKs name their models after the schemas.
        results = (hint for hint in alternatives(call.operation.response) if hint not in (Any, ProblemDetail))
        hint = next(results) if response.status < 300 else ProblemDetail
        if typing.get_origin(hint) is list:
            errors = [self.decode(typing.get_args(hint)[0], item) for item in document]
        else:
            errors = [self.decode(hint, document)]
        return replace(response, rejected="; ".join(filter(None, errors)))

    def decode(self, model: type, document: Any) -> str:
        # The crate's model of this string is an empty struct, so it cannot read any server's resource keys.
        text = re.sub(r'"resourceKey": "\d+"', '"resourceKey": {}', json.dumps(document))
        # The crate is older than this member, which Camunda sends, and ignores it.
        text = re.sub(r'"isAnonymous": (true|false), ', "", text)
        print(model.__name__, text, file=self.models.stdin, flush=True)
        error = self.models.stdout.readline()
        return error.strip() if error else "the program has exited"


class Go(Rust):
    """A stand-in for the Go SDK, which refuses unknown members: its user agent, with the Rust SDK's models of 8.10."""

    name = "Go"
    user_agent = "OpenAPI-Generator/1.0.0/go"

    def decode(self, model: type, document: Any) -> str:
        # The Go SDK 0.1.0 is older than this member, which the crate requires. The scenario takes no lease.
        for job in document["jobs"] if model is JobActivationResult else []:
            if "jobLeaseToken" in job:
                return "unknown member jobLeaseToken"
            job["jobLeaseToken"] = None
        return super().decode(model, document)


class TypeScript:
    """`@camunda8/orchestration-cluster-api`, in a process of `node-client/contract.js`."""

    name = "TypeScript"

    def __init__(self, script: str) -> None:
        self.node = subprocess.Popen(["node", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        known = {camel(name).lower(): name for name in OPERATIONS}
        self.names = {known[name.lower()]: name for name in json.loads(self.node.stdout.readline())}
        self.operations = frozenset(self.names)

    def call(self, address: str, call: Call) -> Response:
        named = dict(zip(call.operation.ids, call.ids)) | call.query
        request = {
            "address": address,
            "name": self.names[call.operation.name],
            "input": (call.body or {}) | {camel(name): value for name, value in named.items()},
            "files": call.files,
            "malformed": call.malformed,
        }
        print(json.dumps(request), file=self.node.stdin, flush=True)
        return Response(**json.loads(self.node.stdout.readline()))
