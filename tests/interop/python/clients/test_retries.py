"""Runs the safe retries that the manual shows: once with a lost response, and once with an unknown outcome.

TEST_CLIENTS maps each language to the command of a program. It starts the order 4711 at CAMUNDA_REST_ADDRESS, and
prints last what has become of it. With the argument `grpc`, that for Java calls CAMUNDA_GRPC_ADDRESS instead.
TEST_START_MESSAGES is the command of `start_message.js`, if Node is installed.
"""

import asyncio
import json
import os
import subprocess
import tempfile
from contextlib import suppress
from pathlib import Path
from urllib.parse import urlsplit

from checks import check
from launcher import Gateway, gateway, request, unknown_outcomes, until

TIMEOUT_SECONDS = 120
ORDER = Path(__file__).parents[4] / "src/cli/arguments/order.bpmn"
STARTED_BY_MESSAGE = """<definitions xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL" id="d" targetNamespace="t">
  <message id="message" name="order-placed"/>
  <process id="order" isExecutable="true">
    <startEvent id="start"><messageEventDefinition messageRef="message"/></startEvent>
  </process>
</definitions>"""


class LossyRelay:
    """Passes connections on to a gateway, but closes the first one when its response arrives."""

    def __init__(self, target: Gateway) -> None:
        self.port = urlsplit(target.rest).port
        self.lost: bytes | None = None

    async def serve(self, from_client: asyncio.StreamReader, to_client: asyncio.StreamWriter) -> None:
        from_gateway, to_gateway = await asyncio.open_connection("127.0.0.1", self.port)
        requests = asyncio.create_task(self.pass_requests(from_client, to_gateway))
        while response := await from_gateway.read(65536):
            if self.lost is None:
                self.lost = response
                break
            to_client.write(response)
        requests.cancel()
        to_client.close()
        to_gateway.close()

    async def pass_requests(self, from_client: asyncio.StreamReader, to_gateway: asyncio.StreamWriter) -> None:
        # Java resets its connections when it exits.
        with suppress(ConnectionResetError):
            while data := await from_client.read(65536):
                to_gateway.write(data)
        to_gateway.close()


async def run_through(relay: LossyRelay, command: list[str]) -> str:
    async with await asyncio.start_server(relay.serve, "127.0.0.1", 0) as server:
        address = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        environment = {**os.environ, "CAMUNDA_REST_ADDRESS": address, "CAMUNDA_AUTH_STRATEGY": "NONE"}
        program = await asyncio.create_subprocess_exec(*command, env=environment, stdout=subprocess.PIPE)
        printed, _ = await asyncio.wait_for(program.communicate(), TIMEOUT_SECONDS)
        return printed.decode().strip().rpartition("\n")[2]


def run_at(target: Gateway, command: list[str]) -> str:
    addresses = {
        "CAMUNDA_REST_ADDRESS": target.rest,
        "CAMUNDA_GRPC_ADDRESS": f"http://{target.grpc}",
        "ZEEBE_GRPC_ADDRESS": f"grpc://{target.grpc}",
    }
    environment = {**os.environ, **addresses, "CAMUNDA_AUTH_STRATEGY": "NONE"}
    printed = subprocess.check_output(command, env=environment, text=True, timeout=TIMEOUT_SECONDS)
    return printed.strip().rpartition("\n")[2]


def deploy(target: Gateway, model: Path) -> None:
    subprocess.run([os.environ["TEST_BINARY"], "deploy", "--address", target.grpc, model], check=True)


def instances(target: Gateway, order: int) -> list[str]:
    """The keys of the instances that a search for the order's number finds."""
    query = {"filter": {"variables": [{"name": "orderId", "value": str(order)}]}}
    found = request(f"{target.rest}/v2/process-instances/search", query)
    return [item["processInstanceKey"] for item in found["items"]]


def check_lost_response(language: str, command: list[str]) -> None:
    with gateway("rest.keys=string") as target:
        deploy(target, ORDER)
        relay = LossyRelay(target)
        printed = asyncio.run(run_through(relay, command))
        lost = relay.lost or b""
        check(lost.startswith(b"HTTP/1.1 200"), f"{language} loses a successful response", lost)
        expected = [f"4711 started as {key}" for key in instances(target, 4711)]
        check([printed] == expected, f"{language} learns of its only instance", (printed, expected))
        names = [variable["name"] for variable in request(f"{target.rest}/v2/variables/search", {})["items"]]
        check(names == ["orderId"], f"{language}'s key is no variable of the instance", names)


def check_unknown_outcome(language: str, command: list[str]) -> None:
    # The gateway has no room for the first response.
    with gateway("rest.keys=string", "idempotency.bytes=1") as target:
        deploy(target, ORDER)
        printed = [run_at(target, command), run_at(target, command)]
        expected = [*(f"4711 started as {key}" for key in instances(target, 4711)), "4711 needs a review"]
        check(printed == expected, f"{language} leaves an unknown outcome to a person", printed)
        check(unknown_outcomes(target) == 1, f"{language} does not repeat that call", unknown_outcomes(target))


def check_start_messages(command: list[str]) -> None:
    with gateway() as target, tempfile.TemporaryDirectory() as folder:
        model = Path(folder, "order.bpmn")
        model.write_text(STARTED_BY_MESSAGE)
        deploy(target, model)
        statuses = json.loads(run_at(target, command))
        # A retry with a key differs and gets INVALID_ARGUMENT. The copy without a key gets ALREADY_EXISTS.
        check(statuses == [[0, 3, 3], [0, 3, 3], [0, 6, 6]], "Node's repeated start messages are refused", statuses)
        until("each order starts", lambda: all(instances(target, order) for order in (1, 2, 3)))
        counts = [len(instances(target, order)) for order in (1, 2, 3)]
        check(counts == [1, 1, 1], "each of Node's start messages starts one instance", counts)


def main() -> None:
    for language, command in json.loads(os.environ["TEST_CLIENTS"]).items():
        check_lost_response(language, command)
        check_unknown_outcome(language, command)
        if language == "Java":
            check_unknown_outcome("Java over gRPC", [*command, "grpc"])
    if command := os.environ.get("TEST_START_MESSAGES"):
        check_start_messages(json.loads(command))


if __name__ == "__main__":
    main()
