"""Opens every view of the processes page, and takes every action."""

import json
import math
import re
from pathlib import Path

from checks import check
from launcher import gateway, until

from .cluster import LETTER, MODELS, SIGNING, model, with_courier
from .visitor import PRESS, Visitor

ASSETS = Path(__file__).resolve().parents[4] / "src/api/http/page/assets"
# Their functions make the page's requests, and must all run.
FOLDERS = ["actions", "client", "views"]
FUNCTION = re.compile(r"^(?:export )?(?:async )?function (\w+)", re.MULTILINE)
# Files and functions that need the embedded broker's data, or only evaluate the expressions of forms.
NOT_RUN = {"downloadTestCase", "client/feel.js"}
# The functions that need a later release than 8.8.
SINCE = {"byCondition": "8.9"}
# Resolves an incident behind a proxy that responds with STATUS, and returns the number of attempts.
BEHIND_FAILING_PROXY = """return import('/page/actions/resolution.js').then(async ({ resolveIncident }) => {
  const send = fetch;
  let attempts = 0;
  window.fetch = async (url, options) =>
    String(url).endsWith('/resolution') && ++attempts === 1 ? new Response('', { status: STATUS }) : send(url, options);
  await Promise.allSettled([resolveIncident({ incidentKey: '1' })]);
  window.fetch = send;
  return attempts;
})"""
# Resolves 12 incidents, of which the first 8 always get 500 from the searches. Returns the requests for each.
# The clock skips the 30 s of waiting at the first repetition.
WITH_LASTING_ERRORS = """return import('/page/actions/resolution.js').then(async ({ resolveAll }) => {
  const [send, now, requests] = [fetch, performance.now.bind(performance), Array(12).fill(0)];
  performance.now = () => now() - (requests.includes(2) ? 0 : 30000);
  window.fetch = async (url, options) => {
    if (!String(url).endsWith('/resolution')) return send(url, options);
    const key = String(url).split('/').at(-2);
    requests[key] += 1;
    if (key >= 8) return Response.json({ recurrence: null });
    return Response.json({ title: 'SEARCH_UNAVAILABLE' }, { status: 500 });
  };
  await resolveAll(requests.map((_, incidentKey) => ({ incidentKey })));
  window.fetch = send;
  delete performance.now;
  return requests;
})"""


def opens(visitor: Visitor) -> None:
    browser = visitor.page.browser
    browser.open(f"{visitor.cluster.gateway.rest}/")
    browser.devtools("Profiler.enable")
    browser.devtools("Profiler.startPreciseCoverage", callCount=True, detailed=False)
    # Only scripts that are loaded afterwards are counted whole.
    browser.open(f"{visitor.cluster.gateway.rest}/")
    visitor.sees("processes-rows", "Nothing is deployed yet")
    names = "claim.bpmn claim-check.form loan.bpmn risk.dmn shipment.bpmn assistant.bpmn review.bpmn".split()
    visitor.deploys(*(MODELS / name for name in names), visitor.cluster.write("signing.bpmn", SIGNING))
    visitor.sees("processes-rows", "Insurance claim", "Loan Request")


def starts(visitor: Visitor, process: str) -> None:
    visitor.goes(f"processes?q={process}")
    ids = "return [...document.querySelectorAll('#processes-rows tr[data-key]')].map((row) => row.cells[1].innerText)"
    visitor.waits(f"only {process} is listed", lambda: visitor.run(ids) == [process])
    visitor.presses("processes-rows", "Start…")


