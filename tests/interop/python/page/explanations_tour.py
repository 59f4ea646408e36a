"""Tests finding instances, and the explanations on the processes page, in headless Chromium.

TEST_TOUR_REST is the address of a gateway with an embedded broker that has not run this tour.
Screenshots go to TEST_ARTIFACTS.
"""

import json

from checks import check
from pages import HOSTILE, Page, eventually, tour
from processes_tour import DROP, MODELS, REST, looks, post, press, select, write

# The buttons of the current view that are outside the window's width, or outside a part that scrolls.
OUT_OF_VIEW = """
return [...document.querySelectorAll('main button')].filter((one) => one.checkVisibility())
  .filter((one) => [document.documentElement, one.closest('#pane, .scroll')]
    .some((part) => part && one.getBoundingClientRect().right > part.getBoundingClientRect().right + 0.5))
  .map((one) => one.textContent);
"""

# Delays resolutions until `window.proceed()`. Then it refuses two, as a quota and as backpressure do.
HOLD_RESOLUTIONS = """
const send = window.fetch;
const released = new Promise((resolve) => (window.proceed = resolve));
const refusals = [429, 503].map((status) => Response.json({ title: 'RESOURCE_EXHAUSTED' }, { status }));
window.fetch = async (url, request) => {
  if (!/resolution$/.test(url)) return send(url, request);
  await released;
  return refusals.pop() ?? send(url, request);
};
"""

# Shows all incidents in the tenant `north`.
IN_TENANT = """
const send = window.fetch;
window.fetch = async (url, request) => {
  const response = await send(url, request);
  if (!/v2.incidents.search$/.test(url)) return response;
  return new Response((await response.text()).replaceAll('<default>', 'north'), response);
};
"""

# Reads a search that always has another page, and returns the error.
ENDLESS_SEARCH = """
const send = window.fetch;
const full = { items: Array(1000).fill({}), page: { endCursor: 'next' } };
window.fetch = async (url, request) => (/endless/.test(url) ? Response.json(full) : send(url, request));
return import('/page/client/api.js').then((api) => api.searchAll('endless', {}, 'key')).catch((error) => error.message);
"""

# Reads 100 of the newest incidents, so that the test needs no 1,001.
FEWER_INCIDENTS = """
const send = window.fetch;
window.fetch = (url, request) => {
  const isNewest = /v2.incidents.search$/.test(url) && request.body.includes('creationTime');
  return send(url, isNewest ? { ...request, body: request.body.replace('"limit":1000', '"limit":100') } : request);
};
window.restore = () => (window.fetch = send);
"""

STOP_CLOCK = """
const body = JSON.stringify({ timestamp: Date.now() });
return fetch('v2/clock', { method: 'PUT', headers: { 'content-type': 'application/json' }, body }).then(() => null);
"""

VISIBLE_BUTTONS = """
return [...document.querySelectorAll('main button')]
  .filter((one) => one.checkVisibility({ visibilityProperty: true })).map((one) => one.textContent);
"""


def start_loan(variables: dict, **fields: object) -> str:
    request = {"processDefinitionId": "loan", "variables": {"amount": 200, **variables}, **fields}
    return str(post("process-instances", request)["processInstanceKey"])


def job_of(instance: str) -> str:
    return post("jobs/search", {"filter": {"processInstanceKey": instance}})["items"][0]["jobKey"]


def go(page: Page, fragment: str) -> None:
    page.browser.run("location.hash = arguments[0]", fragment)


def has(page: Page, what: str, where: str, *texts: str) -> None:
    eventually(what, lambda: all(text in page.text(where) for text in texts))


def find(page: Page, text: str) -> None:
    page.browser.run("document.activeElement.blur()")
    page.browser.press("/")
    page.browser.write(text)
    page.browser.press("ENTER")


def listed(page: Page) -> list[str]:
    rows = "document.querySelectorAll('#instances-rows tr[data-key]')"
    return page.browser.run(f"return [...{rows}].map((row) => row.dataset.key)")


def choose(page: Page, id: str, value: str) -> None:
    script = """
    const control = document.getElementById(arguments[0]);
    control.value = arguments[1];
    control.dispatchEvent(new Event('change', { bubbles: true }));
    return control.value === arguments[1];
    """
    eventually(f"{id} offers {value}", lambda: page.browser.run(script, id, value))


