"""Bounds the searches and lookups of each command and view, on a small cluster and on a larger one."""

from collections.abc import Callable
from functools import partial

from checks import check
from launcher import request, until

from .cluster import MODELS, Cluster, name_of, one_step, price
from .visitor import GO, Visitor

SIZES = (2, 8)
# The reads that each may make: a fixed number, and a number for each of the `size` items that it shows or changes.
# A cluster searches the elements of one instance at a time, so a list of instances needs a read for each row.
COMMANDS = {
    "processes": (2, 0),
    "decisions": (2, 0),
    "decisions evaluate risk": (2, 0),
    "instances": (4, 2),
    "instances describe {loop}": (14, 0),
    "instances describe {loop} --json": (11, 0),
    "jobs": (2, 0),
    "jobs idle-0": (3, 0),
    "tasks": (3, 0),
    "incidents": (3, 0),
    "incidents --group": (3, 0),
    "run price.bpmn": (9, 0),
    """instances rerun {ended} --variables '{{"n": 1, "price": null}}'""": (13, 0),
    "instances migrate {claim} --process-version 1": (7, 0),
    "instances migrate --process claim --yes": (9, 0),
    "instances suspend --process claim --yes": (4, 0),
    "instances resume --process claim --yes": (4, 0),
    "instances move {claim} --from step --to step": (3, 0),
    "tasks complete {task}": (2, 0),
    "resolve --element step --yes": (8, 1),
    "instances cancel --process claim --yes": (4, 0),
}
VIEWS = {
    "processes": (13, 2),
    "processes/{definition}": (9, 1),
    "instances": (8, 3),
    "instances/{loop}": (20, 0),
    "tasks": (6, 0),
    "tasks/{task}": (6, 0),
    "incidents": (6, 1),
    "jobs": (7, 0),
    "decisions": (8, 0),
    "messages": (4, 0),
}
OTHERS_MAX = 4
# With one type that has open jobs.
COUNT_MAX = 6

JOB = '<extensionElements><zeebe:taskDefinition type="=kind"/></extensionElements>'
LOOP = """<multiInstanceLoopCharacteristics><extensionElements><zeebe:loopCharacteristics inputCollection="=items"/>
    </extensionElements></multiInstanceLoopCharacteristics>"""
TASK = '<userTask id="step" name="{}"><extensionElements><zeebe:userTask/></extensionElements></userTask>'
# The header's requests follow those of the view, and nothing awaits them.
TRACK = """const send = fetch; window.pending = 0;
window.fetch = (...all) => { pending += 1; return send(...all).finally(() => setTimeout(() => (pending -= 1), 30)); };
document.getElementById('pause').click();"""


def fill(cluster: Cluster, size: int) -> dict[str, str]:
    """Creates `size` processes, incidents, tasks, idle job types and resolved incidents. Returns keys by name."""
    for instance in cluster.find("process-instances", state="ACTIVE"):
        cluster.post(f"process-instances/{instance['processInstanceKey']}/cancellation", {})
    steps = {f"p{number}": f'<serviceTask id="step">{JOB}</serviceTask>' for number in range(size)}
    steps |= {"loop": f'<serviceTask id="step">{JOB}{LOOP}</serviceTask>', "claim": TASK.format(size)}
    for name, step in steps.items():
        cluster.write(f"{name}.bpmn", one_step(name, step))
    cluster.run("deploy .")
    for number in range(size):
        cluster.fail_job(cluster.start(f"p{number}", kind="failing"), "closed")
        claim = cluster.start("claim")
        cluster.start("p0", kind=f"idle-{number}")
        poll = {"type": f"idle-{number}", "timeout": 60_000, "maxJobsToActivate": 1}
        (job,) = request(f"{cluster.gateway.rest}/v2/jobs/activation", poll)["jobs"]
        request(f"{cluster.gateway.rest}/v2/jobs/{job['jobKey']}/completion", {})
    loop = cluster.start("loop", kind="waiting", items=list(range(size + 1)))
    for job in cluster.find("jobs", processInstanceKey=loop):
        cluster.post(f"jobs/{job['jobKey']}/failure", {"retries": 0, "errorMessage": "closed"})
    for incident in cluster.find("incidents", processInstanceKey=loop)[1:]:
        cluster.relay.call("PATCH", f"jobs/{incident['jobKey']}", {"changeset": {"retries": 1}})
        cluster.post(f"incidents/{incident['incidentKey']}/resolution", {})
    task = min(cluster.find("user-tasks", state="CREATED"), key=lambda one: int(one["userTaskKey"]))
    keys = {"task": task["userTaskKey"], "definition": task["processDefinitionKey"]}
    return keys | {"loop": loop, "claim": claim, "ended": cluster.start("price")}


