"""Tests the REST port's page in headless Chromium: a process from deployment to completion.

TEST_TOUR_REST is the address of a gateway with an empty embedded broker. Screenshots go to
TEST_ARTIFACTS.
"""

import json
import os
from pathlib import Path
from typing import Any

from checks import check
from launcher import request, until
from page_checks import AXE, CONTRAST, OVERFLOW, STRUCTURE
from pages import HOSTILE, Page, eventually, tour

MODELS = Path(__file__).resolve().parents[2] / "resources" / "page"
REST = os.environ["TEST_TOUR_REST"]

DROP = """
const data = new DataTransfer();
for (const [name, text] of arguments[0]) data.items.add(new File([text], name));
const event = (kind) => new DragEvent(kind, { dataTransfer: data, bubbles: true, cancelable: true });
document.body.dispatchEvent(event('dragover'));
const highlighted = !document.getElementById('drop').hidden;
document.body.dispatchEvent(event('drop'));
return highlighted;
"""

# Finds the button with this label, in the element with this id.
BUTTON = """
const found = [...document.getElementById(arguments[0]).querySelectorAll('button, a')]
  .find((one) => one.textContent === arguments[1] && !one.ariaDisabled
    && one.checkVisibility({ visibilityProperty: true }));
found?.focus();
return found === document.activeElement;
"""


def post(path: str, body: dict[str, Any]) -> Any:
    # Like the page, the tours may use what the broker's release lacks, such as business ids.
    return request(f"{REST}/v2/{path}", body, {"X-Beegate-Tool": "tour"})


def press(page: Page, where: str, word: str) -> None:
    """Presses a button or follows a link, with the keyboard."""
    eventually(f"there is '{word}'", lambda: page.browser.run(BUTTON, where, word))
    page.browser.press("ENTER")


def write(page: Page, selector: str, text: str) -> None:
    is_shown = "return document.querySelector(arguments[0])?.checkVisibility()"
    until(f"there is {selector}", lambda: page.browser.run(is_shown, selector))
    page.focus(selector)
    page.browser.run("document.activeElement.select?.()")
    page.browser.write(text)


def marked(page: Page, element: str, state: str) -> bool:
    selector = f"#instance-diagram [data-id='{element}'].{state}"
    return page.browser.run("return Boolean(document.querySelector(arguments[0]))", selector)


def tree(page: Page) -> list[str]:
    """The visible nodes of the instance's tree."""
    return page.browser.run("return [...document.querySelectorAll('#tree .name')].map((one) => one.innerText.trim())")


def select(page: Page, name: str) -> None:
    """Selects the first node of the tree that starts with this text."""
    matches = lambda: [place for place, one in enumerate(tree(page), 1) if one.startswith(name)]
    first, *_ = eventually(f"the tree has '{name}'", matches)
    page.focus(f"#tree > :nth-child({first})")
    page.browser.press("ENTER")


def deploys(page: Page) -> None:
    page.live()
    eventually("without processes it shows instructions", lambda: "Drop a BPMN file" in page.text("processes-rows"))
    page.shoot("empty")
    names = ["claim.bpmn", "claim-check.form"]
    highlighted = page.browser.run(DROP, [[name, (MODELS / name).read_text()] for name in names])
    check(highlighted, "files over the page are expected")
    eventually("dropped files are deployed", lambda: "claim (version 1)" in page.text("notice"))
    eventually("the process is listed", lambda: "Insurance claim" in page.text("processes-rows"))
    page.browser.run(DROP, [["broken.bpmn", "<definitions/>"]])
    eventually("a failed deployment is reported", lambda: "The deployment failed" in page.text("notice"))
    page.browser.console()  # 400 is an error to the console.


def starts(page: Page) -> None:
    press(page, "processes-rows", "Insurance claim")
    shapes = "return document.querySelectorAll('#process-diagram [data-id]').length"
    eventually("its diagram is drawn", lambda: page.browser.run(shapes) == 6)
    press(page, "process", "Start…")
    write(page, "#dialog textarea", "{no")
    press(page, "dialog", "Start")
    eventually("invalid JSON is not sent", lambda: "not valid JSON" in page.text("dialog-wrong"))
    variables = {"customer": HOSTILE, "amount": 250}
    write(page, "#dialog textarea", json.dumps(variables)[:-1] + ', "big": 12345678901234567890}')
    press(page, "dialog", "Start")
    eventually("the new instance's active element is shown", lambda: marked(page, "check", "active"))
    check(marked(page, "reported", "completed"), "and its completed elements")
    taken = "return document.querySelectorAll('#instance-diagram .taken').length"
    check(page.browser.run(taken) == 1, "with the flow between")
    eventually("a variable's text stays text", lambda: HOSTILE in page.text("variables-rows"))
    check("12345678901234567890" in page.text("variables-rows"), "and a number keeps its digits")
    images = "return [document.querySelectorAll('main img').length, window.pwned === undefined]"
    check(page.browser.run(images) == [0, True], "nothing of it became markup")


