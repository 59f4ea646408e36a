"""Starts servers on loopback for the suites with Keycloak and Kubernetes, and calls them."""

import contextlib
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request
from pathlib import Path

from tap import run

BINARY = os.environ["TEST_BINARY"]
# Free ports, which xtask has reserved.
PORTS = iter(map(int, os.environ["FREE_PORTS"].split()))
# Enough for a JVM to start on a busy machine.
TIMEOUT = 600
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def fetch(url, token=None, body=None, method=None):
    """Returns the status and the text of a response. The status is 0 without one. Bytes are sent as a form."""
    headers = {"Authorization": f"Bearer {token}"} if token else {}
    if isinstance(body, dict):
        headers["Content-Type"], body = "application/json", json.dumps(body).encode()
    try:
        with OPENER.open(urllib.request.Request(url, body, headers, method=method), timeout=120) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()
    except OSError as error:
        return 0, str(error)


def must(command, **more):
    """Returns the output of a command that has to succeed."""
    code, out, error = run(command, **more)
    if code != 0:
        raise RuntimeError(f"{command} exited with {code}:\n{out}{error}")
    return out


class Servers(contextlib.ExitStack):
    """A temporary folder, and processes that end with it."""

    def __init__(self):
        super().__init__()
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
        self.folder = Path(self.enter_context(tempfile.TemporaryDirectory(prefix="beegate-servers-")))
        self.logs = {}

    def start(self, name, command, env=None):
        log = self.folder / f"{name}.log"
        with log.open("w") as out:
            process = subprocess.Popen(command, stdout=out, stderr=out, cwd=self.folder, env=env, process_group=0)
        self.logs[process] = log
        self.callback(self.stop, process)
        return process

    def stop(self, process):
        if self.logs.pop(process, None) and process.poll() is None:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()

    def until(self, what, condition, timeout=120):
        """Waits for a condition. It gives up at once if a server exits."""
        deadline = time.monotonic() + timeout
        while not condition():
            exited = [log for process, log in self.logs.items() if process.poll() is not None]
            if exited or time.monotonic() > deadline:
                logs = "".join(f"\n{log.name}:\n{log.read_text()[-1500:]}" for log in exited or self.logs.values())
                raise RuntimeError(f"gave up waiting until {what}{logs}")
            time.sleep(0.3)


class Gateway:
    """A gateway with its embedded broker, and these keys of `[authentication]`."""

    def __init__(self, servers, **authentication):
        names = ["grpc.", "rest.", "monitoring.", "admin.", "cluster.", "broker.command_", "broker.internal_"]
        ports = {f"{name}port": next(PORTS) for name in names}
        self.grpc, self.rest, self.monitoring, *_ = ports.values()
        settings = ports | {f"{name.split('.')[0]}.host": "127.0.0.1" for name in names}
        settings |= {"authentication.timeout": "60s", "limits.max_queue_time": "0s"}
        settings |= {f"authentication.{key}": value for key, value in authentication.items()}
        command = [BINARY, *(f"--set={key}={value}" for key, value in settings.items())]
        self.log = servers.logs[servers.start(f"beegate-{self.grpc}", command, env={})]
        # Not `/ready`, which also waits for the identity provider.
        leaders = "actuator/health/gatewayPartitionLeaderAwareness"
        servers.until("the gateway has its leaders", lambda: self.probe(leaders)[0] == 200)
        servers.until("its ports are open", lambda: self.probe("startup")[0] == 200)

    def probe(self, name):
        return fetch(f"http://127.0.0.1:{self.monitoring}/{name}")

    def call(self, token):
        return fetch(f"http://127.0.0.1:{self.rest}/v2/topology", token)

    def verify(self, variables, *arguments):
        return verify(f"127.0.0.1:{self.grpc}", f"127.0.0.1:{self.rest}", variables, *arguments)


def verify(grpc, rest, variables, *arguments):
    """Returns the exit code and the output of `beegate verify`."""
    command = [BINARY, "verify", f"--address={grpc}", f"--rest-address={rest}", "--timeout=60s", "--wait=60s"]
    code, out, error = run([*command, *arguments], env=variables)
    return code, out + error
