"""Tests the page of an instance, and the loop of editing a model, in headless Chromium.

TEST_TOUR_REST and TEST_TOUR_ADMIN are the addresses of a gateway with an embedded broker that
has not run this tour, TEST_PAGE_TOKEN is its admin token, and TEST_BINARY runs the downloaded
test case. Screenshots go to TEST_ARTIFACTS.
"""

import json
import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path
from typing import Any

from checks import check
from explanations_tour import OUT_OF_VIEW, VISIBLE_BUTTONS, find, go, has, listed
from launcher import request
from pages import HOSTILE, Page, eventually, tour
from processes_tour import DROP, MODELS, REST, looks, marked, post, press, select, tree, write

LEFT, UP, RIGHT = "\ue012", "\ue013", "\ue014"
MODEL = (MODELS / "shipment.bpmn").read_text()
PARCELS = ["pen", "ink", HOSTILE]


def start(**variables: Any) -> str:
    creation = {"processDefinitionId": "shipment", "variables": variables}
    return str(post("process-instances", creation)["processInstanceKey"])


def open_jobs(job_type: str) -> list[str]:
    found = post("jobs/search", {"filter": {"type": job_type, "state": "CREATED"}, "sort": [{"field": "jobKey"}]})
    return [job["jobKey"] for job in found["items"]]


def change_rule(action: str) -> None:
    token = {"Authorization": f"Bearer {os.environ['TEST_PAGE_TOKEN']}"}
    request(f"{os.environ['TEST_TOUR_ADMIN']}/job-types/wrap/{action}", {}, token)


def texts(page: Page, selector: str) -> list[str]:
    return page.browser.run("return [...document.querySelectorAll(arguments[0])].map((one) => one.innerText)", selector)


def value(page: Page, selector: str) -> str:
    return page.browser.run("return document.querySelector(arguments[0]).value", selector)


def deploys(page: Page) -> None:
    page.live()
    page.browser.run(DROP, [["shipment.bpmn", MODEL], ["postage.dmn", (MODELS / "postage.dmn").read_text()]])
    has(page, "the shipment process is deployed", "notice", "shipment (version 1)")
    press(page, "notice", "Close")
    go(page, "#processes?q=shipment")
    eventually("and listed", lambda: page.rows("processes-rows") == 1)
    press(page, "processes-rows", "Start…")
    has(page, "the start names its variables", "dialog", "The model reads parcels, weight, customer.")
    press(page, "dialog", "Close")


def shows_a_tree(page: Page) -> None:
    go(page, f"#instances/{start(parcels=PARCELS, weight=2, customer={'name': 'Ada'}, **{'long' * 20: 'long' * 99})}")
    has(page, "iterations have their counter and item", "tree", 'Pack a parcel #2 parcel = "ink"', HOSTILE)
    check(tree(page).count("Packing called process") == 3, "the tree follows call activities", tree(page))
    has(page, "so do the waits", "waits-rows", "Pack a parcel #2 › Packing › Wrap_it", "job of type 'wrap'")
    post(f"jobs/{open_jobs('wrap')[1]}/failure", {"retries": 0, "errorMessage": "the string tore"})
    first = lambda: texts(page, "#waits-rows tr")[0]
    eventually("an incident comes first, with its item", lambda: "the string tore" in first() and '"ink"' in first())

    size = "return [document.documentElement.scrollWidth, document.documentElement.scrollHeight]"
    check(page.browser.run(size) == [1440, 900], "the page fits 1440 × 900", page.browser.run(size))
    boxes = "return arguments[0].map((id) => document.getElementById(id).getBoundingClientRect().toJSON())"
    diagram, left, right = page.browser.run(boxes, ["instance-diagram", "tree", "pane"])
    check(diagram["bottom"] <= left["top"] and left["right"] <= right["left"], "with the tree left of the pane")
    check(right["height"] > 350 and right["bottom"] <= 900, "which has room", right)
    for width in (390, 1000, 1440):
        page.browser.size(width, 900)
        check(page.browser.run(OUT_OF_VIEW) == [], f"no button is hidden at {width} px", page.browser.run(OUT_OF_VIEW))
    looks(page, "tree")


