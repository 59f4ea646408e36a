"""Tests forms, tasks that run as jobs, and diagrams in headless Chromium, mostly by keyboard.

TEST_TOUR_REST is the address of a gateway with an embedded broker and no open tasks. Screenshots
go to TEST_ARTIFACTS.
"""

import base64
import json
import urllib.request
from pathlib import Path
from typing import Any

from checks import check
from page_checks import CONTRAST, OVERFLOW
from pages import HOSTILE, Page, eventually, tour
from processes_tour import MODELS, REST, post

LEFT, RIGHT, ESCAPE = "\ue012", "\ue014", "\ue00c"
# A PNG image of one pixel.
PIXEL = "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg=="

DEPLOY = """
const body = new FormData();
for (const [name, text] of arguments[0]) body.append('resources', new File([text], name));
return fetch('v2/deployments', { method: 'POST', body }).then((response) => response.json());
"""
BUTTON = """
const found = [...document.querySelectorAll(`${arguments[0]} :is(button, a)`)]
  .find((one) => (one.ariaLabel ?? one.textContent) === arguments[1] && !one.ariaDisabled && one.checkVisibility());
found?.focus();
return found === document.activeElement;
"""
SHOW_FORM = """
return import('/page/forms/form.js').then(({ formFields }) => {
  window.form = formFields({ components: arguments[0] }, arguments[1]);
  document.getElementById('task-fields').replaceChildren(window.form.element);
  document.getElementById('task-form').hidden = false;
});
"""
# Responds to evaluations as a gateway in front of brokers older than 8.9 does.
WITHOUT_FEEL = """
const real = window.fetch;
window.fetch = (url, ...rest) => (String(url).endsWith('expression/evaluation')
  ? Promise.resolve(Response.json({ detail: 'It requires 8.9.' }, { status: 501 })) : real(url, ...rest));
"""
FAIL_ONCE = """
const real = window.fetch;
window.fetch = () => {
  window.fetch = real;
  return Promise.resolve(Response.json({}, { status: 503 }));
};
"""


def variable(name: str) -> Any:
    """The value of the latest variable with this name, or None."""
    items = post("variables/search", {"filter": {"name": name}})["items"]
    return json.loads(items[-1]["value"]) if items else None


def press(page: Page, where: str, word: str) -> None:
    eventually(f"there is '{word}'", lambda: page.browser.run(BUTTON, where, word))
    page.browser.press("ENTER")


def exists(page: Page, selector: str) -> bool:
    return page.browser.run("return Boolean(document.querySelector(arguments[0]))", selector)


def write(page: Page, component: str, text: str) -> None:
    selector = f"[data-component='{component}'] input"
    eventually(f"there is the field {component}", lambda: exists(page, selector))
    page.browser.run("const input = document.querySelector(arguments[0]); input.focus(); input.select()", selector)
    page.browser.write(text)


def shows(page: Page, what: str, id: str, text: str) -> None:
    eventually(what, lambda: text in page.text(id))


def looks(page: Page, name: str) -> None:
    for scheme in ("dark", "light"):
        page.browser.prefer(color_scheme=scheme)
        poor = page.browser.run(CONTRAST, 15)
        check(not poor, f"{name}: every text has contrast enough in the {scheme} theme", poor[:5])
        page.shoot(f"{name}-{scheme}")
    page.browser.size(390, 740)
    wide = page.browser.run(OVERFLOW)
    check(not wide, f"{name}: nothing is wider than 390 px", wide)
    page.shoot(f"{name}-narrow")
    page.browser.size(1440, 900)


