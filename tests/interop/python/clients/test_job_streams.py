"""Checks that official libraries still get pushes after their token has expired and after a restart.

TEST_WORKERS is a JSON object of job types and the commands of their workers. Each command is given
the gRPC address, a URL for tokens and a file to cache them in. It uses its library's OAuth provider, and
completes its jobs. The libraries also poll, which would hide a lost stream, so the test reads the
gateway's count of accepted pushes. Each worker must also appear in the attempts of its instances, both
for a pushed job and for one that existed before its stream.
"""

import json
import os
import subprocess
import tempfile
import threading
import time
from contextlib import ExitStack
from http.server import ThreadingHTTPServer
from pathlib import Path
from typing import Any

from identity_provider import AUDIENCE, Provider, signer
from launcher import TIMEOUT, Gateway, gateway, request, until

WORKERS = json.loads(os.environ["TEST_WORKERS"])
TOKEN_SECONDS = 8
# The Node SDK reopens a stream only from 8.8.19 on.
REOPENING = [name for name in WORKERS if name != "node"]
MODEL = """<definitions xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL"
    xmlns:zeebe="http://camunda.org/schema/zeebe/1.0" targetNamespace="test">
  <process id="work" isExecutable="true">
    <startEvent id="start"/><sequenceFlow id="flow" sourceRef="start" targetRef="task"/>
    <serviceTask id="task"><extensionElements><zeebe:taskDefinition type="=library"/></extensionElements></serviceTask>
  </process>
</definitions>"""


class Issuer(Provider):
    """Issues tokens for any client credentials."""

    protocol_version = "HTTP/1.0"
    lifetime = TOKEN_SECONDS

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        # Read once, because the test may change it while the token is being signed.
        lifetime = self.lifetime
        issuer = f"http://{self.headers['Host']}/realm"
        token = signer().token(iss=issuer, sub="worker", aud=AUDIENCE, exp=int(time.time()) + lifetime)
        self.respond(200, {"access_token": token, "token_type": "Bearer", "expires_in": lifetime})


def streams(front):
    return request(f"{front.admin}/actors/job-streams")["observed"]


def wait_for_stream(front, library):
    def is_registered():
        return any(stream["type"] == library and stream["brokers"] for stream in streams(front)["registrations"])

    until(f"{library} has a stream", is_registered)


def check_attempt(front: Gateway, instance: dict[str, Any], library: str, how: str) -> None:
    def ended() -> list[dict[str, Any]]:
        items = request(f"{front.admin}/attempts/{instance['processInstanceKey']}")["items"]
        return [item for item in items if item["endTime"]]

    found = until(f"the attempt of {library} has ended", ended)
    workers = request(f"{front.admin}/workers?job_type={library}")["job_types"][0]["workers"]
    expected = [(workers[0]["name"], library, "task", "completed")]
    assert [(item["worker"], item["type"], item["elementId"], item["outcome"]) for item in found] == expected, found
    print(f"ok - {library} has the attempt {expected[0]} by {how}", flush=True)


def check_push(broker, front, library, event):
    wait_for_stream(front, library)
    before = streams(front)["accepted"]
    creation = {"processDefinitionId": "work", "variables": {"library": library}, "awaitCompletion": True}
    instance = request(f"{broker.rest}/v2/process-instances", creation)
    until(f"the job of {library} was pushed", lambda: streams(front)["accepted"] == before + 1)
    print(f"ok - {library} gets a push after {event}", flush=True)
    check_attempt(front, instance, library, "a stream")


def deploy(broker):
    with tempfile.TemporaryDirectory() as folder:
        model = Path(folder) / "work.bpmn"
        model.write_text(MODEL)
        addresses = [f"--address={broker.grpc}", f"--rest-address={broker.rest}"]
        subprocess.run([os.environ["TEST_BINARY"], "deploy", model, *addresses], env={}, check=True)


def main(stack):
    issuer = stack.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), Issuer))
    threading.Thread(target=issuer.serve_forever, daemon=True).start()
    issuer_url = f"http://127.0.0.1:{issuer.server_port}"
    broker = stack.enter_context(gateway())
    deploy(broker)
    settings = [
        f"cluster.initial_contact_points={broker.contact}", "drain.delay=0s", "authentication.mode=oidc",
        f"authentication.issuer={issuer_url}/realm", f"authentication.audience={AUDIENCE}",
    ]
    front = stack.enter_context(gateway(*settings))
    waiting = {}
    for library, command in WORKERS.items():
        # Brokers push only new jobs, so this one needs a poll.
        creation = {"processDefinitionId": "work", "variables": {"library": library}}
        waiting[library] = request(f"{broker.rest}/v2/process-instances", creation)
        cache = Path(stack.enter_context(tempfile.TemporaryDirectory())) / "tokens"
        worker = subprocess.Popen([*command, front.grpc, f"{issuer_url}/token", cache], stdin=subprocess.PIPE)
        stack.callback(stack.enter_context(worker).kill)
        wait_for_stream(front, library)

    # Every stream so far ends within this time, and none of the later ones during the checks.
    Issuer.lifetime = 3600
    time.sleep(TOKEN_SECONDS + 2)
    for library in WORKERS:
        check_attempt(front, waiting[library], library, "a poll")
        check_push(broker, front, library, "its token has expired")

    front.process.terminate()
    assert front.process.wait(TIMEOUT) == 0
    front = stack.enter_context(gateway(*settings, f"grpc.port={front.grpc.split(':')[1]}"))
    for library in REOPENING:
        check_push(broker, front, library, "a restart")


if __name__ == "__main__":
    with ExitStack() as resources:
        main(resources)
