"""Runs every element that the embedded broker supports: deploys tests/interop/resources/elements
and checks the result of each process.

TEST_TOUR_REST is the gateway's address. Needs no Python package.
"""

import json
import os
import sys
import threading
import urllib.error
import urllib.request
import uuid
from functools import partial
from pathlib import Path

import checks
import launcher
from checks import check

RESOURCES = Path(__file__).resolve().parents[2] / "resources" / "elements"
REST = os.environ["TEST_TOUR_REST"]
TIMEOUT = 40
until = partial(launcher.until, seconds=TIMEOUT, pause=0.05)

over = threading.Event()
# The jobs that workers received, and the condition used to wait for them.
seen: list[tuple] = []


def call(method: str, path: str, body=None, content="application/json"):
    data = json.dumps(body).encode() if isinstance(body, (dict, list)) else body
    request = urllib.request.Request(f"{REST}{path}", data, {"Content-Type": content}, method=method)
    try:
        with urllib.request.urlopen(request, timeout=TIMEOUT) as response:
            text = response.read()
    except urllib.error.HTTPError as error:
        raise AssertionError(f"{method} {path}: {error.code} {error.read().decode()}") from None
    return json.loads(text) if text else None


def deploy() -> None:
    edge = uuid.uuid4().hex
    files = sorted(RESOURCES.iterdir())
    parts = [
        f'--{edge}\r\nContent-Disposition: form-data; name="resources"; filename="{file.name}"\r\n\r\n'.encode()
        + file.read_bytes() + b"\r\n"
        for file in files
    ]
    body = b"".join(parts) + f"--{edge}--\r\n".encode()
    deployed = call("POST", "/v2/deployments", body, f"multipart/form-data; boundary={edge}")["deployments"]
    # A DMN file counts twice: the decision and its requirements.
    check(len(deployed) == 13, "processes, decisions and a form are deployed together", deployed)


def start(process: str, **variables):
    """Waits in a separate thread for the final variables of a process instance."""
    result = {}
    body = {"processDefinitionId": process, "variables": variables, "awaitCompletion": True,
            "requestTimeout": TIMEOUT * 1000}

    def wait() -> None:
        try:
            result.update(call("POST", "/v2/process-instances", body)["variables"])
        except (AssertionError, OSError) as error:
            result["error"] = str(error)

    thread = threading.Thread(target=wait, daemon=True)
    thread.start()

    def ended(name: str, **expected) -> None:
        thread.join(TIMEOUT)
        check(result == variables | expected, name, result)

    return ended


def work(job_type: str, act) -> None:
    """Handles jobs of a type until the tour ends."""
    body = {"type": job_type, "timeout": 30_000, "maxJobsToActivate": 10, "requestTimeout": 1_000}

    def loop() -> None:
        while not over.is_set():
            for job in call("POST", "/v2/jobs/activation", body)["jobs"]:
                act(f"/v2/jobs/{job.get('jobKey', job.get('key'))}", job)

    threading.Thread(target=loop, daemon=True).start()


def done(path: str, job) -> None:
    given = job["variables"]
    call("POST", f"{path}/completion", {"variables": {"done": given["from"]} if "from" in given else {}})


def listened(path: str, job) -> None:
    seen.append(("listener", job["elementId"]))
    call("POST", f"{path}/completion", {})


def started(path: str, job) -> None:
    seen.append(("started by", job["variables"]["by"]))
    call("POST", f"{path}/completion", {})


def publish(name: str, key: str, **variables) -> None:
    body = {"name": name, "correlationKey": key, "timeToLive": TIMEOUT * 1000, "variables": variables}
    call("POST", "/v2/messages/publication", body)