def selects(page: Page) -> None:
    page.focus("#instance-diagram [data-opens=pack]")
    page.browser.press("ENTER")
    eventually("a call activity leads to the instance with the incident", lambda: marked(page, "wrap", "incidents"))
    select(page, "Wrap_it")
    has(page, "an element shows its job and mappings", "details", "wrap", "Retries\n2", "label ← =upper case(parcel)")
    has(page, "and its variables, with their scope", "variables-rows", '"PEN"', "in Wrap_it", '"pen"')
    check('"INK"' not in page.text("variables-rows"), "but not those of other iterations")
    page.browser.run("location.reload()")
    has(page, "the URL keeps the selection", "variables-rows", '"PEN"')
    press(page, "waits-rows", "Fail…")
    press(page, "dialog", "OUT_OF_PAPER")
    press(page, "dialog", "Fail the job")
    eventually("the model's error code can be thrown", lambda: marked(page, "unwrapped", "completed"))
    own = "#variables-rows tr:has(.muted) button"
    eventually("a variable of an ended scope cannot be changed", lambda: texts(page, own) == ["Copy", "History…"])

    select(page, "Pack a parcel multi-instance")
    page.browser.press(LEFT)
    check(len(tree(page)) == 3, "Left folds a node", tree(page))
    page.browser.press(RIGHT, UP, UP, "ENTER")
    has(page, "the arrow keys and Enter select another", "selected-h", "Shipment")


def says_why_jobs_wait(page: Page) -> None:
    has(page, "a job type without workers says so", "waits-rows", "No worker")
    change_rule("pause")
    has(page, "and so does a paused one", "waits-rows", "is paused")
    check("No worker" not in page.text("waits-rows"), "without asking for a worker")
    go(page, "#jobs")
    has(page, "also in the list of jobs", "jobs-rows", "'wrap' is paused")
    looks(page, "jobs")
    change_rule("resume")


def finds(page: Page) -> None:
    other = start(parcels=[], weight=1, customer={"name": "Bo", "partner": {"name": "Ada"}})
    find(page, "STRING TORE")
    has(page, "the text of an incident is found, and listed", "instances-rows", "Packing", "the string tore", "Wrap_it")
    find(page, "customer.name=Bo")
    eventually("so is a nested value", lambda: listed(page) == [other])
    has(page, "with the current element", "instances-rows", "Take it to the post office")
    find(page, "customer.name=Ada")
    has(page, "the same field elsewhere in a value", "instances-rows", "Pack a parcel")
    check(other not in listed(page), "does not match")


def groups_incidents(page: Page) -> None:
    fixed, stuck = start(parcels=[]), start(parcels=[])
    for job in open_jobs("wrap"):
        post(f"jobs/{job}/failure", {"retries": 0, "errorMessage": "the string tore"})
    go(page, "#incidents")
    has(page, "incidents are listed", "incidents-rows", "the string tore", "Heavy? in Shipment")
    looks(page, "incidents")
    write(page, "#incidents-find", "string tore")
    eventually("equal ones are one group", lambda: texts(page, "#incidents-rows [data-label=Incidents]") == ["2"])
    press(page, "incidents-rows", "Retry all…")
    press(page, "dialog", "Retry 2 incidents")
    has(page, "which is retried at once", "notice", "Resolved 2 incidents.")
    has(page, "and then gone", "incidents-rows", "No incident has this text.")

    go(page, f"#instances/{fixed}")
    press(page, "waits-rows", "Resolve")
    has(page, "an incident that recurs is reported", "notice", "The incident occurred again")
    # The refresh at the end of the action replaces the incident's row.
    inside = "return document.activeElement.matches('#instance :not([aria-disabled])')"
    eventually("and the focus stays in the view", lambda: page.browser.run(inside))
    press(page, "waits-rows", "Set its variables…")
    write(page, "#dialog textarea", '{"weight": 31}')
    press(page, "dialog", "Set")
    has(page, "a variable is set", "variables-rows", "31")
    go(page, "#incidents?q=weight")
    hidden = "return document.querySelector('#notice').hidden"
    eventually("the notice ends with its view", lambda: page.browser.run(hidden))
    press(page, "incidents-rows", "Resolve all…")
    press(page, "dialog", "Resolve 2 incidents")
    has(page, "a group reports those that recur", "notice", "Resolved 1 of 2 incidents.", "1 occurred again")

    go(page, f"#instances/{stuck}?element=heavy")
    press(page, "pane", "Move…")
    page.browser.run("document.querySelector('#dialog select').value = 'post'")
    write(page, "#dialog textarea", '{"moved": 12345678901234567890}')
    press(page, "dialog", "Move")
    eventually("a token is moved", lambda: marked(page, "post", "active"))
    has(page, "with variables", "variables-rows", "12345678901234567890")
    go(page, f"#instances/{stuck}?element=freight")
    has(page, "an element that was not reached can be selected", "selected-state", "not reached")
    press(page, "pane", "Activate…")
    press(page, "dialog", "Activate")
    eventually("and gets a token", lambda: marked(page, "freight", "completed") and marked(page, "post", "active"))
    select(page, "Shipment")
    press(page, "pane", "Suspend")
    has(page, "an instance can be suspended", "instance-state", "suspended")
    press(page, "waits-rows", "Resume")
    has(page, "and resumed", "instance-state", "running")


