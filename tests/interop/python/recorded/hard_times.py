"""Checks the errors that clients get while brokers are overloaded and after the only broker is
killed. These recordings hold response shapes, not sequences of requests and responses.

Addresses come from the same environment variables as for the replay; beegate runs in strict 8.6
mode. TEST_HARD_TIMES selects the case: `overload` sets a request limit on the brokers through
beegate's admin endpoints (TEST_TOUR_ADMIN) and removes it afterwards; `lost` kills the process
TEST_HARD_TIMES_BROKER.
"""

import copy
import json
import os
import re
import signal
import sys
import threading
import time
import urllib.request

from differences import TEXTS
from gateways import Gateway, descriptors
from judging import SLACK_SECONDS, expectation, recorded_form, substituted
from recordings import match, scenarios

CALLERS = 30
# Commands finish so quickly that two rarely overlap.
MEET_WITHIN = 90
# An unreachable broker is removed after a failed probe and 10 s of silence.
LEAVES_WITHIN = 60
JOB_TYPE = "hard-times"
# A key on partition 1. Whether it exists does not matter, because no broker is left to respond.
ANY_KEY = str((1 << 51) + 1)

# Messages in which beegate names the partition and its leader; same format as TEXTS.
OWN_MESSAGES = [
    ("a closed connection", r"^(Connection ).*( was closed)$", r"\1\2"),
    ("the same over REST", r"(?<=may not be safe to retry): Connection .* was closed$", ""),
    ("a partition without leader", r"(?<=connection error with one of the brokers): .*$", ""),
]

failures = []


def check(holds: bool, what: str, seen=None) -> None:
    if holds:
        print(f"ok - {what}", flush=True)
        return
    failures.append(what)
    print(f"not ok - {what}\n    {json.dumps(seen, ensure_ascii=False)[:1500]}", flush=True)


def recorded(area: str, number: str) -> list:
    found = [s for s in scenarios(area) if s["scenario"].startswith(number)]
    return [(area, step) for step in found[0]["steps"]]


def title(area: str, step: dict) -> str:
    return f"{area} {step.get('name', step.get('rpc', step.get('path')))}"


def shaped(area: str, step: dict, response: dict) -> dict:
    """The recorded part of a response, with the partition and beegate's own messages masked."""
    form = recorded_form(area, copy.deepcopy(response), step["expect"])
    form = unpacked(form)
    form = substituted(form, r"(?<=partition ')\d+", "N")
    for _, pattern, mask in [*TEXTS, *OWN_MESSAGES]:
        form = substituted(form, pattern, mask)
    return form


def unpacked(value):
    """Error details in the recordings' format: a status in an envelope."""
    if isinstance(value, dict):
        if value.get("@type", "").endswith("google.rpc.Status"):
            status = {name: unpacked(item) for name, item in value.items() if name != "@type"}
            return {"type_url": value["@type"], "status": {"details": [], **status}}
        return {name: unpacked(item) for name, item in value.items()}
    if isinstance(value, list):
        return [unpacked(item) for item in value]
    return value


def wanted(area: str, step: dict) -> dict:
    expected = expectation(step)
    if area == "rest":
        expected["headers"] = {"content-type": expected["headers"]["content-type"]}
    return shaped(area, {"expect": expected}, expected)


def side_by_side(calls: list) -> list:
    """Runs functions concurrently and returns their results."""
    results: list = [None] * len(calls)

    def one(at: int) -> None:
        try:
            results[at] = calls[at]()
        except Exception as error:  # noqa: BLE001 - compared like a response
            results[at] = error
    threads = [threading.Thread(target=one, args=(at,)) for at in range(len(calls))]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return results


# Overload


def limit_requests(admin: str, request: dict) -> None:
    body = json.dumps({"request": request}).encode()
    post = urllib.request.Request(
        f"{admin}/actuator/flowControl", body, {"Content-Type": "application/json"}
    )
    urllib.request.urlopen(post, timeout=30).read()


def overload(gateway: Gateway) -> None:
    admin = os.environ["TEST_TOUR_ADMIN"]
    steps = recorded("grpc", "23") + recorded("rest", "23")
    limit_requests(admin, {"enabled": True, "algorithm": "FIXED", "fixed": {"limit": 1}})
    try:
        for area, step in steps:
            press(gateway, area, step)
    finally:
        limit_requests(admin, {"enabled": False})


def press(gateway: Gateway, area: str, step: dict) -> None:
    """Repeats requests until the recorded response occurs. Any other rejection is a failure."""
    expected, other, refused = wanted(area, step), [], []
    until = time.monotonic() + MEET_WITHIN
    while time.monotonic() < until:
        responses = side_by_side([lambda: gateway.send(area, step, {})] * CALLERS)
        forms = [shaped(area, step, a) for a in responses if not isinstance(a, Exception)]
        other += [a for a in responses if isinstance(a, Exception)]
        refused = [f for f in forms if overloaded(f)]
        other += [f for f in refused if match(expected, f)]
        if other or refused:
            break
    check(not other and bool(refused), f"{title(area, step)} when overloaded",
          [str(o) for o in other][:2])


