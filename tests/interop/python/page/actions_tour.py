"""Tests in headless Chromium that repeated clicks and slow responses change no other data on the processes page.

TEST_TOUR_REST is the address of a gateway with an embedded broker that has not run this tour.
Screenshots go to TEST_ARTIFACTS.
"""

import json
from datetime import UTC, datetime
from typing import Any
from urllib.parse import urlencode
from urllib.request import Request, urlopen

from checks import check
from explanations_tour import go, has, listed
from fidelity_tour import JSON, RELOAD, deploy, extensions, fail_all, find, in_a_row, job, start, stored
from instance_tour import open_jobs, value
from pages import Page, eventually, tour
from processes_tour import DROP, REST, post, press, write

# Holds back the requests whose address matches, until `release` is called. `sent` counts them.
HOLD = """
const send = (window.realFetch ??= window.fetch);
const released = new Promise((resolve) => (window.release = resolve));
released.then(() => (window.fetch = send));
window.sent = 0;
window.fetch = async (url, request) => {
  if (new RegExp(arguments[0]).test(url)) {
    window.sent += 1;
    await released;
  }
  return send(url, request);
};
"""
# Opens a dialog that starts with a field, and returns whether Enter is ignored there at once.
SECOND_ENTER = """
const enter = new KeyboardEvent('keydown', { key: 'Enter', bubbles: true, cancelable: true });
[...document.querySelectorAll('#waits-rows button')].find((one) => one.textContent === 'Fail…').click();
return new Promise((resolve) => setTimeout(() => resolve(!document.activeElement.dispatchEvent(enter))));
"""
# Stops the page's clock, so that a click comes right after what precedes it on any machine.
STOP_CLOCK = "const now = performance.now(); performance.now = () => now"
FIRST_BOX = """
const box = document.querySelector('#instances-rows input');
box.scrollIntoView({ block: 'center' });
const { x, y, width, height } = box.getBoundingClientRect();
return [x + width / 2, y + height / 2];
"""
CENTRE = """
const found = [...document.querySelectorAll(`#${arguments[0]} button`)].find((one) => one.textContent === arguments[1]);
if (!found || found.disabled || found.ariaDisabled) return null;
found.scrollIntoView({ block: 'center' });
const { x, y, width, height } = found.getBoundingClientRect();
return [x + width / 2, y + height / 2];
"""


def hold(page: Page, pattern: str) -> None:
    page.browser.run(HOLD, pattern)


def is_held(page: Page) -> None:
    eventually("the request is under way", lambda: page.browser.run("return window.sent") > 0)


def release(page: Page) -> None:
    page.browser.run("window.release()")


def has_dialog(page: Page) -> bool:
    return page.browser.run("return document.getElementById('dialog').open")


def click_at(page: Page, x: float, y: float, number: int = 1) -> None:
    for kind in ("mousePressed", "mouseReleased"):
        page.browser.devtools("Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left", clickCount=number)


def click(page: Page, where: str, word: str, number: int = 1) -> None:
    """Clicks a button. The second click of a double click has the number 2."""
    x, y = eventually(f"there is '{word}'", lambda: page.browser.run(CENTRE, where, word))
    click_at(page, x, y, number)


def set_variables(instance: str, **variables: Any) -> None:
    body = json.dumps({"variables": variables}).encode()
    urlopen(Request(f"{REST}/v2/element-instances/{instance}/variables", body, JSON, method="PUT")).close()
    wanted = variables.items()
    eventually("a client sets variables", lambda: all(json.loads(stored(instance).get(n, "0")) == v for n, v in wanted))


def running(process: str) -> int:
    search = {"filter": {"processDefinitionId": process, "state": "ACTIVE"}}
    return post("process-instances/search", search)["page"]["totalItems"]


def open_instance(page: Page, instance: str, text: str) -> None:
    go(page, f"#instances/{instance}")
    has(page, "the instance is open", "instance", instance, text)


def keeps_the_filter(page: Page) -> None:
    page.live()
    deploy(page, "errand", in_a_row(job("fetch"), job("deliver")))
    instance = start("errand")
    go(page, "#instances?process=errand")
    eventually("a list is filtered", lambda: listed(page) == [instance])
    page.focus(".skip")
    page.browser.press("ENTER")
    check(page.focused() == "main", "the link to the content moves the focus")
    check(page.browser.run("return location.hash") == "#instances?process=errand", "and leaves the filter alone")
    go(page, "#main")
    eventually("an unknown address does not keep the list without its filter", lambda: page.focused() == "processes-h")


