"""Starts beegate processes on free loopback ports, for tests that need several or must signal them."""

import json
import os
import subprocess
import time
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from ports import free_port

TIMEOUT = 60


def request(url: str, body: Any = None, headers: dict[str, str] | None = None) -> Any:
    """Sends a GET, or a POST with a body, and returns the JSON response, if any."""
    data = None if body is None else json.dumps(body).encode()
    message = urllib.request.Request(url, data, {"Content-Type": "application/json", **(headers or {})})
    with urllib.request.urlopen(message, timeout=TIMEOUT) as response:
        return json.loads(response.read() or "null")


def until(what: str, probe: Callable[[], Any], seconds: float = TIMEOUT, pause: float = 0.1) -> Any:
    """Polls until the probe's result is true, and returns it."""
    deadline = time.monotonic() + seconds
    while not (found := probe()):
        assert time.monotonic() < deadline, f"not within {seconds} s: {what}"
        time.sleep(pause)
    return found


@dataclass
class Gateway:
    process: subprocess.Popen[bytes]
    grpc: str
    rest: str
    monitoring: str
    admin: str
    # The address at which other gateways join its embedded broker.
    contact: str


@contextmanager
def gateway(*settings: str, config: Path | None = None) -> Iterator[Gateway]:
    """Runs the binary in TEST_BINARY until the block ends, and yields once it is ready."""
    ports = {name: free_port() for name in ("grpc", "rest", "monitoring", "admin", "cluster")}
    internal = free_port()
    own = [f"{name}.{key}" for name, port in ports.items() for key in ("host=127.0.0.1", f"port={port}")]
    own += ["broker.command_port=0", f"broker.internal_port={internal}", "limits.max_queue_time=0s", "log.level=error"]
    arguments = [word for setting in [*own, *settings] for word in ("--set", setting)]
    if config:
        arguments.append(f"--config={config}")
    process = subprocess.Popen([os.environ["TEST_BINARY"], *arguments], env={}, cwd="/")
    url = lambda name: f"http://127.0.0.1:{ports[name]}"
    try:
        deadline = time.monotonic() + TIMEOUT
        while True:
            try:
                request(f"{url('monitoring')}/ready")
                break
            except OSError:
                if process.poll() is not None or time.monotonic() > deadline:
                    raise
                time.sleep(0.05)
        grpc, contact = f"127.0.0.1:{ports['grpc']}", f"127.0.0.1:{internal}"
        yield Gateway(process, grpc, url("rest"), url("monitoring"), url("admin"), contact)
    finally:
        process.kill()
        process.wait()


def unknown_outcomes(target: Gateway) -> int:
    """How many calls with an idempotency key were told that their outcome is unknown."""
    with urllib.request.urlopen(f"{target.monitoring}/metrics", timeout=TIMEOUT) as response:
        lines = response.read().decode().splitlines()
    series = 'beegate_idempotent_creations_total{outcome="unknown"} '
    return next(int(line.removeprefix(series)) for line in lines if line.startswith(series))


def member(broker: Gateway, name: str) -> list[str]:
    """The settings of a fleet member in front of the embedded broker of another process."""
    return [
        f"cluster.initial_contact_points={broker.contact}", "fleet.cluster_id=test", f"fleet.member_id={name}",
        "fleet.secret=only for this test",
    ]
