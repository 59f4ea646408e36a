"""Tests in headless Chromium that the processes page shows what is stored, and changes only what the user has chosen.

TEST_TOUR_REST is the address of a gateway with an embedded broker that has not run this tour.
Screenshots go to TEST_ARTIFACTS.
"""

import json
import re
import time
from datetime import datetime
from typing import Any
from urllib.parse import urlencode
from urllib.request import Request, urlopen

from checks import check
from explanations_tour import OUT_OF_VIEW, go, has, listed
from instance_tour import open_jobs, texts, value
from launcher import request
from pages import Page, eventually, tour
from processes_tour import DROP, REST, looks, post, press, write

ID = 1234567890123456789
JSON = {"Content-Type": "application/json"}
RELOAD = "return import('/page/ui/live.js').then((live) => live.reload())"
DROP_ON_PICKER = DROP.replace("document.body", "document.querySelector('.form [type=file]')")
# The first item is refused once, after another has succeeded. The fifth fails.
UNLUCKY_ITEM = """return import('/page/actions/many.js').then(async ({ applyToAll }) => {
  const calls = [];
  const failures = await applyToAll([0, 1, 2, 3, 4, 5, 6, 7, 8], async (item) => {
    calls.push(item);
    if (item === 4) throw new Error('rejected');
    if (calls.length > 1) return;
    await new Promise((resolve) => setTimeout(resolve));
    throw Object.assign(new Error('over the quota'), { isRefusal: true });
  });
  return [calls, failures];
})"""
SEARCH_OVER_QUOTA = """return import('/page/client/api.js').then(({ search }) => {
  const [send, refusals] = [window.fetch, [Response.json({}, { status: 429 })]];
  window.fetch = async (url, request) => /limited/.test(url) ? refusals.pop() ?? Response.json(1) : send(url, request);
  return search('limited', {});
})"""
REJECT_ONE_RESOLUTION = """
const send = window.fetch;
window.fetch = async (url, request) => {
  if (!/resolution$/.test(url)) return send(url, request);
  window.fetch = send;
  return Response.json({ detail: 'not allowed' }, { status: 403 });
};
"""


def extensions(content: str) -> str:
    return f"<extensionElements>{content}</extensionElements>"


def job(name: str) -> str:
    return f"""<serviceTask id="{name}">{extensions(f'<zeebe:taskDefinition type="{name}"/>')}</serviceTask>"""


def in_a_row(*elements: str) -> str:
    """The elements after a start event, with flows between them."""
    ids = [element.split('"')[1] for element in elements]
    ids.insert(0, f"before-{ids[0]}")
    flows = [f'<sequenceFlow id="to-{b}" sourceRef="{a}" targetRef="{b}"/>' for a, b in zip(ids, ids[1:])]
    return "".join([f'<startEvent id="{ids[0]}"/>', *elements, *flows])


def deploy(page: Page, process: str, content: str, *others: list[str], version: int = 1, drawing: str = "") -> None:
    model = f"""<definitions xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL" targetNamespace="tour"
        xmlns:zeebe="http://camunda.org/schema/zeebe/1.0">
        <process id="{process}" isExecutable="true">{content}</process>{drawing}</definitions>"""
    page.browser.run(DROP, [[f"{process}.bpmn", model], *others])
    has(page, f"{process} is deployed", "notice", f"{process} (version {version})")


def start(process: str, **variables: Any) -> str:
    creation = {"processDefinitionId": process, "variables": variables}
    return str(post("process-instances", creation)["processInstanceKey"])


def find(collection: str, **conditions: Any) -> list[Any]:
    return post(f"{collection}/search", {"filter": conditions})["items"]


def stored(instance: str) -> dict[str, str]:
    return {one["name"]: one["value"] for one in find("variables", processInstanceKey=instance)}


def fail_all(job_type: str, number: int) -> None:
    eventually(f"{number} jobs wait", lambda: len(open_jobs(job_type)) == number)
    for key in open_jobs(job_type):
        post(f"jobs/{key}/failure", {"retries": 0, "errorMessage": "closed"})
    eventually("and have failed", lambda: len(find("incidents", elementId=job_type, state="ACTIVE")) == number)