def ignores_repeats(page: Page) -> None:
    open_instance(page, start("errand"), "Fail…")
    check(page.browser.run(SECOND_ENTER), "a second press of Enter does not submit a dialog that has just opened")
    press(page, "dialog", "Close")
    click(page, "instance", "Cancel…")
    eventually("a dialog opens", lambda: has_dialog(page))
    check(page.focused() == "dialog-close", "in which another Enter would not confirm")
    hold(page, "cancellation$")
    click(page, "dialog", "Cancel the instance", number=2)
    page.focus("#dialog-do")
    held = {"key": "Enter", "code": "Enter", "windowsVirtualKeyCode": 13}
    page.browser.devtools("Input.dispatchKeyEvent", type="keyDown", text="\r", autoRepeat=True, **held)
    page.browser.devtools("Input.dispatchKeyEvent", type="keyUp", **held)
    check(page.browser.run("return window.sent") == 0, "neither does a second click, nor a held key")
    click(page, "dialog", "Cancel the instance")
    page.browser.press("ENTER", "ENTER")
    check(page.browser.run("return window.sent") == 1, "a single click does, and only once")
    top = "return document.getElementById('instance').getBoundingClientRect().top"
    before = page.browser.run(top)
    release(page)
    has(page, "which is reported", "notice", "The instance is canceled.")
    check(page.browser.run(top) == before, "without moving other buttons under the pointer")


def refuses_a_click_on_a_moved_row(page: Page) -> None:
    deploy(page, "chore", in_a_row(f'<userTask id="sweep">{extensions("<zeebe:userTask/>")}</userTask>'))
    since = urlencode({"show": "free", "after": datetime.now(UTC).isoformat()})
    for _ in range(2):
        start("chore")
    go(page, f"#tasks?{since}")
    eventually("two tasks are free", lambda: page.rows("tasks-rows") == 2)
    x, y = page.browser.run(CENTRE, "tasks-rows", "Claim")
    page.browser.devtools("Input.dispatchMouseEvent", type="mouseMoved", x=x, y=y)
    page.browser.run(STOP_CLOCK)
    first = page.browser.run("return document.querySelector('#tasks-rows tr').dataset.key")
    post(f"user-tasks/{first}/assignment", {"assignee": "bo"})
    eventually("someone else claims the one under the pointer", lambda: page.rows("tasks-rows") == 1)
    click(page, "tasks-rows", "Claim")
    has(page, "the click does not claim the one that took its place", "notice", "The rows moved")
    page.browser.run("delete performance.now")
    is_read = "return import('/page/dom.js').then(({ $, sinceShift }) => sinceShift($('tasks-rows')) > 1000)"
    eventually("the user sees that", lambda: page.browser.run(is_read))
    check(not find("user-tasks", elementId="sweep", assignee="demo"), "and the task is still free")
    click(page, "tasks-rows", "Claim")
    has(page, "a later click claims it", "notice", "is assigned to demo")


def refuses_a_tick_in_a_moved_row(page: Page) -> None:
    deploy(page, "parcel", in_a_row(job("wrap")))
    start("parcel")
    go(page, "#instances?process=parcel")
    eventually("an instance is listed", lambda: page.rows("instances-rows") == 1)
    x, y = page.browser.run(FIRST_BOX)
    page.browser.devtools("Input.dispatchMouseEvent", type="mouseMoved", x=x, y=y)
    page.browser.run(STOP_CLOCK)
    newer = start("parcel")
    eventually("a newer one takes its place under the pointer", lambda: listed(page)[0] == newer)
    click_at(page, *page.browser.run(FIRST_BOX))
    is_ticked = "return document.querySelector('#instances-rows input').checked"
    check(not page.browser.run(is_ticked) and page.text("selection-count") == "", "the click does not select it")
    has(page, "and the page says why", "notice", "The rows moved")
    page.focus("#instances-rows input")
    page.browser.press("SPACE")
    check(page.text("selection-count") == "1 instance selected", "a key does, because the focus moves with its row")
    page.browser.run("delete performance.now")
    is_read = "return import('/page/dom.js').then(({ $, sinceShift }) => sinceShift($('instances-rows')) > 1000)"
    eventually("the user sees that", lambda: page.browser.run(is_read))
    click_at(page, *page.browser.run(FIRST_BOX))
    check(not page.browser.run(is_ticked) and page.text("selection-count") == "", "a later click counts")


