"""Tests in headless Chromium that the processes page neither changes nor loses what a user has typed.

TEST_TOUR_REST is the address of a gateway with an embedded broker that has not run this tour.
Screenshots go to TEST_ARTIFACTS.
"""

import json

from actions_tour import has_dialog, hold, is_held, release, set_variables
from checks import check
from completion_tour import LINES, OPTIONS, complete, ends_with, field, open_form
from explanations_tour import go, has, listed
from fidelity_tour import ID, RELOAD, deploy, find, in_a_row, job, start, stored
from forms_tour import ESCAPE, WITHOUT_FEEL, exists, press, write
from instance_tour import value
from pages import Page, eventually, tour
from processes_tour import REST, post
from processes_tour import write as write_at

BACKSPACE = "\ue003"
READ_NUMBERS = """return import('/page/input.js').then(({ readNumber }) => arguments[0].map((text) => {
  try { return readNumber(text); } catch (error) { return /ambiguous/.test(error.message) ? 'ambiguous' : 'refused'; }
}))"""
REFUSED_AS_JSON = """return import('/page/ui/json.js').then(({ jsonField }) => arguments[0].filter((json) => {
  try { return !jsonField('', json, false).read(); } catch (error) { return /stored exactly/.test(error.message); }
}))"""
# WebDriver would accept the browser's own question.
ASKS_BEFORE_LEAVING = "return !dispatchEvent(new Event('beforeunload', { cancelable: true }))"
CHOOSE_FILE = """
const [input, data] = [document.querySelector('.form [type=file]'), new DataTransfer()];
data.items.add(new File(['%PDF'], 'scan.pdf'));
input.files = data.files;
input.dispatchEvent(new Event('change'));
"""
AS_ANOTHER_CLUSTER = """
const send = window.fetch;
window.fetch = async (url, request) => {
  const response = await send(url, request);
  return /topology$/.test(url) ? Response.json({ ...(await response.json()), clusterId: 'another' }) : response;
};
"""


def typed(page: Page, component: str) -> str:
    return value(page, f"[data-component='{component}'] input")


def drafts(page: Page) -> int:
    return page.browser.run("return Object.keys(sessionStorage).filter((key) => key.includes('task')).length")


def reopen(page: Page, reloads: bool = True) -> None:
    """Leaves the task, and returns to it."""
    fragment = page.browser.run("return location.hash")
    go(page, "#jobs")
    eventually("another view is shown", lambda: page.focused() == "jobs-h")
    if reloads:
        page.browser.open("about:blank")
    page.browser.open(f"{REST}/{fragment}")
    eventually("and the form again", lambda: exists(page, "#task:not([hidden]) .form:not([aria-busy=true])"))


def task_of(instance: str) -> str:
    return find("user-tasks", processInstanceKey=instance)[0]["userTaskKey"]


def reads_numbers(page: Page) -> None:
    page.live()
    expected = {
        "19,99": 19.99, "0,125": 0.125, "-0,125": -0.125, "1,2345": 1.2345, "1.000": 1, " 7 ": 7, "": None,
        "1,000": "ambiguous", "-25,000": "ambiguous", "10,125": "ambiguous",
        "1,000,000": "refused", "1.999,50": "refused", "1 000": "refused", "0x10": "refused", "1e999": "refused",
    }
    found = dict(zip(expected, page.browser.run(READ_NUMBERS, list(expected))))
    check(found == expected, "a comma is a decimal one only if it cannot separate thousands", found)