def recover(page: Page, instance: str) -> None:
    (incident,) = find("incidents", processInstanceKey=instance)
    script = "return import('/page/actions/resolution.js').then((page) => page.resolveIncident(arguments[0]))"
    page.browser.run(script, incident)
    eventually("one recovers", lambda: find("process-instances", processInstanceKey=instance, hasIncident=False))


def deploys_a_form(page: Page) -> None:
    page.live()
    check(not page.browser.run("return document.querySelector('.outdated').checkVisibility()"), "the browser suffices")
    components = [
        {"type": "number", "key": "customer", "label": "Customer", "readonly": True},
        {"type": "number", "key": "order", "label": "Order", "defaultValue": ID + 1, "validate": {"max": ID + 2}},
        {"type": "textarea", "key": "reason", "label": "Reason"},
        {"type": "filepicker", "key": "invoice", "label": "Invoice"},
        {"type": "text", "text": "Read [the rules](https://example.org/rules)."},
    ]
    form = json.dumps({"id": "refund", "type": "default", "components": components})
    settings = extensions('<zeebe:userTask/><zeebe:formDefinition formId="refund"/>')
    deploy(page, "refund", in_a_row(f'<userTask id="approve">{settings}</userTask>'), ["refund.form", form])


def open_task(page: Page, instance: str) -> None:
    (task,) = eventually("a task waits", lambda: find("user-tasks", processInstanceKey=instance))
    go(page, f"#tasks/{task['userTaskKey']}")
    has(page, "its form is shown", "task-fields", "Reason", "the rules")


def keeps_large_integers(page: Page) -> None:
    instance = start("refund", customer=ID)
    open_task(page, instance)
    order = ".form input.number:read-write"
    check(value(page, order) == str(ID + 1), "a 64-bit default keeps its digits", value(page, order))
    write(page, order, str(ID + 3))
    has(page, "so does a limit", "task-fields", f"maximum value of {ID + 2}")
    write(page, order, str(ID + 2))
    press(page, "task", "Complete")
    eventually("and what was entered", lambda: stored(instance).get("order") == str(ID + 2))
    check(stored(instance)["customer"] == str(ID), "and a read-only field", stored(instance))


def reads_a_decimal_comma(page: Page) -> None:
    instance = start("refund")
    open_task(page, instance)
    order = ".form input.number:read-write"
    write(page, order, "1,000.50")
    has(page, "two separators are no number", "task-fields", "Value is not a number.")
    write(page, order, "18,90")
    page.browser.press("UP")
    check(value(page, order) == "19.9", "a comma is a point, and an arrow key adds one", value(page, order))
    press(page, "task", "Complete")
    eventually("that is submitted", lambda: stored(instance).get("order") == "19.9")


def finds_any_spelling(page: Page) -> None:
    instance = start("refund", rate=0.0005, mood="ok 😀", line={"total": 12345678.9, "fee": 0.0005, "n": "😀"})
    nested = ["line.total=12345678.90", "line.fee=0.0005", "line.n=😀"]
    for text in ["rate=0.00050", "mood=ok 😀", "mood='ok 😀'", *nested]:
        go(page, f"#instances?{urlencode({'q': text})}")
        has(page, f"{text} is searched", "instances", f"Results for “{text}”")
        eventually("and found", lambda: listed(page) == [instance])


def reruns_with_names(page: Page) -> None:
    creation = {"processDefinitionId": "refund", "businessId": "r-7", "tags": ["vip"]}
    go(page, f"#instances/{post('process-instances', creation)['processInstanceKey']}")
    press(page, "instance", "Run again…")
    press(page, "dialog", "Start")
    eventually("a rerun keeps both", lambda: len(find("process-instances", businessId="r-7", tags=["vip"])) == 2)