def reports_a_late_failure(page: Page) -> None:
    instance = start("errand")
    open_instance(page, instance, "'fetch'")
    press(page, "waits-rows", "Complete…")
    hold(page, "answer$")
    press(page, "dialog", "Complete")
    press(page, "dialog", "Close")
    post(f"jobs/{find('jobs', processInstanceKey=instance)[0]['jobKey']}/completion", {})
    press(page, "pane", "Set variables…")
    release(page)
    has(page, "a failure outlives its dialog", "notice", "Complete the job of “fetch” failed")
    check(has_dialog(page) and page.text("dialog-wrong") == "", "and leaves the next one alone")
    press(page, "dialog", "Set")
    has(page, "a later success does not replace it", "notice", "“fetch” failed", "Set 1 variable.")
    press(page, "notice", "Close")
    page.browser.console()  # 404 is an error to the console.


def stays_where_the_user_is(page: Page) -> None:
    hold(page, "v2/variables/\\d+$")
    press(page, "variables-rows", "Change…")
    press(page, "instance", "Cancel…")
    release(page)
    has(page, "a dialog that loads too late is dropped", "notice", "“Change “name”” was not opened")
    check(page.text("dialog-title") == "Cancel this instance?", "and replaces no other")
    go(page, "#processes?q=errand")
    eventually("one process is listed", lambda: page.rows("processes-rows") == 1)
    press(page, "processes-rows", "Start…")
    hold(page, "v2/process-instances$")
    press(page, "dialog", "Start")
    is_held(page)
    go(page, "#jobs")
    eventually("the user goes on", lambda: page.focused() == "jobs-h")
    release(page)
    has(page, "a late start is reported", "notice", "Processes: Instance", "has started")
    check(page.browser.run("return location.hash") == "#jobs", "without leaving the view")


def drops_an_older_result(page: Page) -> None:
    open_instance(page, start("errand"), "Evaluate")
    hold(page, "expression/evaluation$")
    write(page, "#expression-text", "1")
    page.browser.press("ENTER")
    is_held(page)
    page.browser.run("window.fetch = window.realFetch")
    write(page, "#expression-text", "2")
    page.browser.press("ENTER")
    has(page, "the newer expression is evaluated first", "expression-result", "Result: 2")
    page.browser.run("performance.clearResourceTimings()")
    release(page)
    arrived = "return performance.getEntriesByType('resource').some((one) => one.name.endsWith('evaluation'))"
    eventually("then the older one", lambda: page.browser.run(arrived))
    page.browser.run(RELOAD)
    check("Result: 2" in page.text("expression-result"), "whose result is dropped")


def asks_before_replacing_a_newer_value(page: Page) -> None:
    instance = start("errand", weight=1)
    open_instance(page, instance, "weight")
    press(page, "variables-rows", "Change…")
    eventually("a value is edited", lambda: has_dialog(page))
    write(page, "#dialog textarea", "2")
    set_variables(instance, weight=3)
    press(page, "dialog", "Change")
    has(page, "the dialog shows the newer one", "dialog", "Current value: 3", "Submit again")
    check(stored(instance)["weight"] == "3" and value(page, "#dialog textarea") == "2", "and both stay")
    press(page, "dialog", "Change")
    eventually("until it is submitted again", lambda: stored(instance)["weight"] == "2")


def names_who_gets_a_message(page: Page) -> None:
    model = f"""<definitions xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL" targetNamespace="tour"
        xmlns:zeebe="http://camunda.org/schema/zeebe/1.0">
        <message id="m" name="settled">{extensions('<zeebe:subscription correlationKey="=bill"/>')}</message>
        <process id="bill" isExecutable="true">{in_a_row('<receiveTask id="wait" messageRef="m"/>')}</process>
        </definitions>"""
    page.browser.run(DROP, [["bill.bpmn", model]])
    has(page, "a process with a message is deployed", "notice", "bill (version 1)")
    older = start("bill", bill="b-1")
    eventually("an instance waits", lambda: find("message-subscriptions", processInstanceKey=older))
    newer = start("bill", bill="b-1")
    open_instance(page, newer, "'settled'")
    press(page, "waits-rows", "Publish…")
    has(page, "the dialog names the other one that waits", "dialog", f"also awaited in instance {older}")
    press(page, "dialog", "Publish")
    has(page, "and the result the one that was reached", "notice", f"has reached instance {older}")
    eventually("which ends", lambda: running("bill") == 1)
    press(page, "waits-rows", "Publish…")
    eventually("the dialog opens again", lambda: has_dialog(page))
    check("also awaited" not in page.text("dialog"), "and warns of nothing")
    press(page, "dialog", "Publish")
    has(page, "now this one is reached", "notice", f"has reached instance {newer}")