def refuses_unclear_input(page: Page) -> None:
    components = [
        field("number", "amount"),
        field("datetime", "day", subtype="date", dateLabel="Day"),
        field("datetime", "since", subtype="date", dateLabel="Since"),
        field("taglist", "tags", values=OPTIONS),
    ]
    instance = open_form(page, components, {"since": "2030-01-31T09:00:00Z"})
    check(typed(page, "since") == "2030-01-31", "a date field shows the day of a time")
    write(page, "amount", "25,000")
    write(page, "day", "030925")
    write(page, "tags", "b")
    reopen(page)
    press(page, "#task", "Complete")
    has(page, "an ambiguous number gets both spellings", "task-wrong", "25000", "25.000", "3 fields are invalid")
    has(page, "a short year and a half-entered tag are refused", "task-fields", "four digits", "“b” is not added")
    write(page, "tags", "b")
    page.browser.press("ENTER")
    write(page, "day", "03092025")
    hold(page, "user-tasks/.*/(completion|variables)")
    write(page, "amount", "19,99")
    page.browser.press("ENTER")
    check(not exists(page, "#task-do[aria-disabled]"), "Enter in a field completes nothing")
    release(page)
    expected = {"amount": 19.99, "day": "2025-03-09", "since": "2030-01-31T09:00:00Z", "tags": ["b"]}
    ends_with(page, instance, "the corrected input is stored", expected)

    go(page, "#instances")
    eventually("a list is shown", lambda: page.focused() == "instances-h")
    page.focus("#instances-after")
    page.browser.press(*"030925", "TAB", *"1200P")
    check(value(page, "#instances-after").startswith("0025"), "a filter's time has a short year too")
    check("after" not in page.browser.run("return location.hash"), "and is not applied")


def rounds_nothing(page: Page) -> None:
    long = "0.12345678901234567891"
    instance = open_form(page, [field("number", "share"), field("number", "text", serializeToString=True)], {})
    for component in ("share", "text"):
        write(page, component, long)
    press(page, "#task", "Complete")
    has(page, "a number that a double would round is refused", "task-wrong", "would become 0.12345678901234568")
    write(page, "share", "0,12345678901234568")
    ends_with(page, instance, "but not as a text", {"share": 0.12345678901234568, "text": long})
    exact = [f'"\\" {long}"', str(ID), "1.10", "-0.0", "1.5E+300", "0.10000000000000001", "4.9E-324"]
    rounded = [f'{{"a": [{long}]}}', f"{ID}.0", "1.0000000000000001", "1e-999", "1e999"]
    refused = page.browser.run(REFUSED_AS_JSON, exact + rounded)
    check(refused == rounded, "JSON has the same limit", refused)


def reports_an_incomplete_date(page: Page) -> None:
    components = [field("datetime", name, subtype="date", dateLabel=name) for name in ("due", "paid", "sent")]
    instance = open_form(page, components, {"due": "2030-01-31"})
    write(page, "due", BACKSPACE)
    write(page, "paid", "0309")
    write(page, "sent", "1" + BACKSPACE)
    reopen(page)
    has(page, "a draft says that it lacks a half-entered date", "task-fields", "Your input was incomplete")
    press(page, "#task", "Complete")
    has(page, "which is not submitted as none, unless it was cleared", "task-wrong", "2 fields are invalid")
    write(page, "due", "02282030")
    write(page, "paid", BACKSPACE)
    ends_with(page, instance, "it can be entered again or cleared", {"due": "2030-02-28", "paid": None, "sent": None})


def keeps_drafts(page: Page) -> None:
    components = [field("textfield", "remark"), field("number", "amount"), field("filepicker", "scan"), LINES]
    lines = [{"sku": "a"}, {"sku": "b", "id": ID, "rate": 2.0}]
    instance = open_form(page, components, {"remark": "old", "lines": lines})
    before = stored(instance)["lines"]
    write(page, "remark", "mine")
    write(page, "amount", "1,500")
    press(page, "#task-fields", "Remove item 1")
    page.browser.run(CHOOSE_FILE)
    fragment = page.browser.run("return location.hash")
    go(page, "#jobs")
    eventually("the user leaves", lambda: page.focused() == "jobs-h")
    other = open_form(page, components, {})
    check(typed(page, "remark") == "", "another task has its own form")
    go(page, fragment)
    has(page, "the first has its draft", "task-fields", "earlier input")
    eventually("with the file", lambda: exists(page, ".form [type=file]") and "scan.pdf" in typed(page, "scan"))

    set_variables(instance, remark="theirs")
    reopen(page)
    found = [typed(page, name) for name in ("remark", "amount", "sku_0")]
    check(found == ["mine", "1,500", "b"], "it outlasts a reload and a change of variables", found)
    has(page, "which loses only the file, and says so", "task-fields", "Choose scan.pdf again")
    page.browser.run(AS_ANOTHER_CLUSTER)
    reopen(page, reloads=False)
    check(typed(page, "remark") == "theirs", "another cluster's task with this key does not get it")
    reopen(page)
    write(page, "amount", "1500")
    reopen(page)
    press(page, "#task", "Complete")
    has(page, "a draft replaces no change that the user has not seen", "task-wrong", '“remark” was changed to "theirs"')
    after = complete(page, instance)
    expected = {"remark": '"mine"', "amount": "1500", "scan": "null", "lines": before.replace('{"sku":"a"},', "")}
    check(after == expected, "then it is submitted", after)
    eventually("and removed", lambda: drafts(page) == 0)

    go(page, f"#tasks/{task_of(other)}")
    has(page, "the other task is opened", "task-about", other)
    write(page, "remark", "first")
    reopen(page, reloads=False)
    press(page, "#task", "Discard it")
    eventually("a draft can be discarded", lambda: drafts(page) == 0 and "earlier" not in page.text("task-fields"))
    write(page, "remark", "late")
    post(f"user-tasks/{task_of(other)}/completion", {})
    eventually("its task is completed by another", lambda: page.browser.run(RELOAD) or drafts(page) == 0)
    has(page, "which the page says", "task-wrong", "its form cannot be submitted")