def starts_with_a_form(page: Page) -> None:
    files = [[name, (MODELS / name).read_text()] for name in ("review.bpmn", "filing.form")]
    deployed = page.browser.run(DEPLOY, files)
    check("deployments" in deployed, "the model is deployed", deployed)
    find = lambda: post("process-definitions/search", {"filter": {"processDefinitionId": "review"}})["items"]
    page.browser.open(f"{REST}/#processes/{eventually('and listed', find)[0]['processDefinitionKey']}")
    eventually("its diagram is drawn", lambda: exists(page, "#process-diagram [data-id]"))
    press(page, "#process", "Start…")
    write(page, "readers", "ada")
    page.browser.press("ENTER", "B", "ENTER")
    press(page, "#dialog", "Start")
    shows(page, "an embedded start form is validated", "dialog-wrong", "Title: Field is required.")
    page.browser.write(HOSTILE)
    check(page.text("dialog-wrong") == "", "its message goes when the field is filled")
    press(page, "#dialog", "Start")
    eventually("the invalid field got the focus", lambda: variable("title") == HOSTILE)
    check(variable("readers") == ["Ada", "Bo"], "tags are chosen by keyboard")
    eventually("the page opens the new instance", lambda: "#instances/" in page.browser.run("return location.hash"))


def completes_jobs(page: Page) -> None:
    page.browser.open(f"{REST}/#tasks")
    eventually("tasks that run as jobs are listed", lambda: page.rows("tasks-rows") == 2)
    check("editors" in page.text("tasks-rows"), "with their candidates")
    for which, reader, score in (("mine", "Ada", "450"), ("free", "Bo", "7")):
        page.browser.open(f"{REST}/#tasks?show={which}")
        page.live()
        is_listed = lambda: page.rows("tasks-rows") == 1 and ("demo" in page.text("tasks-rows")) == (which == "mine")
        eventually(f"one of them is {which}", is_listed)
        press(page, "#tasks-rows", "Read it")
        shows(page, "its embedded form sees its own scope", "task-fields", f"{reader} reads")
        check(exists(page, "#task-fields .prose strong"), "Markdown is formatted")
        write(page, "score", "5000")
        press(page, "#task", "Complete")
        shows(page, "a value over the maximum is not submitted", "task-wrong", "maximum value of 900")
        write(page, "score", score)
        press(page, "#task", "Complete")
        eventually("a valid form completes the job", lambda: page.browser.run("return location.hash") == "#tasks")
    eventually("computed values are submitted", lambda: variable("marks") == ["Ada:900", "Bo:14"])


def runs_no_script(page: Page) -> None:
    press(page, "#tasks-rows", "File it")
    shows(page, "a job's linked form is shown", "task-fields", "Total: 5")
    root = "const root = document.querySelector('.html > div')?.shadowRoot;"
    style = root + """const p = root?.querySelector('p'), style = p && getComputedStyle(p);
        return style && [style.color, style.fontWeight, p.textContent]"""
    found = eventually("HTML is rendered", lambda: page.browser.run(style))
    check(found == ["rgb(170, 0, 0)", "700", HOSTILE], "with its styles, and inserted values as text", found)
    active = "script, iframe, svg, img, [onclick], [onerror], [href]"
    count = root + """return [root, document.querySelector('.form')]
        .map((one) => one.querySelectorAll(arguments[0]).length)"""
    check(page.browser.run(count, active) == [0, 0], "scripts, handlers, frames and script links are dropped")
    check(page.browser.run("return window.pwned === undefined && {}.pwned === undefined"), "and nothing has run")
    looks(page, "form")


def edits_a_list(page: Page) -> None:
    table = "return document.querySelector('[data-component=scores] tbody').innerText.trim()"
    press(page, "[data-component=scores]", "Next")
    check(page.browser.run(table) == "Bo:14", "a table has pages")
    press(page, "[data-component=scores]", "Mark")
    check(page.browser.run(table) == "Ada:900", "and is sorted by a column")
    page.browser.press("ENTER")
    check(page.browser.run(table) == "Bo:14", "in both directions")
    write(page, "cost_0", "8")
    shows(page, "a computed field follows the input", "task-fields", "Total: 8")
    press(page, "#task-fields", "Start over")
    shows(page, "a reset button restores the form", "task-fields", "Total: 5")
    press(page, "#task-fields", "Add new")
    write(page, "cost_1", "30")
    shows(page, "a list gets another item", "task-fields", "Total: 35")
    press(page, "#task-fields", "Remove item 1")
    shows(page, "and loses one", "task-fields", "Total: 30")
    choose = """const files = new DataTransfer(), input = document.querySelector('[data-component=scan] input');
        const bytes = Uint8Array.from(atob(arguments[0]), (one) => one.charCodeAt(0));
        files.items.add(new File([bytes], 'scan.png', { type: 'image/png' }));
        input.files = files.files;
        input.dispatchEvent(new Event('change'));"""
    page.browser.run(choose, PIXEL)
    press(page, "#task", "Complete")
    (scan,) = eventually("a chosen file becomes a document reference", lambda: variable("scan"))
    check([variable("lines"), variable("total")] == [[{"cost": 30}], 30], "the list and its sum are submitted")
    address = f"{REST}/v2/documents/{scan['documentId']}?contentHash={scan.get('contentHash', '')}"
    with urllib.request.urlopen(address, timeout=30) as response:
        check(response.read() == base64.b64decode(PIXEL), "whose content is stored")


