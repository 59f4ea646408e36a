"""Runs every command that calls a gateway. Unless a step lets the relay catch up, its searches lag."""

import json
import math
import os
import subprocess
import urllib.error

from checks import check
from launcher import request, until

from .cluster import LETTER, MODELS, SIGNING, Cluster, one_step, price, with_courier

# With their subcommands. They use no gateway's API, or only that of a broker of their own.
WITHOUT_CLUSTER = "dev fault example test check health hash-password convert completions man".split()
ITERATIONS = """<subProcess id="step"><multiInstanceLoopCharacteristics><extensionElements>
    <zeebe:loopCharacteristics inputCollection="=[1, 2]"/></extensionElements></multiInstanceLoopCharacteristics>
    <startEvent id="inner"/><sequenceFlow id="on" sourceRef="inner" targetRef="call"/><serviceTask id="call">
    <extensionElements><zeebe:taskDefinition type="io.camunda:each:1"/></extensionElements></serviceTask>
    </subProcess>"""


def listed(cluster: Cluster, line: str, field: str) -> list[str]:
    return [item[field] for item in json.loads(cluster.run(f"{line} --json"))]


def deploys_and_lists(cluster: Cluster) -> None:
    names = "claim.bpmn claim-check.form loan.bpmn risk.dmn shipment.bpmn assistant.bpmn".split()
    files = [*(MODELS / name for name in names), cluster.write("signing.bpmn", SIGNING)]
    cluster.run(f"deploy {' '.join(map(str, files))}", "claim")
    cluster.write("risk.dmn", (MODELS / "risk.dmn").read_text().replace("Risk of a loan", "Risk"))
    cluster.run("deploy risk.dmn", "version 2")
    cluster.relay.catch_up()
    cluster.run("processes list", "Insurance claim", "Loan Request")
    cluster.run("processes list --limit 2", "showing 2 of 2+ processes")
    check(listed(cluster, "decisions list", "version") == [2], "only the newest version of a decision is listed")
    check(sorted(listed(cluster, "decisions --all", "version")) == [1, 2], "unless all are asked for")
    cluster.run("""decisions evaluate risk --variables '{"amount": 200}'""", 'returned "low"', "rule 2 (low) matched")
    cluster.run("start lona", "no process with the id lona is deployed; did you mean loan?", code=2)
    cluster.run("start audit", "beegate publish 'audit-requested'", code=2)


def follows_and_reruns(cluster: Cluster) -> None:
    cluster.write("price.bpmn", price("n + 1"))
    key = json.loads(cluster.run("""run price.bpmn --variables '{"n": 1}' --json"""))["processInstanceKey"]
    cluster.write("price.bpmn", price("n + 2"))
    cluster.run("deploy price.bpmn")
    cluster.run(f"instances rerun {key}", "does not record the first value of n, price", code=2)
    cluster.run(f"""instances rerun {key} --variables '{{"n": 1}}'""", "the first value of price;", code=2)
    first = '{"n": 1, "price": null}'
    cluster.run(f"instances rerun {key} --variables '{first}'", "process price, version 2, with n\n", '"price":3')
    long = cluster.start("price", n=1, items=list(range(3000)))
    cluster.relay.catch_up()
    plan = request(f"{cluster.gateway.rest}/page/instances/{long}/rerun-plan")
    check(",2999]" in plan["variables"], "the page's rerun has the whole of a long value")
    cluster.run(f"instances test-case {key}", "only the embedded broker", code=2)
    cluster.run("""start price --wait --variables '{"n": 5}'""", '"price":7')
    cluster.write("price.bpmn", price("assert(null, false)"))
    cluster.relay.updates_incidents = False
    cluster.run("run price.bpmn", "step has incident ", code=1)
    cluster.relay.updates_incidents = True


