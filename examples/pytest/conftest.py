"""Fixtures that give each test its own broker."""

import asyncio
import json
import os
import subprocess
import time
from collections.abc import AsyncIterator, Iterator
from dataclasses import dataclass
from datetime import timedelta

import httpx
import pytest
from camunda_orchestration_sdk import CamundaAsyncClient

BEEGATE = os.environ.get("BEEGATE", "beegate")
TIMEOUT_SECONDS = 60


@dataclass
class Broker:
    rest: str
    monitoring: str

    def advance(self, duration: timedelta) -> None:
        """Moves the broker's clock, which fires the timers that become due."""
        offset = {"offsetMilli": duration // timedelta(milliseconds=1)}
        httpx.post(f"{self.monitoring}/actuator/clock/add", json=offset, timeout=60).raise_for_status()

    async def completed(self, key: str) -> None:
        """Waits until an instance has completed. Fails at once on an incident, with the instance's description."""
        deadline = time.monotonic() + TIMEOUT_SECONDS
        async with httpx.AsyncClient(base_url=self.rest, timeout=TIMEOUT_SECONDS) as http:
            while True:
                response = await http.get(f"/v2/process-instances/{key}")
                # With a search lag, as on a cluster, a new instance is not found yet.
                if response.status_code == 404 and time.monotonic() < deadline:
                    await asyncio.sleep(0.02)
                    continue
                instance = response.raise_for_status().json()
                if instance["state"] == "COMPLETED":
                    return
                if instance["hasIncident"] or instance["state"] != "ACTIVE" or time.monotonic() > deadline:
                    problem = "has an incident" if instance["hasIncident"] else "did not complete"
                    pytest.fail(f"the instance {problem}\n{self.describe(key)}", pytrace=False)
                await asyncio.sleep(0.02)

    def describe(self, key: str) -> str:
        """An instance's path, incidents, waits and variables."""
        return subprocess.check_output([BEEGATE, "instances", "describe", key, "--rest-address", self.rest], text=True)


@pytest.fixture
def broker() -> Iterator[Broker]:
    command = [BEEGATE, "dev", "--ephemeral"]
    # Leaving the block closes the broker's standard input, which stops it.
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout
        ready = process.stdout.readline()
        assert ready, "beegate did not start"
        addresses = json.loads(ready)
        yield Broker(addresses["rest"], addresses["monitoring"])


@pytest.fixture
async def client(broker: Broker) -> AsyncIterator[CamundaAsyncClient]:
    configuration = {"CAMUNDA_REST_ADDRESS": broker.rest, "CAMUNDA_AUTH_STRATEGY": "NONE"}
    async with CamundaAsyncClient(configuration=configuration) as client:
        yield client