def works_on_tasks(visitor: Visitor) -> None:
    starts(visitor, "claim")
    visitor.fills("#dialog textarea", '{"customer": "Ada", "amount": 250, "approved": true}')
    visitor.cluster.relay.due = math.inf
    check(visitor.run(PRESS, "dialog", "Start"), "an instance is started while the searches stand still")
    until("its view waits for them", lambda: "Waiting for the searches" in visitor.page.text("instance-h"))
    visitor.sees("waits-rows", "Check the claim")
    visitor.goes("tasks?show=free")
    visitor.presses("tasks-rows", "Claim")
    visitor.sees("tasks-rows", "No matching tasks")
    signing = visitor.cluster.start("signing", customer="Bo")
    visitor.fills("#tasks-which", "mine")
    visitor.sees("tasks-rows", "Check the claim", "Sign it")
    visitor.goes("tasks?after=2020-01-01T00:00:00Z")
    visitor.sees("tasks", "Sign it" if visitor.cluster.release.has("8.9") else "Tasks that run as jobs are not listed")
    visitor.presses("tasks-rows", "Check the claim")
    visitor.sees("task-fields", "Amount to pay")
    visitor.page.focus("#task-fields input")
    visitor.page.browser.write("A")
    visitor.goes("tasks")
    visitor.presses("tasks-rows", "Check the claim")
    visitor.sees("task-fields", "your earlier input")
    visitor.presses("task", "Release")
    visitor.presses("task", "Claim")
    visitor.sees("task-state", "assigned to demo")
    visitor.presses("task", "Complete")
    visitor.sees("notice", "“Check the claim” is completed")
    visitor.goes(f"instances/{signing}")
    visitor.presses("waits-rows", "Open")
    visitor.sees("task-fields", "Amount to pay" if visitor.cluster.release.has("8.10") else "Before Camunda 8.10")
    visitor.presses("task", "Complete")
    visitor.sees("instance-state", "completed")
    starts(visitor, "review")
    visitor.sees("dialog", "Title", "Readers")
    visitor.presses("dialog", "Close")


def inspects(visitor: Visitor) -> None:
    key = visitor.cluster.start("shipment", parcels=["pen", "ink"], weight=2, customer={"name": "Ada"})
    visitor.goes(f"instances/{key}")
    visitor.sees("tree", 'Pack a parcel #2 parcel = "ink"', "Packing")
    visitor.sees("pane", "Pack a parcel #2 › Packing › Wrap_it", "job of type 'wrap'", "A cluster records")
    visitor.presses("waits-rows", "Fail…")
    visitor.presses("dialog", "OUT_OF_PAPER")
    visitor.confirms("Fail the job")
    visitor.sees("tree", "Pack a parcel #1")
    visitor.waits("one job is left", lambda: visitor.page.rows("waits-rows") == 1)
    visitor.presses("variables-rows", "Change…")
    visitor.fills("#dialog textarea", '{"name": "Eve"}')
    visitor.confirms("Change")
    visitor.sees("variables-rows", "Eve")
    visitor.goes("jobs")
    visitor.sees("jobs-rows", "wrap", "pay-claim", "No worker")
    visitor.goes(f"instances/{key}")
    visitor.presses("waits-rows", "Complete…")
    visitor.confirms("Complete")
    visitor.sees("waits-rows", "Take it to the post office")
    has_both = visitor.cluster.release.has("8.10")
    check(("Suspend" in visitor.page.text("pane")) == has_both, "an instance can be suspended from 8.10 on")
    check(("Evaluate" in visitor.page.text("pane")) == has_both, "and expressions can be tried in it")
    if has_both:
        visitor.fills("#expression-text", "weight * 2")
        visitor.presses("expression", "Evaluate")
        visitor.sees("expression-result", "Result: 4")
        visitor.presses("pane", "Suspend")
        visitor.presses("waits-rows", "Resume")
        visitor.sees("instance-state", "running")
    visitor.goes(f"instances/{key}?element=freight")
    visitor.presses("pane", "Activate…")
    visitor.confirms("Activate")
    visitor.sees("tree", "By freight")
    visitor.goes(f"instances/{key}?element=post")
    visitor.sees("selected-h", "Take it to the post office")
    visitor.presses("pane", "Move…")
    visitor.fills("#dialog select", "freight")
    visitor.confirms("Move")
    visitor.sees("instance-state", "completed")