def describes_and_finds(cluster: Cluster) -> None:
    key = cluster.run("""start shipment --variables '{"parcels": ["pen", "ink"], "order": 7, "paid": true}'""")
    cluster.run(f"instances describe {key}", 'parcel = "ink"', "job of type 'wrap'", "Only the embedded broker")
    as_text, other = cluster.start("assistant", order="7", paid=True), cluster.start("assistant", order=8)
    cluster.relay.catch_up()
    elements = json.loads(cluster.run(f"instances describe {key} --json"))["elementInstances"]
    check([one["elementId"] for one in elements] == ["ordered", "pack", "pack", "pack"], "as JSON too", elements)
    rows = cluster.run("instances list --state active").splitlines()
    for instance, position in [(key, "Pack a parcel"), (other, "Agent")]:
        check(any(row.startswith(instance) and position in row for row in rows), f"one is at {position}", rows)
    line = "instances --process shipment --variable order=7"
    check(listed(cluster, line, "processInstanceKey") == [key], "a number is found")
    line = "instances --process assistant --variable order=7 --variable paid=true"
    check(listed(cluster, line, "processInstanceKey") == [as_text], "and so is a string beside a boolean")
    cluster.run("instances --tag none --with-incident", "there are no process instances")
    check(listed(cluster, f"jobs --instance {key}", "type") == ["wrap", "wrap"], "jobs of called instances are listed")
    cluster.run(f"tasks --instance {key}", "there are no user tasks")
    cluster.run(f"incidents --instance {key}", "there are no")
    cluster.relay.cap = 3
    cluster.run("instances --limit 2", "showing 2 of 3+ process instances")
    cluster.run("jobs --limit 3", "showing 3 of 3+ open jobs")
    cluster.relay.cap = 10_000
    if cluster.release.has("8.10"):
        cluster.run(f"instances suspend {key}", "is suspended")
        cluster.relay.catch_up()
        cluster.run("instances --state suspended", key)
        cluster.run(f"instances resume {key}", "is resumed")
        cluster.run(f"evaluate order --instance {key}", "7")
    else:
        for line in [f"instances suspend {key}", "instances --state suspended", f"instances resume {key}"]:
            cluster.run(line, "this needs Camunda 8.10 or later", code=2)
        cluster.run(f"evaluate order --instance {key}", "needs brokers of version 8.10", code=2)
    cluster.run(f"instances cancel {key} {as_text} {other}", f"instance {other} is canceled")


def describes_attempts(cluster: Cluster) -> None:
    job = '<extensionElements><zeebe:taskDefinition type="weigh"/></extensionElements>'
    task = f'<serviceTask id="step">{job}</serviceTask>'
    cluster.run(f"deploy {cluster.write('weigh.bpmn', one_step('weigh', task))}")
    key = cluster.start("weigh")
    poll = {"type": "weigh", "worker": "pod-1", "timeout": 600_000, "maxJobsToActivate": 1}
    (taken,) = request(f"{cluster.gateway.rest}/v2/jobs/activation", poll)["jobs"]
    cluster.relay.catch_up()
    line = f"instances describe {key}"
    cluster.run(line, "waits for the worker 'pod-1', which has its job", "pod-1: running", "such as Camunda's")
    attempts = json.loads(cluster.run(f"{line} --json"))["attempts"]["items"]
    check([one["worker"] for one in attempts] == ["pod-1"], "the JSON has the attempts too", attempts)
    cluster.post(f"jobs/{taken['jobKey']}/completion", {})
    cluster.relay.catch_up()
    cluster.run(line, "its element ended without a result that beegate saw")