def names_a_tasks_own_copies(page: Page) -> None:
    inputs = '<zeebe:input source="=price" target="amount"/><zeebe:input source="EUR" target="currency"/>'
    settings = extensions(f'<zeebe:taskDefinition type="collect"/><zeebe:ioMapping>{inputs}</zeebe:ioMapping>')
    deploy(page, "levy", in_a_row(f'<serviceTask id="collect">{settings}</serviceTask>', job("note")))
    instance = start("levy", price=1)
    fail_all("collect", 1)
    open_instance(page, instance, "its own copy of “amount”, which")
    press(page, "waits-rows", "Retry")
    has(page, "a retry repeats the hint", "notice", "The incident is resolved", "its own copy of “amount”")
    post(f"jobs/{find('jobs', type='collect')[0]['jobKey']}/completion", {})
    fail_all("note", 1)
    has(page, "the next task has an incident", "waits-rows", "note", "Retry")
    hold(page, "resolution$")
    press(page, "waits-rows", "Retry")
    is_held(page)
    check("is resolved" not in page.text("notice"), "the earlier result is not shown for the next retry")
    release(page)
    has(page, "a task without mappings is retried", "notice", "the job can run again")
    check("own copy" not in page.text("notice"), "without it")


def counts_called_instances(page: Page) -> None:
    deploy(page, "leaf", in_a_row(job("sprout")))
    for caller, called in [("branch", "leaf"), ("trunk", "branch")]:
        settings = extensions(f'<zeebe:calledElement processId="{called}"/>')
        deploy(page, caller, in_a_row(f'<callActivity id="call">{settings}</callActivity>'))
    for number, fragment in enumerate(["process=trunk", "q=plant=1"]):
        for _ in range(2):
            start("trunk", plant=number)
        eventually("two instances call two more each", lambda: len(open_jobs("sprout")) == 2)
        go(page, f"#instances?{fragment}")
        eventually("the callers are listed, or all", lambda: len(listed(page)) == [2, 6][number])
        press(page, "instance-list", "Select all matches")
        press(page, "instance-list", "Cancel…")
        press(page, "dialog", "Cancel 6 instances")
        has(page, "the dialog and the result count all that end", "notice", "Canceled 6 instances.")
        eventually("and they do", lambda: running("leaf") == 0)


def turns_one_page(page: Page) -> None:
    deploy(page, "queue", in_a_row(job("serve")))
    instances = [start("queue") for _ in range(60)]
    go(page, "#instances?process=queue")
    has(page, "a list has three pages", "instances-pager", "1 to 25 of 60")
    first = listed(page)
    for word, expected in [("Next", "26 to 50 of 60"), ("Previous", "1 to 25 of 60"), ("Next", "26 to 50 of 60")]:
        hold(page, "process-instances/search$")
        press(page, "instances-pager", word)
        page.browser.press("ENTER")
        release(page)
        has(page, f"pressing {word} again before the response changes nothing", "instances-pager", expected)
    second = listed(page)
    for instance in first:
        post(f"process-instances/{instance}/cancellation", {})
    has(page, "a page of a list that has shrunk claims no numbers", "instances-pager", "25 of 35, on page 2")
    press(page, "instances-pager", "Next")
    rest = set(instances) - {*first, *second}
    eventually("and still leads to the rest", lambda: set(listed(page)) == rest)


def returns_to_a_selection(page: Page) -> None:
    page.browser.size(1440, 400)
    go(page, "#instances?process=queue&state=running")
    has(page, "a long list is open", "instances-pager", "1 to 25 of 35")
    for row in (21, 22, 23):
        page.focus(f"#instances-rows tr:nth-child({row}) input")
        page.browser.press("SPACE")
    press(page, "instances-rows", listed(page)[23])
    has(page, "another instance is opened", "waits-rows", "'serve'")
    page.browser.run("history.back()")
    has(page, "going back restores the selection", "selection-count", "3 instances selected")
    is_in_view = """const box = document.querySelector('#instances-rows tr:nth-child(24) input:not(:checked)');
        return box && box.getBoundingClientRect().top < innerHeight"""
    eventually("and the scroll position", lambda: page.browser.run(is_in_view))
    go(page, "#instances?process=queue")
    has(page, "a list that is opened anew", "instances-pager", "1 to 25 of 35")
    eventually("has neither", lambda: page.text("selection-count") == "" and page.browser.run("return scrollY") == 0)


def main() -> None:
    with tour("actions") as page:
        page.browser.open(f"{REST}/")
        page.take(
            keeps_the_filter,
            ignores_repeats,
            refuses_a_click_on_a_moved_row,
            refuses_a_tick_in_a_moved_row,
            reports_a_late_failure,
            stays_where_the_user_is,
            drops_an_older_result,
            asks_before_replacing_a_newer_value,
            names_who_gets_a_message,
            names_a_tasks_own_copies,
            counts_called_instances,
            turns_one_page,
            returns_to_a_selection,
        )


if __name__ == "__main__":
    main()