def completes_a_task(page: Page) -> None:
    press(page, "waits-rows", "Open")
    eventually("the task has its form", lambda: "Amount to pay" in page.text("task-fields"))
    filled = "return document.querySelector('#task-fields input').value"
    check(page.browser.run(filled) == HOSTILE, "filled from the variables")
    page.shoot("task")
    press(page, "task", "Claim")
    eventually("it can be claimed", lambda: "assigned to demo" in page.text("task-state"))
    page.focus("#task-fields input[type=checkbox]")
    page.browser.press("SPACE")
    press(page, "task", "Complete")
    eventually("it can be completed", lambda: "is completed" in page.text("notice"))
    eventually("the page returns to the instance", lambda: page.focused() == "instance-h")
    eventually("the instance continues", lambda: marked(page, "pay", "active"))
    eventually("it shows the job type that it waits for", lambda: "job of type 'pay-claim'" in page.text("waits-rows"))


def resolves_an_incident(page: Page) -> None:
    press(page, "waits-rows", "Fail…")
    eventually("the dialog opens", lambda: "Fail the job of" in page.text("dialog"))
    write(page, "#dialog label:last-child input", "the bank is closed")
    press(page, "dialog", "Fail the job")
    eventually("a job that failed is an incident", lambda: marked(page, "pay", "incidents"))
    eventually("whose message is shown", lambda: "the bank is closed" in page.text("waits-rows"))
    eventually("and counted on its tab", lambda: page.text("incident-count") == "1")
    page.quiet("after an incident")
    looks(page)
    press(page, "waits-rows", "Retry")
    eventually("a retry resolves it", lambda: not marked(page, "pay", "incidents"))
    is_hidden = "return document.getElementById('incident-count').hidden"
    eventually("the tab has no number then", lambda: page.browser.run(is_hidden))
    press(page, "waits-rows", "Complete…")
    press(page, "dialog", "Complete")
    eventually("the instance is completed", lambda: "completed" in page.text("instance-state"))
    eventually("at its end", lambda: marked(page, "paid", "completed"))


def looks(page: Page, view: str = "instance") -> None:
    """Checks common to every page: structure, accessible names, contrast and overflow."""
    browser = page.browser
    wrong = browser.run(STRUCTURE)
    check(not wrong, "headings, landmarks, tables and ids are in order", wrong)
    nodes = browser.devtools("Accessibility.getFullAXTree")["nodes"]
    shown = [node for node in nodes if not node.get("ignored")]
    named = lambda node: node.get("name", {}).get("value")
    mute = [node["role"]["value"] for node in shown if node["role"]["value"] in AXE and not named(node)]
    check(not mute, "every control, table and region has a name", mute)
    for scheme in ("light", "dark"):
        browser.prefer(color_scheme=scheme)
        browser.run("for (const one of document.getAnimations()) one.finish()")
        poor = browser.run(CONTRAST, 30)
        check(not poor, f"every text has contrast enough in the {scheme} theme", poor[:5])
        page.shoot(f"{view}-{scheme}")
    browser.size(360, 740)
    wide = browser.run(OVERFLOW)
    check(not wide, "nothing is wider than 360 px", wide)
    page.shoot(f"{view}-narrow")
    browser.size(1440, 900)
    browser.prefer(color_scheme="light")


def walks_the_diagram(page: Page) -> None:
    page.focus("#instance-diagram [tabindex='0']")
    page.browser.press("\ue014")  # Right.
    at = "return document.activeElement.dataset.id"
    check(page.browser.run(at) == "check", "arrows lead from element to element")
    page.browser.press("ENTER")
    eventually("Enter shows the element's details", lambda: "adjusters" in page.text("details"))
    selected = "return document.querySelector('#tree [aria-selected=true] .name').innerText.trim()"
    check(page.browser.run(selected) == "Check the claim", "and selects it in the tree")
    page.browser.press("ENTER")
    eventually("and again the instance", lambda: page.text("selected-h") == "Insurance claim")


def explains_jobs(page: Page) -> None:
    press(page, "instance-about", "Version 1")
    page.browser.open(f"{REST}/#jobs")
    page.live()
    eventually("without jobs it explains how they are created", lambda: "No jobs are waiting" in page.text("jobs-rows"))


def main() -> None:
    with tour("processes") as page:
        page.browser.open(f"{REST}/")
        page.take(
            deploys, starts, completes_a_task, resolves_an_incident, walks_the_diagram, explains_jobs,
        )


if __name__ == "__main__":
    main()