def drills_down(page: Page) -> None:
    eventually("the page returns to the tasks", lambda: page.focused() == "tasks-h")
    press(page, "#notice", "See its instance")
    badge = "#instance-diagram [data-for='{}'] .incidents"
    eventually("a collapsed sub-process shows the incident inside it", lambda: exists(page, badge.format("closing")))
    page.live()
    counted = page.browser.run("return document.querySelector(arguments[0]).textContent", badge.format("closing"))
    check(counted == "! 1", "and counts it once", counted)
    looks(page, "diagram")
    at = "return document.activeElement.dataset.id ?? `open ${document.activeElement.dataset.opens}`"
    page.focus("#instance-diagram [tabindex='0']")
    page.browser.press(LEFT, LEFT)
    check(page.browser.run(at) == "open closing", "the arrow keys reach its button")
    page.browser.press("ENTER")
    check(exists(page, badge.format("inner")), "which opens it")
    check(not exists(page, "#instance-diagram [data-id=file]"), "in place of the process")
    page.browser.press(LEFT, "ENTER")
    check(exists(page, badge.format("book")), "a sub-process without a diagram is laid out")
    check(exists(page, "#instance-diagram [data-id=book] image"), "a connector has its icon")
    trail = "return document.querySelector('#instance-diagram .trail').textContent"
    check(page.browser.run(trail) == "Review›Closing›Accounting", "the way back is shown", page.browser.run(trail))
    page.browser.press(ESCAPE)
    check(page.browser.run(at) == "open inner", "Escape leaves one level")
    press(page, "#instance-diagram", "Review")
    check(page.browser.run(at) == "open closing", "and a button leads to the top")
    check(page.browser.run("return window.pwned === undefined"), "no script in the model has run")


def keeps_flows_apart(page: Page) -> None:
    page.browser.run((Path(__file__).parents[2] / "page-reference" / "layout.js").read_text())
    faults = page.browser.run("return import('/page/model/layout.js').then(({ layout }) => layoutFaults(layout, 200))")
    check(faults == [], "in an automatic layout, no flow shares a line or crosses a shape", faults[:5])


def zooms_and_pans(page: Page) -> None:
    def box() -> list[int]:
        """The left, top and width of a task."""
        script = """const shape = document.querySelector('#instance-diagram [data-id=file] .shape');
            const box = shape.getBoundingClientRect();
            return [box.left, box.top, box.width].map(Math.round)"""
        return page.browser.run(script)

    def mouse(kind: str, right: int, **more: int) -> None:
        x, y = fitted[0] + 10 + right, fitted[1] + 10
        page.browser.devtools("Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left", clickCount=1, **more)

    scroll = "document.getElementById('instance-diagram').scrollIntoView({ behavior: 'instant', block: 'center' })"
    page.browser.run(scroll)
    fitted = box()
    check(fitted[2] < 90, "a wide diagram is scaled to fit", fitted)
    page.browser.press("+", "+")
    zoomed = box()
    check(zoomed[2] > 1.5 * fitted[2], "+ zooms in")
    page.browser.press("SHIFT", RIGHT)
    check(box()[0] < zoomed[0], "Shift with an arrow key pans")
    page.browser.press("0")
    check(box() == fitted, "0 fits again")
    for kind, moved, buttons in (("mousePressed", 0, 1), ("mouseMoved", 50, 1), ("mouseReleased", 50, 0)):
        mouse(kind, moved, buttons=buttons)
    eventually("dragging pans", lambda: box()[0] == fitted[0] + 50)
    check(not exists(page, "#instance-diagram [aria-pressed=true]"), "and selects nothing")
    mouse("mouseWheel", 50, deltaX=0, deltaY=-100, modifiers=2)
    eventually("the wheel with Ctrl zooms", lambda: box()[2] > fitted[2])
    for kind in ("mousePressed", "mouseReleased"):
        mouse(kind, 60)
    eventually("a click selects", lambda: exists(page, "#instance-diagram [data-id=file][aria-pressed=true]"))


