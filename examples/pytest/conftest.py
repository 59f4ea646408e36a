"""Fixtures that give each test its own broker."""

import json
import os
import subprocess
from collections.abc import AsyncIterator, Iterator
from dataclasses import dataclass
from datetime import timedelta

import httpx
import pytest
from camunda_orchestration_sdk import CamundaAsyncClient


@dataclass
class Broker:
    rest: str
    monitoring: str

    def advance(self, time: timedelta) -> None:
        """Moves the broker's clock, which fires the timers that become due."""
        offset = {"offsetMilli": time // timedelta(milliseconds=1)}
        httpx.post(f"{self.monitoring}/actuator/clock/add", json=offset, timeout=60).raise_for_status()


@pytest.fixture
def broker() -> Iterator[Broker]:
    command = [os.environ.get("BEEGATE", "beegate"), "dev", "--ephemeral"]
    # Leaving the block closes the broker's standard input, which stops it.
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        ready = process.stdout.readline()
        assert ready, "beegate did not start"
        addresses = json.loads(ready)
        yield Broker(addresses["rest"], addresses["monitoring"])


@pytest.fixture
async def client(broker: Broker) -> AsyncIterator[CamundaAsyncClient]:
    configuration = {"CAMUNDA_REST_ADDRESS": broker.rest, "CAMUNDA_AUTH_STRATEGY": "NONE"}
    async with CamundaAsyncClient(configuration=configuration) as client:
        yield client
