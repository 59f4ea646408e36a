"""Tests in headless Chromium that the processes page says only what has happened, and offers only what can work.

TEST_TOUR_REST is the address of a gateway with an embedded broker that has not run this tour.
Screenshots go to TEST_ARTIFACTS.
"""

from checks import check
from counts_tour import BADGES, fail, jobs, opens
from explanations_tour import go, has
from fidelity_tour import deploy, extensions, find, in_a_row, job, start
from instance_tour import texts
from pages import Page, eventually, tour
from processes_tour import REST, post, press, write

# Adds a notice to the tree, as after a restart of the gateway.
WITH_NOTICE = """
const send = window.fetch;
window.fetch = async (url, request) => {
  const response = await send(url, request);
  if (!/nodes$/.test(url) || !response.ok) return response;
  const attemptNotices = ['Attempts that began before 2030-01-31T12:00:00.000Z may be missing.'];
  return Response.json({ ...(await response.json()), attemptNotices });
};
"""


def activate(job_type: str, worker: str, timeout: int = 600_000) -> str:
    poll = {"type": job_type, "worker": worker, "timeout": timeout, "maxJobsToActivate": 1, "requestTimeout": 30_000}
    return post("jobs/activation", poll)["jobs"][0]["jobKey"]


def open_new(page: Page, process: str) -> str:
    instance = start(process)
    go(page, f"#instances/{instance}")
    has(page, "a new instance is shown", "instance-h", instance)
    return instance


def credits_no_worker_with_an_operators_result(page: Page) -> None:
    page.live()
    deploy(page, "by-hand", in_a_row(job("sign")))
    for button, confirmation in [("Complete…", "Complete"), ("Fail…", "Fail the job")]:
        open_new(page, "by-hand")
        activate("sign", "stuck-pod")
        has(page, "a worker has the job", "attempts-rows", "stuck-pod: running")
        press(page, "waits-rows", button)
        press(page, "dialog", confirmation)
        has(page, f"{button} is not its result", "attempts-rows", "stuck-pod: ended by operator, ")


def invents_no_worker(page: Page) -> None:
    deploy(page, "unserved", in_a_row(job("stamp")))
    open_new(page, "unserved")
    press(page, "waits-rows", "Complete…")
    press(page, "dialog", "Complete")
    has(page, "a job is completed by hand", "instance-state", "completed")
    open_new(page, "unserved")
    has(page, "the next one still has no worker", "waits-rows", "No worker is asking", "Start one")


def doubts_a_late_result(page: Page) -> None:
    deploy(page, "overdue", in_a_row(job("print")))
    open_new(page, "overdue")
    activate("print", "slow", 1000)
    post(f"jobs/{activate('print', 'second')}/completion", {})
    has(page, "either worker may have sent it", "attempts-rows", "slow: timed out", "second: completed", "uncertain")


def ends_the_attempts_of_an_ended_instance(page: Page) -> None:
    page.browser.run(WITH_NOTICE)
    instance = open_new(page, "overdue")
    activate("print", "patient")
    post(f"process-instances/{instance}/cancellation", {})
    has(page, "a canceled instance runs no attempt", "attempts-rows", "patient: no result, ")
    notice = page.text("attempts-notices")
    check("before 2030-0" in notice and "T12:00" not in notice, "a notice has its time like the attempts", notice)
    page.browser.open(f"{REST}/")
    page.live()


def counts_a_migrated_instance_where_it_is_listed(page: Page) -> None:
    inner = f"""<subProcess id="check">{in_a_row('<endEvent id="checked"/>')}</subProcess>"""
    deploy(page, "moving", in_a_row(inner, job("ship")))
    instances = [start("moving") for _ in range(4)]
    jobs("ship", 4)
    deploy(page, "moving", in_a_row(inner, job("ship"), '<endEvent id="shipped"/>'), version=2)
    go(page, f"#instances/{instances[0]}")
    press(page, "instance", "Migrate…")
    press(page, "dialog", "Migrate")
    has(page, "one of four instances is migrated", "instance-about", "Version 2")
    for version, number in [(1, 3), (2, 1)]:
        (definition,) = find("process-definitions", processDefinitionId="moving", version=version)
        key = definition["processDefinitionKey"]
        found = opens(page, f"#processes/{key}?element=checked&badge=completed&state=all")
        check(len(found) == number, f"version {version} lists {number}", found)
        eventually("as its badge says", lambda: ["checked", "completed", number] in page.browser.run(BADGES))


def names_a_changed_type(page: Page) -> None:
    deploy(page, "retyped", in_a_row(job("review"), job("archive")))
    suspended = start("retyped")
    instance = open_new(page, "retyped")
    by_people = f'<userTask id="review">{extensions("<zeebe:userTask/>")}</userTask>'
    deploy(page, "retyped", in_a_row(by_people, job("archive")), version=2)
    go(page, f"#instances/{instance}")
    press(page, "instance", "Migrate…")
    has(page, "the dialog names both types", "dialog", "its type has changed from service task to user task")
    check(not texts(page, "#dialog select"), "and offers no unrelated task", page.text("dialog"))
    press(page, "dialog", "Close")

    post(f"process-instances/{suspended}/suspension", {})
    go(page, f"#instances/{suspended}")
    has(page, "another instance is suspended", "instance-state", "suspended")
    check("Migrate…" not in page.text("instance-actions"), "and cannot be migrated")


def shortens_a_stack_trace(page: Page) -> None:
    deploy(page, "traced", in_a_row(job("parse")))
    start("traced")
    fail(jobs("parse", 1)[0], "\n".join(["unparsable", *(f"  at line {number}" for number in range(60))]))
    go(page, "#incidents?q=unparsable")
    has(page, "the incident is listed", "incidents-rows", "unparsable")
    height = page.browser.run("return document.querySelector('#incidents-rows tr').offsetHeight")
    check(height < 150, "with only the start of its message", height)


def starts_with_a_business_id(page: Page) -> None:
    (definition,) = find("process-definitions", processDefinitionId="traced")
    go(page, f"#processes/{definition['processDefinitionKey']}")
    press(page, "process", "Start…")
    has(page, "the dialog opens", "dialog", "Start traced")
    if "Business id" not in page.text("dialog"):
        version = page.browser.run("return fetch('/v2/topology').then((response) => response.json())")["gatewayVersion"]
        check(version.startswith("8.8."), "only a release without business ids has no field for one", version)
        return
    write(page, "#dialog label.line:last-child input", "order-4711")
    press(page, "dialog", "Start")
    has(page, "the instance has the id", "instance-about", "business id order-4711")


def main() -> None:
    with tour("statements") as page:
        page.browser.open(f"{REST}/")
        page.take(
            credits_no_worker_with_an_operators_result, invents_no_worker, doubts_a_late_result,
            ends_the_attempts_of_an_ended_instance, counts_a_migrated_instance_where_it_is_listed, names_a_changed_type,
            shortens_a_stack_trace, starts_with_a_business_id,
        )


if __name__ == "__main__":
    main()