def previews_and_degrades(page: Page) -> None:
    """Shows forms of its own in the view of a completed task, which no longer refreshes."""
    (job, *_) = post("jobs/search", {"filter": {"elementId": "file"}})["items"]
    page.browser.open(f"{REST}/#tasks/job-{job['jobKey']}")
    shows(page, "a completed job is a completed task", "task-state", "completed")
    page.browser.run(SHOW_FORM, [{"type": "documentPreview", "dataSource": "=scan"}], {"scan": variable("scan")})
    width = "return document.querySelector('.document img')?.naturalWidth"
    eventually("a document is previewed", lambda: page.browser.run(width))
    page.quiet("before the invalid expressions")
    page.browser.run(FAIL_ONCE)
    page.browser.run(SHOW_FORM, [{"type": "checkbox", "key": "done", "readonly": "=1 > 2"}], {})
    shows(page, "a failed evaluation is reported", "task-fields", "could not be evaluated")
    read = "return window.form.read().catch((error) => error.message)"
    check("now been loaded" in page.browser.run(read), "a form that the user has not seen is not submitted")
    check(page.browser.run(read) == '{"done":false}', "until the next attempt")
    name = {"type": "textfield", "key": "name", "label": "For {{who}}"}
    page.browser.run(SHOW_FORM, [{**name, "conditional": {"hide": "=1 +"}}], {"who": "Ada"})
    shows(page, "an invalid expression is reported", "task-fields", "“1 +” is invalid")
    check("For Ada" in page.text("task-fields"), "and hides nothing")
    page.browser.console()  # 400 is an error to the console.
    page.browser.run(WITHOUT_FEEL)
    page.browser.run(SHOW_FORM, [name], {"who": "Bo"})
    shows(page, "without FEEL, texts are shown as they are", "task-fields", "For {{who}}")
    page.browser.run(SHOW_FORM, [{**name, "conditional": {"hide": "=done"}}], {"name": "Bo", "other": 1})
    shows(page, "and a form with conditions is edited as JSON", "task-fields", "It requires 8.9.")
    check(json.loads(page.browser.run("return window.form.read()")) == {"name": "Bo"}, "which has its values")


def pages_through_both_kinds(page: Page) -> None:
    page.browser.run(DEPLOY, [[name, (MODELS / name).read_text()] for name in ("claim.bpmn", "claim-check.form")])
    for _ in range(15):
        post("process-instances", {"processDefinitionId": "claim"})
        post("process-instances", {"processDefinitionId": "review", "variables": {"readers": ["Cy"]}})
    page.browser.open(f"{REST}/#tasks")
    links = "return [...document.querySelectorAll('#tasks-rows th a')].map((one) => one.hash)"
    shows(page, "both kinds of task are counted", "tasks-pager", "1 to 25 of 30")
    first = page.browser.run(links)
    press(page, "#tasks-pager", "Next")
    shows(page, "the next page follows", "tasks-pager", "26 to 30 of 30")
    check(len({*first, *page.browser.run(links)}) == 30, "and no task is listed twice")
    page.browser.open(f"{REST}/#tasks?show=completed")
    eventually("completed tasks are listed", lambda: page.rows("tasks-rows") == 3)
    page.browser.open(f"{REST}/#tasks?before=2020-01-01T00:00:00Z")
    shows(page, "both kinds are filtered by time", "tasks-rows", "No matching tasks.")


def main() -> None:
    with tour("forms") as page:
        page.browser.open(f"{REST}/")
        page.take(
            starts_with_a_form, completes_jobs, runs_no_script, edits_a_list, drills_down, keeps_flows_apart,
            zooms_and_pans, previews_and_degrades, pages_through_both_kinds,
        )


if __name__ == "__main__":
    main()