def finds(visitor: Visitor) -> None:
    cluster = visitor.cluster
    number, text = cluster.start("shipment", **LETTER, order=7), cluster.start("assistant", order="7")
    for wanted, expected in [("order=7", [number, text]), ("customer.name=Cy", [number]), ("assist", [text])]:
        visitor.fills("#find", wanted)
        visitor.run("document.getElementById('find-form').requestSubmit()")
        visitor.sees("instances-h", wanted)
        visitor.lists(*expected)
    visitor.sees("instances-rows", "Agent")
    visitor.goes("instances?process=shipment&version=1&after=2020-01-01T00:00:00Z")
    visitor.lists(number)
    visitor.sees("instances-rows", "Take it to the post office")
    check(("suspended" in visitor.page.text("instances-state")) == cluster.release.has("8.10"), "by a release's states")
    visitor.presses("instances-rows", "Shipment")
    visitor.sees("process-h", "Shipment")
    focus = """document.querySelector('#process-diagram [data-id=post]')?.focus();
        return document.activeElement.dataset.id === 'post'"""
    visitor.waits("an element of the diagram has the focus", lambda: visitor.run(focus))
    visitor.page.browser.press("ENTER")
    visitor.sees("instances-element", "Only at Take it to the post office")
    visitor.lists(number)
    visitor.presses("process", "Start here…")
    visitor.confirms("Start")
    visitor.sees("waits-rows", "Take it to the post office")
    visitor.presses("instance", "Cancel…")
    visitor.confirms("Cancel the instance")
    visitor.sees("instance-state", "canceled")
    visitor.goes(f"instances?q={cluster.find('jobs', processInstanceKey=number)[0]['jobKey']}")
    visitor.sees("instance-h", number)
    cluster.relay.cap = 1
    visitor.goes("instances")
    visitor.sees("instances-pager", "of 1+")
    cluster.relay.cap = 10_000


def stands_in(visitor: Visitor) -> None:
    visitor.goes(f"instances/{visitor.cluster.start('assistant')}")
    visitor.presses("waits-rows", "Call tools…")
    visitor.sees("dialog", "Get the weather")
    visitor.run("document.querySelector('#dialog [type=checkbox]').click()")
    visitor.fills("#dialog textarea", '{"city": "Oslo"}')
    visitor.confirms("Call")
    visitor.sees("waits-rows", "Get the weather")
    if not visitor.cluster.release.has("8.9"):
        check("Respond…" not in visitor.page.text("waits-rows"), "8.8 cannot evaluate a connector's expressions")
        visitor.presses("waits-rows", "Complete…")
        visitor.confirms("Complete")
        visitor.sees("waits-rows", "Call tools…")
    visitor.presses("waits-rows", "Respond…")
    visitor.confirms("Respond")
    visitor.sees("notice", "The job is completed")