def keeps_a_held_clock(page: Page) -> None:
    timer = "<timerEventDefinition><timeDuration>PT80S</timeDuration></timerEventDefinition>"
    deploy(page, "pause", in_a_row(f'<intermediateCatchEvent id="wait">{timer}</intermediateCatchEvent>'))
    held = int(time.time() * 1000)
    pin = Request(f"{REST}/v2/clock", json.dumps({"timestamp": held}).encode(), JSON, method="PUT")
    urlopen(pin).close()
    instance = start("pause")
    go(page, f"#instances/{instance}")
    press(page, "waits-rows", "Advance clock…")
    write(page, "#dialog input", "1,500")
    press(page, "dialog", "Advance")
    has(page, "an ambiguous time is refused", "dialog-wrong", "Write 1500, or 1.500")
    write(page, "#dialog input", "1,5")
    press(page, "dialog", "Advance")
    ends = {"processInstanceKey": instance, "state": "COMPLETED"}
    (ended,) = eventually("the timer fires", lambda: find("process-instances", **ends))
    check(datetime.fromisoformat(ended["endDate"]).timestamp() < held / 1000 + 120, "after 1.5 minutes", ended)
    eventually("and the clock is held again", lambda: request(f"{REST}/v2/clock/status")["pinnedAt"] == held)
    urlopen(Request(f"{REST}/v2/clock/reset", b"{}", JSON)).close()


def keeps_input(page: Page) -> None:
    instance = start("refund")
    open_task(page, instance)
    write(page, ".form textarea", "Too late")
    check(not page.browser.run(DROP_ON_PICKER, [["invoice.pdf", "%PDF"]]), "a file is meant for the form's picker")
    for variables, expected in [("{}", "Too late"), ('{"reason": "Broken"}', "Too late")]:
        go(page, f"#instances/{instance}")
        has(page, "the user looks at the instance", "waits-rows", "approve")
        if variables != "{}":
            press(page, "pane", "Set variables…")
            write(page, "#dialog textarea", variables)
            press(page, "dialog", "Set")
            has(page, "and changes a variable", "variables-rows", "Broken")
        page.browser.run("history.back()")
        eventually("and goes back", lambda: page.focused() == "task-h" and "Reason" in page.text("task-fields"))
        check(value(page, ".form textarea") == expected, f"the field has '{expected}'")
    deployments = "return performance.getEntriesByType('resource').filter((one) => /deployments/.test(one.name)).length"
    check(page.browser.run(deployments) == 1, "the file was not deployed")


def shows_variables(page: Page) -> None:
    order = {"id": ID, "2": 'a, "b": {', "1": [], "lines": [{"price": 1.5}]}
    long = ["x" * 100] * 100
    instance = start("refund", order=order, text=long, vip=True)
    go(page, f"#instances/{instance}")
    has(page, "the variables are listed", "variables-rows", "order", "text", "vip")
    exact = stored(instance)["order"]
    shown, cut, _ = texts(page, "#variables-rows [data-label=Value]")
    check(shown == json.dumps(json.loads(exact), indent=2), "an object is indented, and otherwise unchanged", shown)
    check(cut.startswith('[\n  "x') and cut.endswith("…"), "so is the start of a long value")
    page.browser.devtools("Browser.grantPermissions", permissions=["clipboardReadWrite", "clipboardSanitizedWrite"])
    clipboard = "return (window.readable ??= navigator.clipboard).readText()"
    press(page, "variables-rows", "Copy")
    eventually("its stored text is copied", lambda: page.browser.run(clipboard) == exact)
    # As on a host name without TLS.
    page.browser.run("Object.defineProperty(navigator, 'clipboard', { value: undefined })")
    page.focus("#variables-rows tr:nth-child(2) button:nth-child(2)")
    page.browser.press("ENTER")
    whole = json.dumps(long, separators=(",", ":"))
    eventually("also a long one, and without TLS", lambda: page.browser.run(clipboard) == whole)
    page.browser.size(320, 800)
    check(page.browser.run(OUT_OF_VIEW) == [], "all buttons are in view at 320 px")
    page.browser.size(1440, 900)
    looks(page, "variables")
    page.focus("#variables-rows tr:nth-child(2) button")
    page.browser.press("ENTER")
    eventually("a value is enlarged whole", lambda: texts(page, "#dialog pre") == [json.dumps(long, indent=2)])
    page.shoot("enlarged")
    press(page, "dialog", "Close")

    name = "document.querySelector('#tree > :last-child .name')"
    before = page.browser.run(f"window.pressed = {name}; return pressed.nextSibling.innerText")
    has_moved = lambda: page.browser.run(RELOAD) or page.browser.run(f"return {name}.nextSibling.innerText") != before
    eventually("a running time moves on", has_moved)
    check(page.browser.run("return pressed.isConnected"), "and a click that began beside it is not lost")