def migrates_and_runs_again(page: Page) -> None:
    variables = {"parcels": [], "weight": 3, "customer": {"name": "Cy"}}
    old = start(**variables)
    go(page, f"#instances/{old}")
    has(page, "an instance waits", "waits-rows", "Take it to the post office")
    check("Migrate…" not in page.browser.run(VISIBLE_BUTTONS), "on the newest version it cannot be migrated")
    press(page, "pane", "Set variables…")
    write(page, "#dialog textarea", '{"weight": 4, "later": true}')
    press(page, "dialog", "Set")
    changed = MODEL.replace('id="post" name="Take it to the post office"', 'id="courier" name="Call a courier"')
    page.browser.run(DROP, [["shipment.bpmn", changed.replace('targetRef="post"', 'targetRef="courier"')]])
    press(page, "instance", "Migrate…")
    has(page, "an active element that is gone needs a mapping", "dialog", "“Take it to the post office” is active")
    page.browser.run("document.querySelector('#dialog select').value = 'courier'")
    press(page, "dialog", "Migrate")
    has(page, "the instance is migrated", "instance-about", "Version 2")
    eventually("and shows its new diagram", lambda: marked(page, "courier", "active"))

    press(page, "instance", "Run again…")
    has(page, "it can run again", "dialog", "This starts version 2.")
    offered = json.loads(value(page, "#dialog textarea"))
    check(offered == variables, "with the variables that it started with", offered)
    press(page, "dialog", "Start")
    eventually("as a new instance", lambda: old not in page.text("instance-h") and marked(page, "courier", "active"))

    press(page, "instance-about", "Version 2")
    eventually("its process is drawn", lambda: "Start…" in page.browser.run(VISIBLE_BUTTONS))
    page.focus("#process-diagram [data-id=freight]")
    page.browser.press("ENTER")
    press(page, "process", "Start here…")
    press(page, "dialog", "Start")
    eventually("an instance starts at an element", lambda: tree(page) == ["Shipment", "By freight"])


def migrates_by_id(page: Page) -> None:
    go(page, f"#instances/{start(parcels=['cup'], weight=40, customer={'name': 'Di'})}")
    page.browser.run(DROP, [["shipment.bpmn", MODEL]])
    press(page, "instance", "Migrate…")
    press(page, "dialog", "Migrate")
    has(page, "elements with the same id need no mapping", "instance-about", "Version 3")


def downloads_a_test(page: Page) -> None:
    go(page, f"#instances/{start(parcels=['pen'], weight=40, customer={'name': 'Ed'})}")
    eventually("one job is open", lambda: page.rows("waits-rows") == 1)
    check("Download test case" not in page.browser.run(VISIBLE_BUTTONS), "a running instance is no test case")
    press(page, "waits-rows", "Complete…")
    press(page, "dialog", "Complete")
    with tempfile.TemporaryDirectory() as folder:
        page.browser.devtools("Browser.setDownloadBehavior", behavior="allow", downloadPath=folder)
        press(page, "instance", "Download test case")
        eventually("a completed one is downloaded", Path(folder, "shipment.test.json").exists)
        shutil.copy(MODELS / "shipment.bpmn", folder)
        run = subprocess.run([os.environ["TEST_BINARY"], "test", folder], capture_output=True, text=True)
        check(run.returncode == 0 and "1 passed" in run.stdout, "and passes", run.stdout + run.stderr)