def overloaded(form: dict) -> bool:
    return re.search("RESOURCE_EXHAUSTED|limit is exhausted|all failed", json.dumps(form)) is not None


# The only broker is lost


def timed(gateway: Gateway, area: str, step: dict) -> tuple:
    began = time.monotonic()
    response = gateway.send(area, completed(step), {})
    return response, time.monotonic() - began


def completed(step: dict) -> dict:
    """The recordings omit requests that do not matter."""
    variables = {"jobType": JOB_TYPE}
    defaults = {
        "CreateProcessInstanceWithResult": {
            "request": {
                "bpmnProcessId": "cvec-job", "version": -1, "variables": json.dumps(variables),
            },
        },
        "CreateProcessInstance": {"bpmnProcessId": "cvec-simple", "version": -1},
        "CompleteJob": {"jobKey": ANY_KEY},
        "ActivateJobs": {"type": "none", "worker": "w", "timeout": "1000", "maxJobsToActivate": 1},
        "PublishMessage": {"name": "n", "correlationKey": "k"},
        "BroadcastSignal": {"signalName": "s"},
    }
    if "rpc" not in step:
        return {**step, "json": {**step["json"], "variables": variables}}
    request = {**defaults.get(step["rpc"], {}), **step.get("request", {})}
    return {**step, "request": request}


def compare(gateway: Gateway, steps: list) -> None:
    """Sends all requests concurrently; responses and durations must match the recording."""
    results = side_by_side([lambda s=s: timed(gateway, *s) for s in steps])
    for (area, step), result in zip(steps, results):
        what = title(area, step)
        if isinstance(result, Exception):
            check(False, what, repr(result))
            continue
        response, took = result
        wrong = match(wanted(area, step), shaped(area, step, response))
        check(not wrong, what, [wrong, response])
        if step.get("at_s", 0) >= 0 and "took_s" in step:
            close = abs(took - step["took_s"]) < SLACK_SECONDS
            check(close, f"{what}: within {step['took_s']} s", took)


def deploy(gateway: Gateway) -> None:
    names = ("cvec-job.bpmn", "cvec-simple.bpmn")
    resources = [{"name": name, "content": {"$file": name}} for name in names]
    response = gateway.call({"rpc": "DeployResource", "request": {"resources": resources}}, {})
    check(response["code"] == "OK", "the processes are deployed", response)


def lost(gateway: Gateway) -> None:
    deploy(gateway)
    steps = recorded("grpc", "24") + recorded("rest", "24")
    before = [(area, step) for area, step in steps if step.get("at_s", 99) < 0]
    refused = [(area, step) for area, step in steps if 0 <= step.get("at_s", 99) < 5]
    later = [(area, step) for area, step in steps if step.get("at_s", 99) >= 5]
    waiting = threading.Thread(target=compare, args=(gateway, before))
    waiting.start()
    await_jobs(gateway, len(before))
    os.kill(int(os.environ["TEST_HARD_TIMES_BROKER"]), signal.SIGKILL)
    waiting.join(timeout=10)
    time.sleep(0.2)
    check(not waiting.is_alive(), "calls in flight fail when the connection closes")
    compare(gateway, refused)
    await_departure(gateway)
    compare(gateway, later)


def await_jobs(gateway: Gateway, count: int) -> None:
    """Waits until `count` instances have reached their job, so their callers are awaiting the
    result.
    """
    request = {"type": JOB_TYPE, "worker": "w", "timeout": "600000", "maxJobsToActivate": 10,
               "requestTimeout": "2000"}
    deadline, found = time.monotonic() + 30, 0
    while found < count and time.monotonic() < deadline:
        response = gateway.call({"rpc": "ActivateJobs", "request": request}, {})
        found += sum(len(message["jobs"]) for message in response["response"])
    check(found == count, f"{count} calls wait for a result", found)


def await_departure(gateway: Gateway) -> None:
    deadline = time.monotonic() + LEAVES_WITHIN
    while time.monotonic() < deadline:
        response = gateway.call({"rpc": "Topology", "request": {}}, {})
        if not response["response"]["brokers"]:
            return
        time.sleep(0.2)
    check(False, f"the broker leaves within {LEAVES_WITHIN} s", response)


def main() -> int:
    env = os.environ
    gateway = Gateway("beegate", env["TEST_TOUR_GRPC"], env["TEST_TOUR_REST"], descriptors())
    print(f"# hard times: {env['TEST_HARD_TIMES']}", flush=True)
    {"overload": overload, "lost": lost}[env["TEST_HARD_TIMES"]](gateway)
    gateway.close()
    print(f"{len(failures)} failed{': ' + ', '.join(failures) if failures else ''}", flush=True)
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