def costs_at_most(cluster: Cluster, limit: int, what: str, action: Callable[[], object]) -> None:
    relay = cluster.relay
    relay.reads.clear()
    relay.resolved_of_instances = 0
    action()
    check(len(relay.reads) <= limit, f"{what} takes {len(relay.reads)} of at most {limit} reads", relay.reads)
    check(relay.resolved_of_instances == 0, "and reads no resolved incidents of an instance")


def opens(visitor: Visitor, view: str) -> None:
    visitor.run(GO, f"#{view}")
    is_quiet = "return pending === 0 && document.getElementById('link').textContent === 'paused'"
    until(f"#{view} has loaded", lambda: visitor.run(is_quiet), pause=0.02)


def counts(cluster: Cluster, size: int) -> None:
    def has_all_zeros() -> bool:
        listed = request(f"{cluster.gateway.admin}/workers")["job_types"]
        return sum(one["job_type"].startswith("idle-") and one["backlog"]["open"] == 0 for one in listed) == size

    until("each idle type has a zero", has_all_zeros)
    own = cluster.relay.own_reads
    own.clear()
    # Each count ends with this search.
    last = "incidents/search"
    until("the gateway has counted twice", lambda: has_all_zeros() and own.count(last) >= 2)
    cost = own[own.index(last) + 1 :].index(last) + 1
    check(cost <= COUNT_MAX, f"a count with {size} idle types takes {cost} of at most {COUNT_MAX} searches", own)


def leaves_none_out(cluster: Cluster) -> None:
    """The commands that have no row above make a few reads at most."""
    bounded = {name_of(line) for line in COMMANDS}
    others = {name: reads for name, reads in cluster.most_reads.items() if name not in bounded}
    # It follows a process of its own for as long as the searches lag.
    others.pop("verify", None)
    check(max(others.values()) <= OTHERS_MAX, "each other command makes few reads", others)


def run(visitor: Visitor) -> None:
    cluster = visitor.cluster
    cluster.write("price.bpmn", price("1"))
    cluster.write("claim.bpmn", one_step("claim", TASK.format("first")))
    cluster.run(f"deploy . {MODELS / 'risk.dmn'}")
    visitor.page.browser.open(f"{cluster.gateway.rest}/#messages")
    visitor.page.live()
    visitor.run(TRACK)
    tabs = visitor.run("return [...document.querySelectorAll('nav a[href^=\"#\"]')].map((tab) => tab.hash.slice(1))")
    check(set(tabs) <= VIEWS.keys(), "each tab has a bound", tabs)
    for size in SIZES:
        keys = fill(cluster, size)
        cluster.relay.catch_up()
        counts(cluster, size)
        for view, (fixed, each) in VIEWS.items():
            costs_at_most(cluster, fixed + each * size, f"#{view}", partial(opens, visitor, view.format(**keys)))
        # With a lag, the reads of a command that waits would depend on the machine's speed.
        cluster.relay.lags = False
        for line, (fixed, each) in COMMANDS.items():
            costs_at_most(cluster, fixed + each * size, line, partial(cluster.run, line.format(**keys)))
        cluster.relay.lags = True