def try_postage(page: Page, inputs: dict[str, Any]) -> None:
    go(page, "#decisions")
    has(page, "deployed decisions are listed", "deployed-rows", "Postage", "Zone")
    rows = "[...document.querySelectorAll('#deployed-rows tr')]"
    page.browser.run(f"{rows}.find((row) => row.cells[0].innerText === 'Postage').querySelector('button').click()")
    has(page, "one can be tried", "dialog", "Try Postage")
    offered = json.loads(value(page, "#dialog textarea"))
    check(offered.keys() == {"weight", "address"}, "its inputs include those of the decision that it requires", offered)
    write(page, "#dialog textarea", json.dumps(inputs))
    press(page, "dialog", "Evaluate")


def tries_a_decision(page: Page) -> None:
    try_postage(page, {"weight": 12, "address": "Bonn"})
    has(page, "no rule matches", "dialog", "0 of 2 rules matched")
    failed = texts(page, "#dialog .failed")
    check(failed == ['"home"', "<= 5"], "the cells that failed are marked", failed)
    has(page, "a literal expression shows its values", "dialog", 'address = "Bonn"', 'Result: "abroad"')
    check(any("country" in one for one in texts(page, "#dialog .values .warn")), "and its warnings")
    looks(page, "decision")
    press(page, "dialog", "Close")


def logs_in_with_any_password(page: Page) -> None:
    header = page.browser.run("""
    return import('/page/token.js').then(({ authHeaders }) => {
      document.getElementById('token').value = 'test:123£ ';
      document.getElementById('login-form').requestSubmit();
      const { authorization } = authHeaders();
      sessionStorage.clear();
      return authorization;
    });
    """)
    check(header == "Basic dGVzdDoxMjPCoyA=", "a password is sent whole, in UTF-8", header)
    check(page.browser.run("return window.pwned === undefined"), "no text became markup")


def open_new(page: Page, process: str, model: str, **creation: Any) -> None:
    page.browser.run(DROP, [[f"{process}.bpmn", model]])
    named = {"processDefinitionId": process}
    eventually(f"{process} is deployed", lambda: post("process-definitions/search", {"filter": named})["items"])
    go(page, f"#instances/{post('process-instances', named | creation)['processInstanceKey']}")


def stands_in(page: Page) -> None:
    open_new(page, "assistant", (MODELS / "assistant.bpmn").read_text())
    press(page, "waits-rows", "Call tools…")
    has(page, "an agent offers its tools", "dialog", "Get the weather")
    page.browser.run("document.querySelector('#dialog [type=checkbox]').click()")
    check(json.loads(value(page, "#dialog textarea")) == {"city": None}, "with their inputs")
    write(page, "#dialog textarea", '{"city": "Oslo"}')
    press(page, "dialog", "Call")
    has(page, "the tool is a connector", "waits-rows", "Get the weather", "No connector runtime")
    press(page, "waits-rows", "Complete…")
    eventually("example data is offered", lambda: "grey" in value(page, "#dialog textarea"))
    press(page, "dialog", "Close")
    press(page, "waits-rows", "Respond…")
    write(page, "#dialog textarea", '{"status": 200, "body": {"sky": "blue"}}')
    press(page, "dialog", "Respond")
    has(page, "a response is mapped", "notice", '{"toolCallResult":"blue"}')
    has(page, "the agent decides again", "waits-rows", "Call tools…")
    press(page, "waits-rows", "Respond…")
    write(page, "#dialog textarea", '{"responseText": "Sunny"}')
    press(page, "dialog", "Respond")
    has(page, "and ends with its response", "variables-rows", "Sunny")
    has(page, "a null is explained", "nulls", "agnet.responseJson", "Did you mean “agent”?")


