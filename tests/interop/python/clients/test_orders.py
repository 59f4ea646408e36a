"""Counts the instances that one order starts, when its call times out or is in doubt in Camunda's libraries.

TEST_CLIENTS maps each language to the command of a client program. It prints `ready` once it is connected. For each
line of input, an action, each of its libraries makes one call about the order `LIBRARY-ACTION`. It then prints that
order and the call's status. The actions are:

- `await`: start the process of that name, and await its result, which never comes;
- `publish`: publish the message of that name, which starts a process;
- `doubt`: start the process of that name, which is also its idempotency key;
- `oversize`: start a process with more variables than the gateway accepts. Only Node has this.
"""

import json
import os
import signal
import subprocess
import tempfile
import threading
import time
from contextlib import ExitStack
from pathlib import Path

from camunda_orchestration_sdk import CamundaClient
from checks import check
from launcher import Gateway, gateway, member, request, unknown_outcomes, until

# The status that each library reports for a timeout. Only Node's gRPC client would repeat Camunda's.
LIBRARIES = {
    "node": {"node-grpc": "10", "node-rest": "504", "typescript": "504"},
    "go": {"go": "4"},
    "python": {"python": "504"},
    "java": {"java-grpc": "4", "java-rest": "504"},
}
# The status for an unknown outcome, over the API that has this one for a timeout.
UNKNOWN = {"4": "9", "10": "9", "504": "500"}
REQUEST_TIMEOUT = 3
# Long enough for a repetition to arrive, and too short for the gateway to give up the broker.
PAUSE = 6
# Longer than the time for which any library awaits a result by default.
PATIENCE = 25
MODEL = """<definitions xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL" id="d" targetNamespace="t">
  <message id="message" name="{order}"/>
  <process id="{order}" isExecutable="true">
    <startEvent id="start">{trigger}</startEvent>
    <sequenceFlow id="flow" sourceRef="start" targetRef="wait"/>
    <intermediateCatchEvent id="wait">
      <timerEventDefinition><timeDuration>P1D</timeDuration></timerEventDefinition>
    </intermediateCatchEvent>
  </process>
</definitions>"""
TRIGGERS = {"await": "", "doubt": "", "publish": '<messageEventDefinition messageRef="message"/>'}


class Program:
    """A running client, and the statuses that it has printed."""

    def __init__(self, command: list[str], target: Gateway) -> None:
        environment = {**os.environ, "TEST_TOUR_GRPC": target.grpc, "TEST_TOUR_REST": target.rest}
        pipe = subprocess.PIPE
        self.process = subprocess.Popen(command, stdin=pipe, stdout=pipe, env=environment, text=True)
        self.printed: dict[str, str] = {}
        threading.Thread(target=self.read, daemon=True).start()

    def read(self) -> None:
        for line in self.process.stdout:
            order, _, status = line.strip().partition(" ")
            self.printed[order] = status

    def send(self, action: str) -> None:
        print(action, file=self.process.stdin, flush=True)

    def close(self) -> None:
        self.process.kill()
        self.process.wait()


def deploy(broker: Gateway, libraries: list[str]) -> None:
    settings = {"CAMUNDA_REST_ADDRESS": f"{broker.rest}/v2", "CAMUNDA_AUTH_STRATEGY": "NONE"}
    with tempfile.TemporaryDirectory() as folder, CamundaClient(configuration=settings) as client:
        for library in libraries:
            for action, trigger in TRIGGERS.items():
                order = f"{library}-{action}"
                Path(folder, f"{order}.bpmn").write_text(MODEL.format(order=order, trigger=trigger))
        client.deploy_resources_from_files([str(path) for path in Path(folder).iterdir()])


def instances(broker: Gateway, order: str) -> int:
    found = request(f"{broker.rest}/v2/process-instances/search", {"filter": {"processDefinitionId": order}})
    return found["page"]["totalItems"]


def place_orders(broker: Gateway, programs: dict[str, Program]) -> None:
    for language, program in programs.items():
        program.send("doubt")
        for library in LIBRARIES[language]:
            until(f"{library} orders", lambda printed=program.printed, order=f"{library}-doubt": order in printed)
    for program in programs.values():
        program.send("doubt")
        program.send("await")
    if "node" in programs:
        programs["node"].send("oversize")
    time.sleep(PATIENCE)
    broker.process.send_signal(signal.SIGSTOP)
    for program in programs.values():
        program.send("publish")
    time.sleep(PAUSE)
    broker.process.send_signal(signal.SIGCONT)
    time.sleep(PAUSE)


def main() -> None:
    commands = json.loads(os.environ["TEST_CLIENTS"])
    # Gossip must not give up the paused broker.
    common = ["rest.keys=string", "cluster.membership.probe_timeout=10s"]
    with ExitStack() as stack:
        broker = stack.enter_context(gateway(*common))
        deploy(broker, [library for language in commands for library in LIBRARIES[language]])
        timeout = f"cluster.request_timeout={REQUEST_TIMEOUT}s"
        # With one thread, one connection to each leader serves all clients.
        # It has no room for a response, so the retry of a call with a key has an unknown outcome.
        settings = [*common, *member(broker, "front"), timeout, "threads.data=1", "idempotency.bytes=1"]
        front = stack.enter_context(gateway(*settings))
        for number in range(12):
            request(f"{front.rest}/v2/messages/publication", {"name": "unheard", "correlationKey": str(number)})
        programs = {}
        for language, command in commands.items():
            programs[language] = Program(command, front)
            stack.callback(programs[language].close)
        until("the clients connect", lambda: all("ready" in program.printed for program in programs.values()))

        place_orders(broker, programs)
        found = {}
        expected = {}
        for language, program in programs.items():
            for library, status in LIBRARIES[language].items():
                for action in TRIGGERS:
                    order = f"{library}-{action}"
                    found[order] = (instances(broker, order), program.printed.get(order))
                    expected[order] = (1, UNKNOWN[status] if action == "doubt" else status)
                    print(f"# {order}: {found[order][0]} instances, status {found[order][1]}")
        for order, outcome in expected.items():
            check(found[order] == outcome, f"{order} starts one instance, and reports its status", found[order])
        calls = unknown_outcomes(front)
        libraries = sum(len(LIBRARIES[language]) for language in programs)
        check(calls == libraries, "no library repeats a call whose outcome is unknown", calls)
        if "node" in programs:
            status = programs["node"].printed.get("node-grpc-oversize")
            check(status == "3", "Node gives up a request that can never fit", status)


if __name__ == "__main__":
    main()