def deploys(page: Page) -> None:
    page.live()
    page.browser.run(DROP, [[name, (MODELS / name).read_text()] for name in ("loan.bpmn", "risk.dmn")])
    has(page, "the loan process is deployed", "processes-rows", "Loan Request")


def finds(page: Page) -> None:
    first = start_loan({"loanId": "f-1", "customer": "Ada L."}, businessId="Loan-Ab7")
    second = start_loan({"loanId": "f-2", "amount": 201}, tags=["branch:7"])
    for text, expected in [
        ("lOAN-aB7", [first]),
        ("amount=201", [second]),
        ("branch:7", [second]),
        ("customer = Ada L.", [first]),
        ("n requEST", [second, first]),
    ]:
        find(page, text)
        eventually(
            f"'{text}' is found", lambda: text in page.text("instances-h") and sorted(listed(page)) == sorted(expected)
        )
    has(page, "with a link to the process", "found-processes", "Loan Request")
    looks(page, "found")
    find(page, HOSTILE)
    has(page, "other text finds nothing", "instances", f"Results for “{HOSTILE}”", "No matching instances")
    find(page, job_of(second))
    has(page, "the key of a job leads to its instance", "instance-h", second)

    go(page, "#instances")
    choose(page, "instances-process", "loan")
    choose(page, "instances-version", "1")
    choose(page, "instances-after", "2020-01-01T00:00")
    eventually("the list is filtered", lambda: sorted(listed(page)) == sorted([first, second]))
    choose(page, "instances-before", "2020-01-02T00:00")
    eventually("also by time", lambda: listed(page) == [])
    page.browser.run("location.reload()")
    values = "return [...document.querySelectorAll('#instances-form [name]')].map((one) => one.value)"
    wanted = ["running", "loan", "1", "2020-01-01T00:00", "2020-01-02T00:00"]
    eventually("the URL keeps the filter", lambda: page.browser.run(values) == wanted)


def acts_on_a_selection(page: Page) -> None:
    go(page, "#instances?process=loan")
    eventually("two instances run", lambda: len(listed(page)) == 2)
    for instance in listed(page):
        post(f"jobs/{job_of(instance)}/failure", {"retries": 0})
    choose(page, "instances-state", "incident")
    eventually("both have an incident", lambda: page.text("instances-rows").count("incident") == 2)
    page.focus("#select-all")
    page.browser.press("SPACE")
    press(page, "instance-list", "Retry")
    has(page, "they are retried together", "notice", "Retried 2 instances.")
    eventually("which resolves the incidents", lambda: listed(page) == [])
    choose(page, "instances-state", "running")
    eventually("both run again", lambda: len(listed(page)) == 2)
    kept, canceled = listed(page)
    page.focus(f"#instances-rows [data-key='{canceled}'] input")
    page.browser.press("SPACE")
    press(page, "instance-list", "Cancel…")
    press(page, "dialog", "Cancel 1 instance")
    eventually("only the selected one is canceled", lambda: listed(page) == [kept])


def acts_on_all_matches(page: Page) -> None:
    other = start_loan({"loanId": "other"})
    # More than a page of the list.
    jobs = [job_of(start_loan({"loanId": f"m-{number}"}, tags=["many"])) for number in range(27)]

    def fail() -> None:
        for job in jobs:
            post(f"jobs/{job}/failure", {"retries": 0, "errorMessage": f"no offer for {job}"})

    fail()
    post(f"jobs/{job_of(other)}/failure", {"retries": 0})
    page.browser.run(IN_TENANT)
    go(page, "#incidents?q=no offer")
    has(page, "messages that differ in ids are a group", "incidents-rows", "and 26 with other ids", "(tenant north)")
    press(page, "incidents", "Resolve all matches…")
    has(page, "the question names the tenant", "dialog", "27 of tenant north")
    page.browser.run(HOLD_RESOLUTIONS)
    press(page, "dialog", "Resolve 27 incidents")
    has(page, "progress is shown", "notice", "0 of 27 are done")
    press(page, "incidents", "Resolve all matches…")
    press(page, "dialog", "Resolve 27 incidents")
    has(page, "a second action is refused meanwhile", "dialog", "still running")
    press(page, "dialog", "Close")
    page.browser.run("window.proceed()")
    has(page, "refused ones are repeated", "notice", "Resolved 27 incidents.")
    fail()
    go(page, "#instances?q=many")
    has(page, "tags are listed", "instances-rows", "many")
    for button, verb, done in [("Retry", "Retry", "Retried"), ("Cancel…", "Cancel", "Canceled")]:
        press(page, "instance-list", "Select all matches")
        has(page, "all matches are selected", "selection-count", "27 instances")
        press(page, "instance-list", button)
        press(page, "dialog", f"{verb} 27 instances")
        has(page, "and an action applies to them", "notice", f"{done} 27 instances.")
    post(f"process-instances/{other}/cancellation", {})