def shows_times(page: Page) -> None:
    page.browser.devtools("Emulation.setTimezoneOverride", timezoneId="Asia/Kolkata")
    page.browser.open("about:blank")
    page.browser.open(f"{REST}/#instances/{start('refund')}")
    has(page, "an instance has its details", "details", "Started")
    moment = r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d(?:\.\d{3})? GMT\+5:30"
    check(all(re.search(moment, page.text(id)) for id in ("instance-about", "details")), "times have one format")
    script = """return import('/page/ui/times.js').then(({ when, took }) => [
        when('2030-01-31T20:00:00.5Z').text, took({ startDate: '2030-01-31T10:00Z', endDate: '2030-01-31T09:00Z' })])"""
    found = page.browser.run(script)
    check(found == ["2030-02-01 01:30:00 GMT+5:30", "–"], "they are local, and no duration is negative", found)


def works_in_safari_17(page: Page) -> None:
    page.browser.devtools("Page.addScriptToEvaluateOnNewDocument", source="delete URL.parse; delete JSON.rawJSON")
    page.browser.open("about:blank")
    page.browser.open(f"{REST}/")
    open_task(page, start("refund", customer=ID))
    check(texts(page, ".prose a[href]") == ["the rules"], "a form has its links")
    press(page, "task", "Complete")
    has(page, "and submits no rounded number", "task-wrong", "This browser would round “order”")


def cancels_only_matches(page: Page) -> None:
    deploy(page, "payout", in_a_row(job("transfer")))
    instances = [start("payout") for _ in range(3)]
    fail_all("transfer", 3)
    healthy = start("payout")
    go(page, "#processes?q=payout")
    press(page, "processes-rows", "3")
    eventually("the count of incidents leads to their instances", lambda: sorted(listed(page)) == sorted(instances))
    press(page, "instance-list", "Select all matches")
    has(page, "they are selected", "selection-count", "3 instances")
    recover(page, instances[0])
    page.browser.run(RELOAD)
    has(page, "one that leaves the list is unselected", "selection-count", "2 instances")
    press(page, "instance-list", "Cancel…")
    has(page, "the others are offered", "dialog", "Cancel 2 instances?")
    recover(page, instances[1])
    press(page, "dialog", "Cancel 2 instances")
    has(page, "one that recovers meanwhile is spared", "notice", "Canceled 1 instance.", "1 no longer matched")
    go(page, "#processes?q=payout")
    eventually("three still run", lambda: texts(page, "#processes-rows a") == ["payout", "3"])
    press(page, "processes-rows", "3")
    running = sorted([*instances[:2], healthy])
    eventually("the count of running instances leads to the rest", lambda: sorted(listed(page)) == running)

    page.focus("#instances-before")
    page.browser.write("01012020")
    press(page, "instance-list", "Select all matches")
    has(page, "a day without a time selects nothing", "notice", "Complete or clear the time")
    remark = "return getComputedStyle(document.getElementById('instances-before').parentElement, '::after').content"
    check("Not applied" in page.browser.run(remark), "and its field says so")


def returns_to_a_page(page: Page) -> None:
    for _ in range(23):
        start("payout")
    page.browser.open("about:blank")
    page.browser.open(f"{REST}/#instances?process=payout")
    has(page, "a list has two pages", "instances-pager", "1 to 25 of 26")
    press(page, "instances-pager", "Next")
    eventually("the second has one instance", lambda: len(listed(page)) == 1)
    press(page, "instances-rows", listed(page)[0])
    has(page, "which is opened", "waits-rows", "transfer")
    page.browser.run("history.back()")
    eventually("going back returns to that page", lambda: page.focused() == "instances-h" and len(listed(page)) == 1)


