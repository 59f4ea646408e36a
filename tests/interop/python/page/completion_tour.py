"""Tests in headless Chromium that completing a form changes only what the user has changed.

TEST_TOUR_REST is the address of a gateway with an embedded broker that has not run this tour.
Screenshots go to TEST_ARTIFACTS.
"""

import itertools
import json
from typing import Any

from actions_tour import hold, is_held, release, set_variables
from checks import check
from explanations_tour import go, has
from fidelity_tour import ID, deploy, extensions, find, in_a_row, start
from forms_tour import WITHOUT_FEEL, press, write
from pages import Page, eventually, tour
from processes_tour import REST, post

NUMBERS = itertools.count()
OPTIONS = [{"label": name, "value": name} for name in ("a", "b")]


def field(kind: str, key: str, **more: Any) -> dict[str, Any]:
    return {"id": key, "type": kind, "key": key, "label": key, **more}


LINES = {"id": "lines", "type": "dynamiclist", "path": "lines", "components": [field("textfield", "sku")]}


def open_form(page: Page, components: list[Any], variables: dict[str, Any], mappings: str = "") -> str:
    """Starts a process with one task, opens its form, and returns the key of the instance."""
    name = f"{page.name}-{next(NUMBERS)}"
    form = json.dumps({"id": name, "type": "default", "components": components})
    settings = f'<zeebe:userTask/><zeebe:formDefinition formId="{name}"/><zeebe:ioMapping>{mappings}</zeebe:ioMapping>'
    deploy(page, name, in_a_row(f'<userTask id="{name}-task">{extensions(settings)}</userTask>'), ["a.form", form])
    instance = start(name, **variables)
    (task,) = eventually("a task waits", lambda: find("user-tasks", processInstanceKey=instance))
    go(page, f"#tasks/{task['userTaskKey']}")
    has(page, "it is opened", "task-h", name)
    eventually("with its form", lambda: page.browser.run("return !!document.querySelector('.form[aria-busy=false]')"))
    return instance


def complete(page: Page, instance: str) -> dict[str, str]:
    """Submits the form, and returns the JSON of the process's variables."""
    press(page, "#task", "Complete")
    eventually("the instance ends", lambda: find("process-instances", processInstanceKey=instance, state="COMPLETED"))
    return {one["name"]: one["value"] for one in find("variables", scopeKey=instance)}


def ends_with(page: Page, instance: str, what: str, expected: dict[str, Any]) -> None:
    found = {name: json.loads(text) for name, text in complete(page, instance).items()}
    check(found == expected, what, found)


def tick(page: Page, selector: str) -> None:
    page.focus(selector)
    page.browser.press("SPACE")


def keeps_other_fields(page: Page) -> None:
    page.live()
    group = {"id": "address", "type": "group", "path": "customer.address", "components": [field("textfield", "city")]}
    customer = {"id": ID, "rate": 2.0, "name": "Old", "address": {"city": "Bonn", "zip": "53111"}}
    instance = open_form(page, [field("textfield", "customer.name"), group], {"customer": customer})
    before = find("variables", scopeKey=instance)[0]["value"]
    write(page, "customer.name", "New")
    write(page, "city", "Oslo")
    after = complete(page, instance)["customer"]
    check(after == before.replace("Old", "New").replace("Bonn", "Oslo"), "the rest of an object stays as it is", after)


def keeps_untouched_values(page: Page) -> None:
    components = [
        *(field("textfield", key) for key in ("number", "text", "nothing", "word.part")),
        field("select", "fixed", values=OPTIONS),
        field("select", "computed", valuesExpression='=["a", "b"]'),
        field("datetime", "time", subtype="time", timeLabel="Time", timeSerializingFormat="no_timezone"),
        field("filepicker", "scan"),
        field("textfield", "hidden", conditional={"hide": "=true"}),
        LINES,
    ]
    variables = {
        "number": 42, "text": "a\nb", "nothing": None, "word": "whole", "fixed": "z", "computed": "z",
        "time": "09:30:15", "scan": [{"documentId": "d"}], "hidden": 1, "lines": [{"sku": 7, "price": 3}, "odd"],
    }
    new = [field("checkbox", "agreed"), field("number", "copies", defaultValue=2), field("textfield", "remark")]
    instance = open_form(page, components + new, variables)
    expected = {**variables, "agreed": False, "copies": 2, "remark": ""}
    ends_with(page, instance, "untouched values stay, and fields without a variable get one", expected)


def edits_lists(page: Page) -> None:
    lines = [{"sku": number, "price": number * 10} for number in (1, 2, 3)]
    variables = {"lines": lines, "tags": ["a", "unlisted"]}
    instance = open_form(page, [LINES, field("checklist", "tags", values=OPTIONS)], variables)
    write(page, "sku_2", "third")
    press(page, "#task-fields", "Remove item 1")
    press(page, "#task-fields", "Add new")
    for position in (1, 2):
        tick(page, f"[data-component=tags] label:nth-child({position}) input")
    expected = {"lines": [lines[1], {"sku": "third", "price": 30}, {"sku": ""}], "tags": ["unlisted", "b"]}
    ends_with(page, instance, "items keep their other fields, and a selection what it could not show", expected)
    instance = open_form(page, [LINES], {"lines": lines[:1]})
    press(page, "#task-fields", "Remove item 1")
    ends_with(page, instance, "a list can be emptied", {"lines": []})