def repairs(visitor: Visitor) -> None:
    cluster = visitor.cluster
    # All of these incidents stay PENDING.
    cluster.relay.catch_up()
    cluster.relay.updates_incidents = False
    key = cluster.start("loan", loanId="r-1", amount=200)
    cluster.fail_job(key, "the bank is closed")
    visitor.goes("instances?q=bank is closed")
    visitor.lists(key)
    visitor.sees("instances-rows", "the bank is closed")
    visitor.sees("incident-count", "1")
    visitor.presses("instance-list", "Select all matches")
    visitor.sees("selection-count", "1 instance selected")
    visitor.presses("instance-list", "Retry")
    reads = ["process-instances/*/incidents/search", "incidents/*", "jobs/search"]
    cluster.relay.unavailable = {path: [500, 503] for path in reads}
    visitor.confirms("Retry 1 instance")
    visitor.waits("its job can run", lambda: not cluster.find("incidents", processInstanceKey=key, state="ACTIVE"))
    check(not any(cluster.relay.unavailable.values()), "although each of its reads has failed twice")
    for status in ["500", "503"]:
        attempts = visitor.run(BEHIND_FAILING_PROXY.replace("STATUS", status))
        check(attempts == 1, f"a command that gets {status} is not repeated", attempts)
    cluster.relay.updates_incidents = True
    cluster.fail_job(key, "the line is busy")
    visitor.goes("incidents?q=busy")
    visitor.sees("incidents-rows", "the line is busy")
    visitor.run("document.querySelector('#incidents-rows a').click()")
    visitor.sees("found-help", "the line is busy")
    visitor.lists(key)
    visitor.goes("incidents?q=busy")
    visitor.presses("incidents-rows", "Retry all…")
    visitor.confirms("Retry 1 incident")
    visitor.sees("incidents-rows", "No incident has this text")
    visitor.goes("instances?process=loan")
    visitor.lists(key)
    visitor.run("document.getElementById('select-all').click()")
    visitor.presses("instance-list", "Cancel…")
    visitor.confirms("Cancel 1 instance")
    visitor.lists()

    stuck = cluster.start("shipment", parcels=[])
    visitor.goes(f"instances/{stuck}")
    visitor.presses("waits-rows", "Resolve")
    visitor.waits("the incident recurs", lambda: len(cluster.find("incidents", processInstanceKey=stuck)) == 2)
    # The searches may have caught up before the page asked.
    honest = re.compile("cannot be checked yet|occurred again:")
    visitor.waits("which is not called a success", lambda: honest.search(visitor.page.text("notice")))
    visitor.presses("waits-rows", "Set its variables…")
    visitor.fills("#dialog textarea", '{"weight": 31}')
    visitor.confirms("Set")
    visitor.goes("incidents?q=weight")
    visitor.presses("incidents", "Resolve all matches…")
    visitor.confirms("Resolve 1 incident")
    visitor.sees("incidents-rows", "No incident has this text")


def ends_waits(visitor: Visitor) -> None:
    cluster = visitor.cluster
    for button, action in [("Publish…", "Publish"), ("Broadcast…", "Broadcast"), ("Advance clock…", "Advance")]:
        key = cluster.start("loan", loanId="w-1", amount=200)
        cluster.post(f"jobs/{cluster.find('jobs', processInstanceKey=key)[0]['jobKey']}/completion", {})
        visitor.goes(f"instances/{key}")
        visitor.sees("instance", key, "'Two hours' (PT2H)", "does not report when timers are due", "2, matched")
        check(not re.search("Fire now|History…", visitor.page.text("instance")), "a cluster lacks two actions")
        visitor.presses("waits-rows", button)
        if action == "Advance":
            visitor.fills("#dialog input", "121")
        visitor.confirms(action)
        visitor.sees("instance-state", "completed")
    visitor.goes("messages")
    visitor.sees("messages", "A cluster does not list")
    visitor.goes("decisions?state=EVALUATED&after=2020-01-01T00:00:00Z")
    visitor.sees("decisions-list", "Risk of a loan")
    visitor.presses("deployed-rows", "Try…")
    visitor.fills("#dialog textarea", '{"amount": 200}')
    visitor.presses("dialog", "Evaluate")
    visitor.sees("dialog", "2, matched", 'Result: "low"')
    visitor.presses("dialog", "Close")


def starts_by_events(visitor: Visitor) -> None:
    for choice, action, where in [("Message “audit-requested”", "Publish", "waits-rows"),
                                  ("Signal “year-ended”", "Broadcast", "instances-rows")]:
        starts(visitor, "audit")
        visitor.fills("#dialog select", choice)
        visitor.presses("dialog", "Continue")
        visitor.confirms(action)
        visitor.sees(where, "Inspect the books")
    timer = "<timerEventDefinition><timeCycle>R/P30D</timeCycle></timerEventDefinition>"
    visitor.deploys(visitor.cluster.write("a.bpmn", model("monthly", f'<startEvent id="due">{timer}</startEvent>')))
    starts(visitor, "monthly")
    visitor.sees("notice", "Only the embedded broker can fire one early")
    if visitor.cluster.release.has("8.9"):
        start = """<startEvent id="hot"><conditionalEventDefinition>
            <condition xsi:type="tFormalExpression">=heat &gt; 9</condition>
            </conditionalEventDefinition></startEvent>"""
        visitor.deploys(visitor.cluster.write("b.bpmn", model("alarm", start)))
        starts(visitor, "alarm")
        visitor.fills("#dialog textarea", '{"heat": 10}')
        visitor.confirms("Evaluate")
        visitor.sees("instance-state", "completed")