def changes_and_migrates(cluster: Cluster) -> None:
    key = cluster.start("shipment", **LETTER)
    cluster.run(f"""instances set {key} --variables '{{"weight": 4}}'""", "1 variable set")
    cluster.run(f"instances move {key} --from post --to heavy", "has moved from post to heavy")
    cluster.relay.catch_up()
    cluster.run(f"deploy {cluster.write('shipment.bpmn', with_courier())}")
    cluster.run(f"instances migrate {key} --map post=courier --process-version 2", "is migrated to version 2")
    cluster.run(f"instances migrate {key} --map courier=post --process-version 1", "is migrated to version 1")
    cluster.run(f"deploy {MODELS / 'shipment.bpmn'}")
    cluster.run(f"instances migrate {key}", "is migrated to version 3")
    cluster.run(f"jobs --instance {key} --complete {{}}", "is completed")
    cluster.relay.catch_up()
    before = len(cluster.relay.reads)
    cluster.run(f"instances migrate {key} --process-version 1", "has ended", code=2)
    check(len(cluster.relay.reads) - before <= 3, "which no lag explains, so it is not tried again")


def releases_a_version(cluster: Cluster) -> None:
    """The searches show neither the instances nor the new version yet, and count only up to two."""
    job = '<extensionElements><zeebe:taskDefinition type="stock"/></extensionElements>'
    first = one_step("stock", f'<serviceTask id="step">{job}</serviceTask>')
    cluster.run(f"deploy {cluster.write('stock.bpmn', first)}")
    for _ in range(3):
        cluster.start("stock")
    second = first.replace('"step"', '"count"')
    cluster.run(f"deploy {cluster.write('stock.bpmn', second)}")
    cluster.relay.cap = 2
    migrate = "instances migrate --process stock --process-version 2 --yes"
    cluster.run(migrate, "step has 3 instances of version 1", "one of: count", code=2)
    cluster.run(f"{migrate} --map step=count", "3 migrated, 0 failed")
    moved = cluster.find("process-instances", processDefinitionId="stock", processDefinitionVersion=2)
    check(len(moved) == 3, "all of them run the new version", moved)
    cluster.run(migrate, "0 migrated, 0 failed")
    cluster.run("instances migrate --process stock --yes", "already on version 2", code=2)
    if cluster.release.has("8.10"):
        cluster.run("instances suspend --process stock --yes", "3 suspended, 0 failed")
        cluster.run("instances resume --process stock --yes", "3 resumed, 0 failed")
    else:
        cluster.run("instances suspend --process stock --yes", "this needs Camunda 8.10 or later", code=2)
    cluster.run("instances cancel --process stock --process-version 2 --yes", "3 canceled, 0 failed")
    cluster.relay.cap = 10_000


def doubts_a_selection(cluster: Cluster) -> None:
    """An instance that waits for its canceling listener also stays active, but that is no lag."""
    listener = '<zeebe:taskListeners><zeebe:taskListener eventType="canceling" type="notify"/></zeebe:taskListeners>'
    task = f'<userTask id="step"><extensionElements><zeebe:userTask/>{listener}</extensionElements></userTask>'
    cluster.run(f"deploy {cluster.write('review.bpmn', one_step('review', task))}")
    cancel = "instances cancel --process review --yes"
    cluster.start("review")
    cluster.run(cancel, "1 canceled, 0 failed")
    cluster.run("jobs notify --complete {}", "is completed")

    cluster.start("review")
    cluster.relay.catch_up()
    cluster.relay.due = math.inf
    cluster.start("review")
    cluster.run(cancel, "1 canceled, 0 failed", "recent instances may have been missed", code=2)
    cluster.run("jobs notify --complete {}", "is completed")
    cluster.relay.catch_up()
    cluster.run(cancel, "1 canceled, 0 failed")
    cluster.run("jobs notify --complete {}", "is completed")