def asks_about_anothers_task(page: Page) -> None:
    instance = open_form(page, [field("checkbox", "agreed")], {})
    post(f"user-tasks/{task_of(instance)}/assignment", {"assignee": "bo"})
    eventually("a task goes to another", lambda: page.browser.run(RELOAD) or "bo" in page.text("task-state"))
    press(page, "#task", "Complete")
    has(page, "completing it needs a confirmation", "dialog", "assigned to bo since you opened it")
    check(find("user-tasks", processInstanceKey=instance, state="CREATED"), "until which it is open")
    press(page, "#dialog", "Complete")
    has(page, "then it is completed", "notice", "is completed")


def keeps_a_dialogs_input(page: Page) -> None:
    deploy(page, "idle", in_a_row(job("rest")))
    instance = start("idle", limit=5)
    go(page, f"#instances/{instance}")
    press(page, "#variables-rows", "Change…")
    eventually("a dialog opens", lambda: has_dialog(page))
    check(not page.browser.run(ASKS_BEFORE_LEAVING), "which has nothing to lose")
    write_at(page, "#dialog textarea", BACKSPACE)
    press(page, "#dialog", "Change")
    has(page, "an empty value is not taken for null", "dialog-wrong", "The field is empty")
    write_at(page, "#dialog textarea", "6")
    check(page.text("dialog-wrong") == "", "the message goes with the next input")
    check(page.browser.run(ASKS_BEFORE_LEAVING), "a reload would ask")
    for _ in range(3):
        page.browser.press(ESCAPE)
        page.browser.dialog("dismiss")
        eventually("declining keeps the dialog each time", lambda: has_dialog(page))
    press(page, "#dialog", "Change")
    eventually("so does Escape", lambda: stored(instance)["limit"] == "6" and not has_dialog(page))

    go(page, "#instances?process=idle")
    eventually("the instance is listed", lambda: listed(page) == [instance])
    press(page, "#instance-list", "Select all matches")
    has(page, "and selected", "selection-count", "1 instance")
    press(page, "#instance-list", "Cancel…")
    hold(page, "cancellation$")
    press(page, "#dialog", "Cancel 1 instance")
    is_held(page)
    check(page.browser.run(ASKS_BEFORE_LEAVING), "a reload during a cancellation would ask")
    release(page)
    has(page, "it ends", "notice", "Canceled 1 instance.")
    check(not page.browser.run(ASKS_BEFORE_LEAVING), "and then would not")


def keeps_a_draft_as_json(page: Page) -> None:
    page.browser.run(WITHOUT_FEEL)
    components = [field("number", "code", conditional={"hide": "=unknown"}), field("number", "amount")]
    instance = open_form(page, components, {"code": 42, "amount": 100})
    write_at(page, ".form textarea", json.dumps({"code": 43, "amount": 100}))
    set_variables(instance, amount=250)
    reopen(page)
    ends_with(page, instance, "a draft in JSON sets only what was edited", {"code": 43, "amount": 250})


def main() -> None:
    with tour("input") as page:
        page.browser.open(f"{REST}/")
        page.take(
            reads_numbers,
            refuses_unclear_input,
            rounds_nothing,
            reports_an_incomplete_date,
            keeps_drafts,
            asks_about_anothers_task,
            keeps_a_dialogs_input,
            keeps_a_draft_as_json,
        )


if __name__ == "__main__":
    main()