def merges_into_current_values(page: Page) -> None:
    components = [
        field("number", "amount", readonly=True),
        field("expression", "twice", expression="=amount * 2", computeOn="change"),
        field("checkbox", "order.approved"),
    ]
    instance = open_form(page, components, {"amount": 100, "order": {"state": "new"}})
    tick(page, "[data-component='order.approved'] input")
    set_variables(instance, amount=250, order={"state": "paid"})
    expected = {"amount": 250, "twice": 500, "order": {"state": "paid", "approved": True}}
    ends_with(page, instance, "what a client has changed meanwhile stays", expected)


def asks_about_a_conflict(page: Page) -> None:
    instance = open_form(page, [field("number", "amount"), LINES], {"amount": 100, "lines": [{"sku": "a", "price": 1}]})
    write(page, "amount", "120")
    write(page, "sku_0", "b")
    set_variables(instance, amount=250, lines=[{"sku": "c", "price": 2}, {"sku": "a", "price": 1}])
    press(page, "#task", "Complete")
    has(page, "a value that both have changed is shown", "task-wrong", "“amount” was changed to 250", "“lines”")
    expected = {"amount": 120, "lines": [{"sku": "b", "price": 1}]}
    ends_with(page, instance, "and replaced only by submitting again", expected)


def shows_an_answer_that_another_gave(page: Page) -> None:
    output = '<zeebe:output source="=approved" target="vote"/>'
    instance = open_form(page, [field("checkbox", "approved")], {"approved": False}, output)
    set_variables(instance, approved=True)
    press(page, "#task", "Complete")
    has(page, "a box that was left unticked is not submitted as ticked", "task-wrong", "“approved” was changed to true")
    tick(page, "[data-component=approved] input")
    ends_with(page, instance, "and the user's own answer counts", {"approved": True, "vote": False})


def fills_nulls_that_stand_for_no_value(page: Page) -> None:
    components = [field("textfield", "remark"), field("checklist", "tags", values=OPTIONS)]
    mappings = '<zeebe:input source="=draft" target="remark"/><zeebe:output source="=[remark, tags]" target="result"/>'
    instance = open_form(page, components, {"tags": None}, mappings)
    ends_with(page, instance, "an output mapping gets empty values, not null", {"tags": None, "result": ["", []]})


def follows_mappings(page: Page) -> None:
    components = [field("number", "amount"), field("textfield", "channel")]
    inputs = '<zeebe:input source="=amount * 2" target="amount"/><zeebe:input source="mail" target="channel"/>'
    instance = open_form(page, components, {"amount": 5}, inputs)
    expected = {"amount": 5, "channel": "mail"}
    ends_with(page, instance, "an untouched local value reaches the process, but replaces none there", expected)
    instance = open_form(page, components, {"amount": 5}, inputs + '<zeebe:output source="=amount" target="paid"/>')
    ends_with(page, instance, "an output mapping sees it", {"amount": 5, "paid": 10})


def shows_that_another_was_first(page: Page) -> None:
    instance = open_form(page, [field("checkbox", "agreed")], {})
    hold(page, "completion$")
    press(page, "#task", "Complete")
    is_held(page)
    post(f"user-tasks/{find('user-tasks', processInstanceKey=instance)[0]['userTaskKey']}/completion", {})
    has(page, "someone else completes the task", "task-state", "completed")
    release(page)
    is_shown = "const wrong = document.getElementById('task-wrong'); return wrong.checkVisibility() && wrong.innerText"
    eventually("the failure is shown although the form has gone", lambda: page.browser.run(is_shown))
    page.browser.console()  # 404 is an error to the console.


def leaves_anothers_task(page: Page) -> None:
    instance = open_form(page, [field("checkbox", "agreed")], {})
    press(page, "#task", "Claim")
    has(page, "a task is claimed", "task-state", "assigned to demo")
    press(page, "header", "Pause updates")
    page.live("paused")
    (task,) = find("user-tasks", processInstanceKey=instance)
    post(f"user-tasks/{task['userTaskKey']}/assignment", {"assignee": "bo", "allowOverride": True})
    eventually("someone else takes it", lambda: find("user-tasks", processInstanceKey=instance, assignee="bo"))
    press(page, "#task", "Release")
    has(page, "and keeps it", "notice", "Release failed", "assigned to bo meanwhile")
    press(page, "#task", "Release")
    has(page, "until the user has seen that", "task-state", "unassigned")
    press(page, "header", "Pause updates")


def merges_without_feel(page: Page) -> None:
    page.browser.run(WITHOUT_FEEL)
    components = [field("textfield", "code", conditional={"hide": "=unknown"}), field("number", "amount")]
    instance = open_form(page, components, {"code": 42, "amount": 100})
    page.browser.run("const json = document.querySelector('.form textarea'); json.value = json.value.replace(42, 43)")
    set_variables(instance, amount=250)
    ends_with(page, instance, "a form that is edited as JSON is merged too", {"code": 43, "amount": 250})


def main() -> None:
    with tour("completion") as page:
        page.browser.open(f"{REST}/")
        page.take(
            keeps_other_fields,
            keeps_untouched_values,
            edits_lists,
            merges_into_current_values,
            asks_about_a_conflict,
            shows_an_answer_that_another_gave,
            fills_nulls_that_stand_for_no_value,
            follows_mappings,
            shows_that_another_was_first,
            leaves_anothers_task,
            merges_without_feel,
        )


if __name__ == "__main__":
    main()