def selects_beyond_a_partial_list(page: Page) -> None:
    instances = [start_loan({"loanId": f"p-{number}", "office": {"city": "Oslo"}}) for number in range(101)]
    for instance in instances:
        post(f"jobs/{job_of(instance)}/failure", {"retries": 0, "errorMessage": "flooded"})
    instances.append(start_loan({"loanId": "dry", "office": {"former": {"city": "Oslo"}}}))
    post(f"jobs/{job_of(instances[-1])}/failure", {"retries": 0, "errorMessage": "closed"})
    page.browser.run(FEWER_INCIDENTS)
    for text, total in [("flooded", "of 99+"), ("office.city=Oslo", "of 101")]:
        find(page, text)
        has(page, "the list has the number of matches, or marks it as a lower bound", "instances-pager", total)
        check(("More instances may match" in page.text("instance-list")) == ("+" in total), "and names its limit")
        press(page, "instance-list", "Select all matches")
        has(page, "all matches can be selected", "selection-count", "101 instances")
        page.browser.run("restore()")
    find(page, "flooded")
    eventually("the matches are listed", lambda: len(listed(page)) == 25)
    repaired = listed(page)[0]
    page.focus("#instances-rows input")
    page.browser.press("SPACE")
    press(page, "instance-list", "Retry")
    has(page, "one of them is repaired", "notice", "Retried 1 instance.")
    press(page, "instance-list", "Select all matches")
    has(page, "and no longer counts as a match", "selection-count", "100 instances")
    eventually("the list agrees with the selection", lambda: repaired not in listed(page))
    check("over 200,000 results" in page.browser.run(ENDLESS_SEARCH), "too many matches are refused")
    for instance in instances:
        post(f"process-instances/{instance}/cancellation", {})


def explains_a_backoff_and_a_stopped_clock(page: Page) -> None:
    instance = start_loan({"loanId": "late"})
    post(f"jobs/{job_of(instance)}/failure", {"retries": 2, "retryBackOff": 600_000, "errorMessage": HOSTILE})
    page.browser.run(STOP_CLOCK)
    go(page, f"#instances/{instance}")
    has(page, "a backoff is explained", "waits-rows", "backoff", "2 retries left", HOSTILE, "Next attempt not before")
    has(page, "and so is a stopped clock", "stopped-clock", "beegate clock reset")
    check("(in " not in page.text("waits-rows"), "with which nothing counts down")
    looks(page, "backoff")
    post("clock/reset", {})
    eventually("until it runs again", lambda: page.text("stopped-clock") == "")
    post(f"process-instances/{instance}/cancellation", {})


def starts_by_events(page: Page) -> None:
    go(page, "#processes?q=AUDIT")
    eventually("processes are filtered in any case", lambda: page.rows("processes-rows") == 1)
    press(page, "processes-rows", "Start…")
    press(page, "dialog", "Continue")
    press(page, "dialog", "Publish")
    has(page, "a message starts an instance", "waits-rows", "Inspect the books")
    press(page, "instance-about", "Version 1")
    eventually("which is listed", lambda: len(listed(page)) == 1)
    press(page, "process", "Start…")
    eventually("there is a choice", lambda: "Signal “year-ended”" in page.text("dialog"))
    page.browser.run("document.querySelector('#dialog select').selectedIndex = 1")
    press(page, "dialog", "Continue")
    press(page, "dialog", "Broadcast")
    eventually("a signal starts another", lambda: len(listed(page)) == 2)


def evaluate(page: Page, expression: str) -> None:
    write(page, "#expression-text", expression)
    page.browser.press("ENTER")