def shows_attempts(page: Page) -> None:
    model = """<definitions xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL"
        xmlns:zeebe="http://camunda.org/schema/zeebe/1.0" targetNamespace="test"><process id="slow" isExecutable="true">
        <startEvent id="start" name="Ordered"/><sequenceFlow id="flow" sourceRef="start" targetRef="weigh"/>
        <serviceTask id="weigh" name="Weigh"><extensionElements><zeebe:taskDefinition type="weigh"/>
        </extensionElements></serviceTask></process></definitions>"""

    def activate(worker: str, timeout: int) -> str:
        poll = {"type": "weigh", "worker": worker, "timeout": timeout, "maxJobsToActivate": 1, "requestTimeout": 30000}
        return post("jobs/activation", poll)["jobs"][0]["jobKey"]

    open_new(page, "slow", model)
    has(page, "a new task has only waited", "attempts-rows", "Weigh", "worked 0 ms", "No attempt is recorded.")
    activate("pod-1", 1000)
    job = activate(HOSTILE, 60000)
    has(page, "its attempts appear", "attempts-rows", "pod-1: timed out, ", f"{HOSTILE}: running, ")
    post(f"jobs/{job}/completion", {})
    has(page, "and end", "attempts-rows", f"{HOSTILE}: completed, ")
    times = page.text("attempts-rows")
    check(re.search(r"Waited [\d.]+ m?s, worked [\d.]+ s", times), "with the task's times", times)
    looks(page, "attempts")
    select(page, "Ordered")
    eventually("an element without jobs has none", lambda: page.browser.run("return attempts.hidden"))


def opens_readable(page: Page) -> None:
    steps = "".join(
        f'<userTask id="s{n + 1}"/><sequenceFlow id="f{n}" sourceRef="s{n}" targetRef="s{n + 1}"/>' for n in range(30)
    )
    model = f"""<definitions xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL" targetNamespace="tour">
        <process id="long" isExecutable="true"><startEvent id="s0"/>{steps}</process></definitions>"""
    open_new(page, "long", model, startInstructions=[{"elementId": "s25"}])
    is_readable = """const box = document.querySelector('#instance [data-id=s25]')?.getBoundingClientRect();
        return box?.width > 70 && box.left > 0 && box.right < innerWidth"""
    eventually("a large diagram opens readable at its token", lambda: page.browser.run(is_readable))


def lists_where_large_instances_are(page: Page) -> None:
    model = """<definitions xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL" targetNamespace="tour"
        xmlns:zeebe="http://camunda.org/schema/zeebe/1.0"><process id="wide" isExecutable="true">
        <startEvent id="start"/><sequenceFlow id="flow" sourceRef="start" targetRef="sign"/>
        <userTask id="sign" name="Sign"><multiInstanceLoopCharacteristics><extensionElements>
        <zeebe:loopCharacteristics inputCollection="=items"/>
        </extensionElements></multiInstanceLoopCharacteristics></userTask></process></definitions>"""
    open_new(page, "wide", model, variables={"items": [0]})
    # Any four of these exceed the 1,000 elements of a search.
    for _ in range(5):
        post("process-instances", {"processDefinitionId": "wide", "variables": {"items": [0] * 250}})
    tasks = {"filter": {"processDefinitionId": "wide", "type": "USER_TASK"}}
    eventually("all tasks are active", lambda: post("element-instances/search", tasks)["page"]["totalItems"] == 1251)
    go(page, "#instances?process=wide")
    eventually("each row says where it is", lambda: page.text("instances-rows").count("Sign") == 6)
    for instance in listed(page):
        post(f"process-instances/{instance}/cancellation", {})


def main() -> None:
    with tour("instance") as page:
        page.browser.open(f"{REST}/")
        page.take(
            deploys,
            shows_a_tree,
            selects,
            says_why_jobs_wait,
            finds,
            groups_incidents,
            migrates_and_runs_again,
            migrates_by_id,
            downloads_a_test,
            tries_a_decision,
            stands_in,
            shows_attempts,
            opens_readable,
            lists_where_large_instances_are,
            logs_in_with_any_password,
        )


if __name__ == "__main__":
    main()
