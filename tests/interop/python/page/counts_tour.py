"""Follows every count of the processes page in headless Chromium, and compares it with the list that it opens.

TEST_TOUR_REST is the address of a gateway with an embedded broker that has not run this tour.
Screenshots go to TEST_ARTIFACTS.
"""

from actions_tour import click_at, has_dialog
from checks import check
from explanations_tour import go, has, listed
from fidelity_tour import REJECT_ONE_RESOLUTION, deploy, extensions, find, in_a_row, job, start
from instance_tour import texts
from pages import Page, eventually, tour
from processes_tour import REST, post, press

# For each row: the link of its name, and the text and link of its cells with a count.
PROCESSES = """return [...document.querySelectorAll('#processes-rows tr[data-key]')].map(({ cells }) =>
  [cells[0].firstChild.hash, ...[cells[3], cells[4]].map((cell) => [cell.innerText, cell.firstChild.hash])])"""
GROUPS = """return [...document.querySelectorAll('#incidents-rows tr[data-key]')].map(({ cells }) =>
  [Number(cells[2].innerText), cells[1].firstChild.hash, cells[4].innerText])"""
BADGES = """return [...document.querySelectorAll('#process-diagram .badge')].map((badge) =>
  [badge.parentNode.dataset.for, badge.dataset.state, Number(badge.textContent.slice(2))])"""
CENTRE = """
const { x, y, width, height } = document.querySelector(arguments[0]).getBoundingClientRect();
return [x + width / 2, y + height / 2];
"""
COLLAPSED = """<BPMNDiagram xmlns="http://www.omg.org/spec/BPMN/20100524/DI"><BPMNPlane bpmnElement="folded">
  <BPMNShape bpmnElement="prepare" isExpanded="false">
    <Bounds xmlns="http://www.omg.org/spec/DD/20100524/DC" x="0" y="0" width="100" height="80"/>
  </BPMNShape></BPMNPlane></BPMNDiagram>"""
# Camunda's SQL finds an instance by an element's own incident, and never by one inside it.
AS_SQL_DATABASE = """
const send = window.fetch;
window.fetch = (url, request) => send(url, !/hasElementInstanceIncident":true/.test(request.body) ? request
  : { ...request, body: request.body.replace('"prepare"', '"none"') });
"""
REFUSE_ONE_CANCELLATION = REJECT_ONE_RESOLUTION.replace("resolution", "cancellation")
IS_LOADED = "return document.querySelector('#instances-rows tr') !== null && link.innerText === 'live'"


def jobs(job_type: str, number: int) -> list[str]:
    found = lambda: [one["jobKey"] for one in find("jobs", type=job_type, state="CREATED")]
    eventually(f"{number} jobs of {job_type} wait", lambda: len(found()) == number)
    return sorted(found())


def fail(job_key: str, message: str) -> None:
    post(f"jobs/{job_key}/failure", {"retries": 0, "errorMessage": message})


def opens(page: Page, fragment: str) -> list[str]:
    """The instances that a link lists."""
    page.browser.run("document.getElementById('instances-rows').replaceChildren()")
    go(page, fragment)
    eventually(f"{fragment} is loaded", lambda: page.browser.run(IS_LOADED))
    return listed(page)


def has_a_project(page: Page) -> None:
    """Two versions of an order call a process whose instances have two jobs each."""
    page.live()
    loop = extensions('<zeebe:loopCharacteristics inputCollection="=[1, 2]"/>')
    twice = f"<multiInstanceLoopCharacteristics>{loop}</multiInstanceLoopCharacteristics></serviceTask>"
    deploy(page, "tally-pack", in_a_row(job("box").replace("</serviceTask>", twice), '<endEvent id="packed"/>'))
    call = f"""<callActivity id="pack">{extensions('<zeebe:calledElement processId="tally-pack"/>')}</callActivity>"""
    for version, number in [(1, 7), (2, 2)]:
        deploy(page, "tally-order", in_a_row(job("bill"), call, f'<endEvent id="done-{version}"/>'), version=version)
        for _ in range(number):
            start("tally-order")
    bills = jobs("bill", 9)
    by_age = sorted(bills, key=lambda key: find("jobs", jobKey=key)[0]["processDefinitionKey"])
    for key in by_age[:3]:
        post(f"jobs/{key}/completion", {})
    for key in by_age[5:8]:
        fail(key, f"tally: no card {key}")
    fail(by_age[4], "tally: closed")
    boxes = jobs("box", 6)
    instance_of = {key: find("jobs", jobKey=key)[0]["processInstanceKey"] for key in boxes}
    boxes.sort(key=instance_of.get)
    for key in boxes[:2]:
        post(f"jobs/{key}/completion", {})
    for key in boxes[2:5]:
        fail(key, "tally: torn")
    eventually("an order ends", lambda: find("process-instances", processDefinitionId="tally-order", state="COMPLETED"))
    eventually("seven incidents are open", lambda: len(find("incidents", errorMessage="tally")) == 7)


def follows_the_processes(page: Page) -> None:
    go(page, "#processes?q=tally")
    counts = lambda: [[running[0], troubled[0]] for _, running, troubled in page.browser.run(PROCESSES)]
    # Two of the orders have their incident in a called instance.
    eventually("running instances and those with an incident are counted", lambda: counts() == [["8", "6"], ["2", "2"]])
    for name, running, troubled in page.browser.run(PROCESSES):
        for number, fragment in [(running[0], name), running, troubled]:
            check(len(opens(page, fragment)) == int(number), f"it lists {number} instances", listed(page))