def ends_waits(cluster: Cluster) -> None:
    loan = cluster.start("loan", loanId="a-1", amount=200)
    cluster.run(f"jobs --instance {loan} --complete {{}}", "of type send-offer", "is completed")
    cluster.relay.catch_up()
    cluster.run(f"instances describe {loan}", "'offer-accepted' with the key 'a-1'", "'Two hours' (PT2H)")
    cluster.run("publish offer-accepted --key a-1", "is published")
    cluster.run("broadcast year-ended")
    cluster.run("jobs inspect", '"elementId":"inspect"')
    cluster.relay.catch_up()
    cluster.run("jobs inspect", "1 open job of type inspect cannot be activated")
    cluster.run("jobs inspekt --peek", "did you mean inspect?")
    for line in ["timers list", f"timers fire {loan}"]:
        cluster.run(line, "only the embedded broker", code=2)
    cluster.run("events", "embedded broker", code=2)

    cluster.start("claim")
    cluster.start("signing")
    cluster.relay.catch_up()
    cluster.run("tasks list", "Check the claim", "Sign it")
    check(listed(cluster, "tasks --assignee demo", "name") == ["Sign it"], "a task that runs as a job has an assignee")
    for task in listed(cluster, "tasks", "userTaskKey"):
        cluster.run(f"""tasks complete {task} --variables '{{"approved": false}}'""", "is completed")

    agent = cluster.start("assistant")
    cluster.run(f"""jobs --instance {agent} --tool 'weather={{"city": "Oslo"}}'""", "has called weather")
    cluster.relay.catch_up()
    respond = f"""jobs --instance {agent} --response '{{"body": {{"sky": "blue"}}}}'"""
    if cluster.release.has("8.9"):
        cluster.run(respond, '{"toolCallResult":"blue"}')
        cluster.run("evaluate 1+1", "2")
        cluster.run("clock advance 1s", "the clock stands at")
    else:
        for line in [respond, "clock advance 1s"]:
            cluster.run(line, "this needs Camunda 8.9 or later", code=2)
    cluster.run("clock pin 1s", "the clock stands at")
    cluster.run("clock reset", "follows the system time")


def repairs(cluster: Cluster) -> None:
    relay = cluster.relay
    relay.catch_up()
    relay.updates_incidents = False
    key = cluster.start("loan", loanId="b-1", amount=200)
    cluster.run(f"jobs --instance {key} --throw UNKNOWN", "has thrown UNKNOWN", "cannot check yet")
    relay.catch_up()
    cluster.run(f"instances describe {key}", "has incident", "UNKNOWN")
    (incident,) = listed(cluster, f"incidents list --instance {key}", "incidentKey")
    relay.updates_incidents = True
    cluster.run(f"resolve {incident} --retries 3", "is resolved")
    check([job["retries"] for job in cluster.find("jobs", processInstanceKey=key)] == [3], "its job has the retries")
    cluster.run(f"jobs --instance {key} --fail closed", "has failed")
    relay.catch_up()
    described = cluster.run(f"instances describe {key}", "closed")
    check(incident not in described, "a resolved incident is not shown", described)
    cluster.run("incidents --group", "closed")
    relay.unavailable = {"incidents/search": [500, 503], "jobs/search": [500, 503]}
    cluster.run("resolve --process loan --yes", "1 resolved", "an outage")
    cluster.run("resolve --process price --yes", "0 resolved, 1 recurred", code=1)


def chooses_among_several(cluster: Cluster) -> None:
    """Each of these needs a second search: an iteration, the jobs without an incident, and an older version."""
    cluster.write("each.bpmn", one_step("each", ITERATIONS))
    cluster.run("deploy each.bpmn")
    key = cluster.start("each")
    first, second = cluster.find("jobs", processInstanceKey=key)
    cluster.run(f"instances move {key} --from {first['elementInstanceKey']} --to call", "has moved")
    cluster.post(f"jobs/{second['jobKey']}/error", {"errorCode": "UNCAUGHT"})
    cluster.relay.catch_up()
    cluster.run("jobs io.camunda:each:1 --response {}", "is completed")
    if cluster.release.has("8.9"):
        for name in ["second", "third"]:
            cluster.write("each.bpmn", one_step("each", f"{ITERATIONS}<!-- {name} -->"))
            cluster.run("deploy each.bpmn")
        (newest,) = cluster.find("process-definitions", processDefinitionId="each", version=3)
        cluster.post(f"resources/{newest['processDefinitionKey']}/deletion", {})
        cluster.relay.catch_up()
        check(newest["processDefinitionKey"] not in cluster.run("processes"), "a deleted version is not listed")
        cluster.run(f"instances migrate {key}", "is migrated to version 2")
    cluster.post(f"process-instances/{key}/cancellation", {})


