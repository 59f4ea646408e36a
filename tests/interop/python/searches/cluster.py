"""A gateway that takes an embedded broker and the relay for a cluster, and the models that the tours deploy."""

import os
import shlex
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from checks import check
from launcher import TIMEOUT, Gateway, gateway, member

from .relay import Relay, relay
from .release import Json, Release

MODELS = Path(__file__).resolve().parents[2] / "resources" / "page"
ADMIN_COMMANDS = ("callers", "workers", "doctor", "job-types", "events")
# An instance of shipment.bpmn with these variables waits at the job `post`.
LETTER = {"parcels": [], "weight": 3, "customer": {"name": "Cy"}}


@dataclass
class Cluster:
    release: Release
    relay: Relay
    gateway: Gateway
    folder: Path
    # The address at which another gateway joins the broker.
    contact: str
    # The commands that have run, named as their man pages are.
    commands: set[str] = field(default_factory=set)
    # The most reads that one run of each command has made.
    most_reads: dict[str, int] = field(default_factory=dict)

    def run(self, line: str, *expected: str, code: int | None = 0) -> str:
        """Runs a command, checks what it prints and its exit code (None for any), and returns its standard output."""
        words = shlex.split(line)
        self.commands.update("-".join(["beegate", *words[:length]]) for length in range(3))
        addresses = ["--address", self.gateway.grpc, "--rest-address", self.gateway.rest]
        if words[0] in ADMIN_COMMANDS:
            addresses = ["--address", self.gateway.admin]
        # A busy machine must not end a call.
        command = [os.environ["TEST_BINARY"], *words, *addresses, "--timeout", f"{TIMEOUT}s"]
        name, before = name_of(line), len(self.relay.reads)
        done = subprocess.run(command, capture_output=True, text=True, cwd=self.folder, timeout=3 * TIMEOUT)
        self.most_reads[name] = max(self.most_reads.get(name, 0), len(self.relay.reads) - before)
        output = done.stdout + done.stderr
        is_right = code in (None, done.returncode) and all(text in output for text in expected)
        what = f"{self.release.name}: {line}"
        check(is_right, what, f"expected {code} and {expected}, but got {done.returncode} and\n{output}")
        return done.stdout.strip()

    def post(self, path: str, body: Json) -> Any:
        """Calls the broker itself, past the gateway and the relay."""
        return self.relay.call("POST", path, body)

    def find(self, collection: str, **conditions: Any) -> list[Json]:
        """What the broker has, which the relay then shows too."""
        self.relay.catch_up()
        return list(self.post(f"{collection}/search", {"filter": conditions})["items"])

    def start(self, process: str, **variables: Any) -> str:
        created = self.post("process-instances", {"processDefinitionId": process, "variables": variables})
        return str(created["processInstanceKey"])

    def fail_job(self, instance: str, message: str) -> None:
        (job,) = self.find("jobs", processInstanceKey=instance, endTime={"$exists": False})
        self.post(f"jobs/{job['jobKey']}/failure", {"retries": 0, "errorMessage": message})

    def write(self, name: str, text: str) -> Path:
        (self.folder / name).write_text(text)
        return self.folder / name


def name_of(line: str) -> str:
    """The command of a line, and for `instances` also its action."""
    command, action, *_ = [*line.split(), "list"]
    if command != "instances" or action == "list" or action.startswith("-"):
        return command
    return f"{command} {action}"


def model(process: str, elements: str) -> str:
    return f"""<definitions xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL" targetNamespace="tour"
        xmlns:zeebe="http://camunda.org/schema/zeebe/1.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance">
        <process id="{process}" isExecutable="true">{elements}</process></definitions>"""


def one_step(process: str, step: str) -> str:
    """A process whose only activity has the id `step`."""
    return model(process, f'<startEvent id="start"/><sequenceFlow id="in" sourceRef="start" targetRef="step"/>{step}')


def price(expression: str) -> str:
    script = f'<zeebe:script expression="={expression}" resultVariable="price"/>'
    return one_step("price", f'<scriptTask id="step"><extensionElements>{script}</extensionElements></scriptTask>')


def with_courier() -> str:
    """A version of shipment.bpmn in which the task `post` has another id."""
    text = (MODELS / "shipment.bpmn").read_text().replace('targetRef="post"', 'targetRef="courier"')
    return text.replace('id="post" name="Take it to the post office"', 'id="courier" name="Call a courier"')


# A user task that runs as a job, with a linked form, in a sub-process.
SIGNING = one_step(
    "signing",
    """<subProcess id="step"><startEvent id="inner"/><sequenceFlow id="on" sourceRef="inner" targetRef="sign"/>
    <userTask id="sign" name="Sign it"><extensionElements><zeebe:formDefinition formId="claim-check"/>
    <zeebe:assignmentDefinition assignee="demo"/></extensionElements></userTask></subProcess>""",
)


@contextmanager
def cluster(name: str) -> Iterator[Cluster]:
    """A cluster of a release, without deployments."""
    release = Release(name)
    # The conditions of loan.bpmn overlap.
    own = [f"broker.camunda_version={name}", "broker.partitions=1", "broker.conditions_in_file_order=true"]
    # The relay passes on no documents.
    settings = ["authentication.mode=none", "documents.store=in-memory", "cluster.membership.probe_timeout=2s"]
    settings += ["workers.backlog.anonymous=true", "workers.backlog.interval=100ms"]
    with (
        gateway(*own, "rest.keys=string") as broker,
        relay(broker, release) as between,
        gateway(*member(broker, "front"), f"rest.reads_from={between.url}", *settings) as front,
        tempfile.TemporaryDirectory() as folder,
    ):
        yield Cluster(release, between, front, Path(folder), broker.contact)