def explains(page: Page) -> None:
    instance = start_loan({"loanId": "e-1"})
    post(f"jobs/{job_of(instance)}/completion", {})
    post("messages/publication", {"name": "offer-accepted", "correlationKey": HOSTILE, "timeToLive": 3600000})
    go(page, f"#instances/{instance}")
    waits = [
        "'offer-accepted' with the key 'e-1'",
        "'Two hours', due",
        "the signal 'rates-changed'",
        "the message 'withdrawn'",
    ]
    has(page, "every event of the gateway and the event sub-process is listed", "waits-rows", *waits)
    conditions = [
        "amuont = 1000",
        "Did you mean “amount”?",
        'risk = "low"',
        "amount = 200",
        "an earlier condition is true",
    ]
    has(page, "the gateway shows its conditions", "gateways", *conditions)
    has(page, "the decision shows its table", "decided", "When Amount", "200", "> 1000", "2, matched", "1 of 2 rules")
    has(page, "a message with another key is explained", "missed", HOSTILE, "other keys", "'e-1'")
    looks(page, "explained")
    page.browser.size(390, 800)
    check(page.browser.run(OUT_OF_VIEW) == [], "all actions are in view at 390 px", page.browser.run(OUT_OF_VIEW))
    page.browser.size(1440, 900)

    press(page, "variables-rows", "History…")
    has(
        page,
        "a variable has its history",
        "dialog",
        "250",
        "Send the offer (complete job)",
        "200",
        "create process instance",
    )
    page.shoot("history")
    press(page, "dialog", "Close")
    evaluate(page, "amount * 2")
    has(page, "an expression sees the current variables", "expression-result", "Result: 500")
    go(page, f"#instances/{instance}?element=route")
    has(page, "an element has its own explanation", "pane", "exclusive gateway", "amuont = 1000")
    check(page.text("decided") == "", "and not those of others")
    evaluate(page, "[amount, nothing]")
    has(page, "and an ended element those of its time", "expression-result", "[200,null]", "'nothing'")
    select(page, "Loan Request")
    press(page, "instance", "Run again…")
    has(page, "it can run again", "dialog", "This starts version 1.")
    offered = json.loads(page.browser.run("return document.querySelector('#dialog textarea').value"))
    check(offered == {"amount": 200, "loanId": "e-1"}, "without the values that its elements set", offered)
    press(page, "dialog", "Close")
    press(page, "waits-rows", "Fire now")
    has(page, "the timer fires alone", "waits-rows", "it has completed")

    go(page, "#messages?state=buffered")
    has(page, "buffered messages are listed", "messages-rows", "offer-accepted", HOSTILE)
    looks(page, "messages")
    go(page, "#decisions")
    has(page, "decisions are listed", "decisions-list", "Risk of a loan", "2, matched")
    looks(page, "decisions")
    check(page.browser.run("return window.pwned === undefined"), "no text became markup")


def never_misleads(page: Page) -> None:
    model = """<definitions xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL"
        xmlns:zeebe="http://camunda.org/schema/zeebe/1.0" targetNamespace="test">
      <process id="blocked" name="Blocked Loan" isExecutable="true">
        <extensionElements><zeebe:executionListeners>
          <zeebe:executionListener eventType="start" type="=missing" />
        </zeebe:executionListeners></extensionElements>
        <startEvent id="start" />
      </process>
    </definitions>"""
    page.browser.run(DROP, [["blocked.bpmn", model]])
    has(page, "a process with a broken listener is deployed", "notice", "blocked (version 1)")
    blocked = start_loan({}, processDefinitionId="blocked")
    go(page, f"#instances/{blocked}")
    has(
        page,
        "an incident of the process is what it waits for",
        "waits-rows",
        "Blocked Loan",
        "its incident to be resolved",
    )
    check("Cancel…" in page.browser.run(VISIBLE_BUTTONS), "a running instance can be canceled")
    for view, heading in [("instances", "instance-h"), ("processes", "process-h"), ("tasks", "task-h")]:
        go(page, f"#{view}/2251799813685249")
        has(page, f"an unknown key under {view} is not found", heading, "Not found")
        check(page.browser.run(VISIBLE_BUTTONS) == [], "and has no actions")
    go(page, "#jobs")
    eventually("another view ends those requests", lambda: page.focused() == "jobs-h" and page.text("link") == "live")
    page.browser.console()  # 404 is an error to the console.


def main() -> None:
    with tour("explanations") as page:
        page.browser.open(f"{REST}/")
        page.take(
            deploys,
            finds,
            acts_on_a_selection,
            starts_by_events,
            explains,
            never_misleads,
            acts_on_all_matches,
            selects_beyond_a_partial_list,
            explains_a_backoff_and_a_stopped_clock,
        )


if __name__ == "__main__":
    main()
