"""Runs the safe retries that the manual shows, and loses the first response of each.

TEST_CLIENTS maps each language to the command of a program. It starts the order 4711 at CAMUNDA_REST_ADDRESS, and
prints the instance's key last.
"""

import asyncio
import json
import os
import subprocess
from contextlib import suppress
from pathlib import Path
from urllib.parse import urlsplit

from checks import check
from launcher import Gateway, gateway, request

TIMEOUT_SECONDS = 120
ORDER = Path(__file__).parents[3] / "src/cli/arguments/order.bpmn"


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


def main() -> None:
    for language, command in json.loads(os.environ["TEST_CLIENTS"]).items():
        with gateway("rest.keys=string") as target:
            subprocess.run([os.environ["TEST_BINARY"], "deploy", "--address", target.grpc, ORDER], check=True)
            relay = LossyRelay(target)
            key = asyncio.run(run_through(relay, command))
            lost = relay.lost or b""
            check(lost.startswith(b"HTTP/1.1 200"), f"{language} loses a successful response", lost)
            instances = request(f"{target.rest}/v2/process-instances/search", {})["items"]
            keys = [instance["processInstanceKey"] for instance in instances]
            check(keys == [key], f"{language} learns of its only instance", (keys, key))
            names = [variable["name"] for variable in request(f"{target.rest}/v2/variables/search", {})["items"]]
            check(names == ["orderId"], f"{language}'s key is no variable of the instance", names)


if __name__ == "__main__":
    main()