def tasks() -> None:
    order = f"tasks-{uuid.uuid4().hex}"
    ended = start("elements-tasks", order=order, amount=70)
    open_ones = {"filter": {"elementId": "native", "state": "CREATED"}}
    task = until("a user task", lambda: call("POST", "/v2/user-tasks/search", open_ones)["items"])[0]
    form = call("GET", f"/v2/user-tasks/{task['userTaskKey']}/form")
    check(form["formId"] == "elements-form" and task["candidateGroups"] == ["clerks"],
          "a user task has its form and its candidates", form)
    call("POST", f"/v2/user-tasks/{task['userTaskKey']}/completion", {"variables": {"approved": True}})
    publish("elements-receive", order, received=1)
    ended("tasks of every kind", doubled=140, size="small", service="service", send="send",
          script="script", rule="rule", approved=True, received=1)
    check(("listener", "native") in seen, "a task listener is notified of the completion", seen)


def gateways() -> None:
    order = f"gateways-{uuid.uuid4().hex}"
    small, large = start("elements-gateways", order=order, amount=15), start(
        "elements-gateways", order=f"{order}-2", amount=150)
    for key in (order, f"{order}-2"):
        publish("elements-first", key)
    ended = {"left": 1, "right": 2, "winner": "message"}
    small("gateways that take one of several paths", way="small", a=True, **ended)
    large("gateways that take all paths", way="large", a=True, b=True, **ended)


def events() -> None:
    ended = start("elements-events", order="events")
    ended("events that are caught and thrown", told="tell", reserved=True, escalated=True, released=True)


def boundaries() -> None:
    order = f"boundaries-{uuid.uuid4().hex}"
    ended = start("elements-boundaries", order=order)
    publish("elements-call", order)
    watched = {"filter": {"elementId": "watched", "state": "CREATED"}}
    task = until("a watched task", lambda: call("POST", "/v2/user-tasks/search", watched)["items"])[0]
    scope = f"/v2/element-instances/{task['processInstanceKey']}/variables"
    call("PUT", scope, {"variables": {"overtaken": True}})
    ended("boundary events and throwing end events", timed=True, called=True, alarmed=True, overtaken=True,
          reported="report")
    check(("listener", "watched") in seen, "a task listener is notified when a condition cancels its task", seen)


def scopes() -> None:
    order = f"scopes-{uuid.uuid4().hex}"
    ended = start("elements-scopes", order=order, amount=12)
    waits = {"filter": {"messageName": "elements-more", "correlationKey": order}}
    until("the event sub-process", lambda: call("POST", "/v2/message-subscriptions/search", waits)["items"])
    publish("elements-more", order)
    publish("elements-goes-on", order)
    ended("nested processes", square=144, doubles=[2, 4, 6], turns=["a", "b", None], chosen=True,
          saved=True, more=True)


def starts() -> None:
    publish("elements-begin", "")
    call("POST", "/v2/signals/broadcast", {"signalName": "elements-wake"})
    call("POST", "/v2/conditionals/evaluation", {"variables": {"temperature": 31}})
    for by in ("message", "signal", "time", "condition"):
        until(f"a start by {by}", lambda by=by: ("started by", by) in seen)
        check(True, f"a process is started by a {by}")
    until("both listeners", lambda: seen.count(("listener", "message-work")) == 2)
    check(True, "execution listeners run before and after")


def main() -> None:
    deploy()
    work("elements-job", done)
    work("io.camunda.zeebe:userTask", done)
    work("elements-listener", listened)
    work("elements-started", started)
    work("elements-breaks", lambda path, _: call("POST", f"{path}/error", {"errorCode": "elements-broken"}))
    work("elements-stops", lambda path, _: call("POST", f"{path}/error", {"errorCode": "elements-stop"}))
    for part in (tasks, gateways, events, boundaries, scopes, starts):
        part()
    over.set()
    print(f"{checks.passed} checks passed", flush=True)


if __name__ == "__main__":
    try:
        main()
    except AssertionError as failure:
        print(f"not ok - {failure}", file=sys.stderr)
        sys.exit(1)