def skips_a_deleted_version(page: Page) -> None:
    for version in (2, 3):
        deploy(page, "payout", in_a_row(job(f"transfer-{version}")), version=version)
    third = lambda: find("process-definitions", processDefinitionId="payout", version=3)
    (newest,) = eventually("there are three versions", third)
    post(f"resources/{newest['processDefinitionKey']}/deletion", {})
    go(page, "#processes?q=payout")
    versions = lambda: texts(page, "#processes-rows [data-label=Version]")
    eventually("the one before a deleted one is listed", lambda: versions() == ["2"])
    old, *_ = find("process-instances", processDefinitionId="payout", state="ACTIVE")
    go(page, f"#instances/{old['processInstanceKey']}")
    press(page, "instance", "Migrate…")
    has(page, "and is the target of a migration", "dialog", "Migrate to version 2?")
    press(page, "dialog", "Close")


def stays_in_an_iteration(page: Page) -> None:
    items = extensions('<zeebe:loopCharacteristics inputCollection="=[1, 2, 3]" inputElement="item"/>')
    loop = f"<multiInstanceLoopCharacteristics>{items}</multiInstanceLoopCharacteristics>"
    inner = f'<subProcess id="inner">{in_a_row(job("nested"))}</subProcess>'
    steps = in_a_row(job("first"), job("second"), inner)
    deploy(page, "batch", in_a_row(f'<subProcess id="each">{loop}{steps}</subProcess>'))
    instance = start("batch")
    fail_all("first", 3)
    go(page, "#instances?process=batch")
    eventually("an instance has three incidents", lambda: listed(page) == [instance])
    page.browser.run(REJECT_ONE_RESOLUTION + "document.getElementById('select-all').click()")
    press(page, "instance-list", "Retry")
    has(page, "a retry names the one that fails", "notice", f"{instance}: incident ", "not allowed")
    eventually("and resolves the others", lambda: len(find("incidents", elementId="first", state="ACTIVE")) == 1)

    elements = sorted(one["elementInstanceKey"] for one in find("element-instances", elementId="first"))
    for item, target in [(2, "second"), (3, "nested")]:
        go(page, f"#instances/{instance}?node={elements[item - 1]}")
        has(page, f"iteration {item} is selected", "details", elements[item - 1])
        press(page, "pane", "Move…")
        page.browser.run("document.querySelector('#dialog select').value = arguments[0]", target)
        press(page, "dialog", "Move")
        poll = {"type": target, "timeout": 60_000, "maxJobsToActivate": 3, "requestTimeout": -1}
        (moved,) = eventually(f"its token moves to {target}", lambda: post("jobs/activation", poll)["jobs"])
        check(moved["variables"]["item"] == item, "within the iteration", moved)
        eventually("the dialog closes", lambda: not page.browser.run("return document.getElementById('dialog').open"))


def outlasts_a_quota(page: Page) -> None:
    check(page.browser.run(SEARCH_OVER_QUOTA) == 1, "a view's search waits for its turn")
    calls, failures = page.browser.run(UNLUCKY_ITEM)
    check(calls == [*range(9), 0], "a refused item is repeated while others succeed", calls)
    check(failures == [{"item": 4, "message": "rejected"}], "and a rejected one stops nothing", failures)


def main() -> None:
    with tour("fidelity") as page:
        page.browser.open(f"{REST}/")
        page.take(
            deploys_a_form,
            keeps_large_integers,
            keeps_input,
            shows_variables,
            shows_times,
            cancels_only_matches,
            returns_to_a_page,
            skips_a_deleted_version,
            stays_in_an_iteration,
            outlasts_a_quota,
            reads_a_decimal_comma,
            finds_any_spelling,
            reruns_with_names,
            keeps_a_held_clock,
            works_in_safari_17,
        )


if __name__ == "__main__":
    main()
