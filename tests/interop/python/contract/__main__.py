"""Calls every operation of an official SDK, and validates every response with that SDK's own schemas.

usage: python contract GATEWAY GUARDED [SDK PROGRAM]

GATEWAY is the URL of a fresh `beegate dev` with the secret `MAIL=stamp`, and GUARDED that of a gateway that requires
credentials. SDK is `TypeScript` with the path of `node-client/contract.js`, or `Rust` or `Go` with the program of
`rust-client/sdk`. The default is the SDK for Python.
"""

import re
import sys
from importlib.metadata import version

import administration
import httpx
import processes
from catalogue import OPERATIONS, Operation, samples
from sdks import Go, Python, Rust, TypeScript
from session import Session

# The operations that respond with 501, by their paths. docs/reference/differences.md lists them.
UNSUPPORTED = re.compile(r"\w+ /(backups|restore|mode|exporting|cluster/v2(?!/status$))\b")
# The operations that cannot succeed, because their entities never exist, no store creates links, and there are no
# administrators without `broker.authorizations`.
NEVER_SUCCEED = {
    "create_admin_user",
    "create_document_link",
    "get_audit_log",
}
OTHER_SDKS = {sdk.name: sdk for sdk in (Go, Rust, TypeScript)}
SCENARIO = [
    processes.definitions,
    processes.decisions,
    processes.jobs_and_incidents,
    processes.user_tasks,
    processes.events,
    processes.task_testing,
    processes.changes,
    processes.batch_control,
    administration.identities,
    administration.documents,
    administration.secrets,
    processes.agents,
    administration.cluster,
]


def is_unsupported(operation: Operation) -> bool:
    return bool(UNSUPPORTED.match(f"{operation.method} {operation.path}"))


def unsupported(call: Session) -> None:
    for operation in filter(is_unsupported, OPERATIONS.values()):
        required = {"mode"} & operation.parameters.keys()
        query = {name: next(samples(operation.parameters[name])) for name in required}
        body = next(samples(operation.parameters["body"])).to_dict() if "body" in operation.parameters else None
        problem = call(operation.name, *["1"] * len(operation.ids), body=body, query=query, status=501)
        call.check("does not support" in problem["detail"], f"{operation.name} is refused with {problem}")


def every_filter(call: Session) -> None:
    """Each search accepts each filter property, operator, constant and sort field that the SDK can send."""
    for name, example in call.examples.items():
        operation = example.operation
        is_search = operation.path.endswith("/search") or "/statistics/" in operation.path
        if not is_search or "body" not in operation.parameters or name in NEVER_SUCCEED:
            continue
        for sample in samples(operation.parameters["body"]):
            body = sample.to_dict()
            # A sample is no valid cursor.
            if "page" not in body:
                path = operation.path.format(**dict(zip(operation.ids, example.ids)))
                response = call.http.post(f"/v2{path}", json=body)
                call.check(response.status_code in (200, 404), f"{name} {body}: {response.text}")


def described(call: Session) -> None:
    """The gateway's own OpenAPI document has every operation that can succeed."""
    anonymous = lambda path: re.sub(r"\{\w+\}", "{}", path)
    paths = call.http.get("/v2/openapi.json").json()["paths"]
    known = {(method, anonymous(path)) for path, methods in paths.items() for method in methods}
    for name, operation in OPERATIONS.items():
        if not is_unsupported(operation) and name not in NEVER_SUCCEED:
            path = operation.path if operation.path.startswith("/cluster/") else f"/v2{operation.path}"
            call.check((operation.method, anonymous(path)) in known, f"{name} is not described")


def report(call: Session) -> None:
    names = call.sdk.operations
    refused = {name for name in names if is_unsupported(OPERATIONS[name])}
    succeeded = {name for name in names if any(status < 300 for status in call.statuses[name])}
    for name in sorted(names - refused - succeeded - NEVER_SUCCEED):
        call.failures.append(f"{name} never succeeded")
    failed = {name for name in names - refused if any(status >= 400 for status in call.statuses[name])}
    print(
        f"# {call.sdk.name}: {len(names)} operations, {call.responses} responses. {len(succeeded)} succeeded, "
        f"{len(refused)} are unsupported, {len(names & NEVER_SUCCEED)} can only fail; errors of {len(failed)}"
    )


def main() -> None:
    address, guarded, *other = sys.argv[1:]
    print(f"# camunda-orchestration-sdk {version('camunda-orchestration-sdk')}")
    python = Python()
    with httpx.Client(base_url=address) as http:
        call = Session(OTHER_SDKS[other[0]](other[1]) if other else python, python, http)
        newest = [] if isinstance(call.sdk, TypeScript) else [processes.of_8_10]
        try:
            for step in [*SCENARIO, unsupported, *newest, *([] if other else [every_filter, described])]:
                step(call)
            call.provoke_errors(guarded)
            report(call)
        finally:
            for failure in dict.fromkeys(call.failures):
                print(f"not ok - {failure}")
    sys.exit(1 if call.failures else 0)


main()