def autoscaler_gets(cluster: Cluster, job_type: str) -> int | str:
    """The number of open jobs, or the reason for a 503."""
    try:
        return int(request(f"{cluster.gateway.monitoring}/job-types/{job_type}")["open"])
    except urllib.error.HTTPError as error:
        check(error.code == 503, "without a count, the autoscaler gets 503", error.code)
        return str(json.load(error)["detail"])


def counts_jobs(cluster: Cluster) -> None:
    key = cluster.start("shipment", parcels=["cup"])
    cluster.relay.is_permitted = False
    until("a type is not counted", lambda: "may not read" in str(autoscaler_gets(cluster, "wrap")))
    until("a type without jobs has none", lambda: autoscaler_gets(cluster, "other") == 0)
    cluster.run("instances --process loan", "is deployed, or you may not read it")
    cluster.relay.is_permitted = True
    until("the type is counted", lambda: autoscaler_gets(cluster, "wrap") == 1)
    cluster.run("workers wrap", "NO WORKER")
    cluster.post(f"process-instances/{key}/cancellation", {})
    until("its count falls to zero", lambda: autoscaler_gets(cluster, "wrap") == 0)
    # Earlier steps and a busy machine may have left other problems.
    diagnosis = cluster.run("doctor", "on 1 gateway", code=None)
    check("backlog_not_counted" not in diagnosis, "jobs are counted again", diagnosis)
    for action in ["pause wrap", "resume wrap", "limit wrap 1", "unlimit wrap", "protect wrap", "unprotect wrap"]:
        cluster.run(f"job-types {action}", "wrap")
    cluster.run("job-types list")
    cluster.run("callers", "anonymous")


def verifies(cluster: Cluster) -> None:
    cluster.run("status", cluster.release.name)
    cluster.run("verify --run-process", "a search finds the deployed process")
    cluster.relay.has_storage = False
    cluster.run("verify", "the cluster runs without secondary storage")
    cluster.run("run price.bpmn", "`run` cannot follow an instance here", "secondary storage", code=2)
    cluster.relay.has_storage = True


def leaves_none_out(cluster: Cluster) -> None:
    subprocess.run([os.environ["TEST_BINARY"], "man", cluster.folder / "man"], check=True)
    names = {page.stem for page in (cluster.folder / "man").iterdir()}
    check("beegate-instances-describe" in names, "the man pages name the commands", names)
    exempt = tuple(f"beegate-{name}-" for name in WITHOUT_CLUSTER)
    missing = sorted(name for name in names - cluster.commands if not f"{name}-".startswith(exempt))
    check(not missing, "every command has run through the relay", missing)


def before_8_8(cluster: Cluster) -> None:
    """Each command names the release that it needs, and `run` starts nothing that it cannot follow."""
    cluster.write("price.bpmn", price("1"))
    cluster.run("instances cancel --process price", "name keys", "they need Camunda 8.8 or later", code=2)
    for line in ["instances", "jobs", "processes", "instances describe 1", "run price.bpmn"]:
        output = cluster.run(line, "they need Camunda 8.8 or later", code=2)
        check(output == "", "and prints nothing else", output)


STEPS = [
    deploys_and_lists,
    follows_and_reruns,
    describes_and_finds,
    describes_attempts,
    changes_and_migrates,
    releases_a_version,
    doubts_a_selection,
    ends_waits,
    repairs,
    counts_jobs,
    verifies,
    chooses_among_several,
    leaves_none_out,
]