def migrates_and_runs_again(visitor: Visitor) -> None:
    key = visitor.cluster.start("shipment", **LETTER)
    visitor.goes(f"instances/{key}")
    visitor.deploys(visitor.cluster.write("shipment.bpmn", with_courier()))
    visitor.presses("instance", "Migrate…")
    visitor.fills("#dialog select", "courier")
    visitor.confirms("Migrate")
    visitor.sees("instance-about", "Version 2")
    visitor.presses("instance", "Run again…")
    visitor.sees("dialog", "This starts version 2.", "the last ones")
    offered = json.loads(visitor.run("return document.querySelector('#dialog textarea').value"))
    check(offered == LETTER, "with the variables of the process", offered)
    visitor.confirms("Start")
    visitor.waits("as a new instance", lambda: re.fullmatch(rf"Shipment (?!{key})\d+", visitor.page.text("instance-h")))


def cuts_a_large_tree(visitor: Visitor) -> None:
    key = visitor.cluster.start("shipment", parcels=[f"p{number}" for number in range(50)])
    visitor.goes(f"instances/{key}")
    visitor.sees("instance", "too large to show whole")
    calls = visitor.cluster.find("element-instances", processInstanceKey=key, type="CALL_ACTIVITY")
    visitor.goes(f"instances/{key}?node={min(call['elementInstanceKey'] for call in calls)}")
    visitor.sees("waits-rows", "Packing › Wrap_it", '"p0"')
    visitor.goes("messages")


def outlasts_failing_items(visitor: Visitor) -> None:
    requests = visitor.run(WITH_LASTING_ERRORS)
    check(max(requests) == 2 and requests[4:] == [1] * 8, "after a lasting 500, the rest is tried once", requests)


def leaves_none_out(visitor: Visitor) -> None:
    called = set()
    for script in visitor.page.browser.devtools("Profiler.takePreciseCoverage")["result"]:
        for function in script["functions"]:
            if function["ranges"][0]["count"] > 0:
                called.add((script["url"].split("/page/")[-1], function["functionName"]))
    files = [f"{folder}/{file.name}" for folder in FOLDERS for file in (ASSETS / folder).iterdir()]
    declared = {(file, name) for file in files for name in FUNCTION.findall((ASSETS / file).read_text())}
    check(("views/jobs.js", "open") in declared, "the page's functions are known", declared)
    exempt = NOT_RUN | {name for name, since in SINCE.items() if not visitor.cluster.release.has(since)}
    if visitor.cluster.release.has("8.9"):
        # Only 8.8 refuses a filter of the search field. Later, this runs only if a search happens to be aborted.
        exempt.add("noneIfRefused")
    missing = sorted(function for function in declared - called if exempt.isdisjoint(function))
    check(not missing, "every view and action has run through the relay", missing)
    errors = [entry for entry in visitor.page.browser.console() if entry["source"] != "network"]
    check(not errors, "no script has failed", errors)


def before_8_8(visitor: Visitor) -> None:
    visitor.page.browser.open(f"{visitor.cluster.gateway.rest}/")
    visitor.page.live("error")
    check("need Camunda 8.8 or later" in visitor.page.text("lost"), "the page names the release that it needs")


def without_reads_from(visitor: Visitor) -> None:
    with gateway(f"cluster.initial_contact_points={visitor.cluster.contact}") as plain:
        visitor.page.browser.open(f"{plain.admin}/#overview")
        until("a gateway without a broker of its own is standalone", lambda: "standalone" in visitor.page.text("facts"))
        is_hidden = visitor.run("return document.getElementById('processes-page').hidden")
        check(is_hidden, "without searches, it has no link to the processes page")


STEPS = [
    opens,
    works_on_tasks,
    inspects,
    finds,
    stands_in,
    repairs,
    starts_by_events,
    migrates_and_runs_again,
    ends_waits,
    outlasts_failing_items,
    leaves_none_out,
]