def follows_the_badges(page: Page) -> None:
    followed = []
    versions = lambda name: find("process-definitions", processDefinitionId=f"tally-{name}")
    for definition in versions("order") + versions("pack"):
        opens(page, f"#processes/{definition['processDefinitionKey']}?before=2020-01-01T00:00:00Z")
        for element, state, number in eventually("the diagram has counts", lambda: page.browser.run(BADGES)):
            page.browser.run("document.getElementById('instances-rows').replaceChildren(); scrollTo(0, 0)")
            click_at(page, *page.browser.run(CENTRE, f"#process-diagram [data-for='{element}'] .{state}"))
            eventually(f"the badge for {state} at {element} is clicked", lambda: page.browser.run(IS_LOADED))
            check(len(listed(page)) == number, f"it lists {number} instances", listed(page))
            followed.append(state)
    expected = ["active"] * 3 + ["completed"] * 2 + ["incidents"] * 4
    check(sorted(followed) == expected, "there were badges of each kind", followed)
    opens(page, f"#processes/{definition['processDefinitionKey']}")
    click_at(page, *page.browser.run(CENTRE, "#process-diagram [data-id=packed]"))
    is_ended = lambda: texts(page, "#instances-rows [data-label=State]") == ["completed"]
    eventually("an end event itself lists the instance that it counts", is_ended)


def counts_an_instance_once(page: Page) -> None:
    """One of three instances has two incidents in a collapsed sub-process."""
    branches = in_a_row('<parallelGateway id="fork"/>', job("weigh")) + job("label")
    branches += '<sequenceFlow id="to-label" sourceRef="fork" targetRef="label"/>'
    deploy(page, "folded", in_a_row(f'<subProcess id="prepare">{branches}</subProcess>'), drawing=COLLAPSED)
    troubled, *_ = [start("folded") for _ in range(3)]
    for job_type in ("weigh", "label"):
        jobs(job_type, 3)
        fail(find("jobs", type=job_type, processInstanceKey=troubled)[0]["jobKey"], "jammed")
    eventually("both are open", lambda: len(find("incidents", processInstanceKey=troubled)) == 2)
    (definition,) = find("process-definitions", processDefinitionId="folded")
    fragment = f"#processes/{definition['processDefinitionKey']}"
    opens(page, fragment)
    badges = eventually("the diagram has counts", lambda: page.browser.run(BADGES))
    check(badges == [["prepare", "incidents", 1], ["prepare", "active", 2]], "each instance counts once", badges)
    page.browser.run(AS_SQL_DATABASE)
    found = opens(page, f"{fragment}?element=prepare&badge=incidents&state=all")
    check(found == [troubled], "the list finds an incident that is only at an inner element", found)
    page.browser.open(f"{REST}/")


def follows_the_incidents(page: Page) -> None:
    go(page, "#incidents?q=tally")
    eventually("there are three groups", lambda: page.focused() == "incidents-h" and page.rows("incidents-rows") == 3)
    found = []
    for incidents, fragment, instances in page.browser.run(GROUPS):
        keys = opens(page, fragment)
        check(all(key in instances for key in keys), "a group lists its instances", keys)
        check(len(keys) == 1 or f"all {len(keys)} instances" in instances, "and has their number", instances)
        found.append((incidents, len(keys), len(set(texts(page, "#instances-rows [data-label=Version]")))))
    check(sorted(found) == [(1, 1, 1), (3, 2, 1), (3, 3, 2)], "also if they are of two versions", found)


def stays_in_place(page: Page) -> None:
    page.browser.size(1440, 400)
    opens(page, "#instances?process=tally-order")
    page.browser.run("scrollTo(0, 200)")
    click_at(page, *page.browser.run(CENTRE, "#find"))
    page.browser.write("tally")
    check(page.browser.run("return scrollY") == 200, "typing in the search box does not scroll the list")
    page.browser.size(1440, 900)


def cancels_only_callers(page: Page) -> None:
    opens(page, "#instances?process=tally-pack")
    press(page, "instance-list", "Select all matches")
    has(page, "called instances are selected", "selection-count", "2 instances")
    press(page, "instance-list", "Cancel…")
    has(page, "the dialog names who can be canceled", "dialog", "2 called instances cannot be", "only their callers")
    check("Cancel" not in page.text("dialog"), "and offers nothing", page.text("dialog"))
    press(page, "dialog", "Close")
    opens(page, "#instances?process=tally-order&state=all")
    page.browser.run(REFUSE_ONE_CANCELLATION)
    for action, outcome in [("Cancel 10 instances", "1 failed"), ("Cancel ", "Canceled ")]:
        press(page, "instance-list", "Select all matches")
        has(page, "instances that have ended are not selected", "notice", "that ended")
        press(page, "instance-list", "Cancel…")
        eventually("a dialog opens", lambda: has_dialog(page))
        has(page, "the others are offered", "dialog-do", action)
        press(page, "dialog", page.text("dialog-do"))
        has(page, "and canceled", "notice", outcome)
    check("failed" not in page.text("notice"), "a success replaces an earlier failure", page.text("notice"))


def main() -> None:
    with tour("counts") as page:
        page.browser.open(f"{REST}/")
        page.take(
            has_a_project, follows_the_processes, follows_the_badges, counts_an_instance_once, follows_the_incidents,
            stays_in_place, cancels_only_callers,
        )


if __name__ == "__main__":
    main()
