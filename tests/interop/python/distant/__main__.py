"""Runs scenes with distant clients: real TCP over a link with delay, a limited rate and loss.

    TEST_BINARY=BINARY python3 -m distant

The scenes mostly wait, so they run at once. They use a network namespace of their own, and are skipped without the
right to make one.
"""

import os
import subprocess
import sys
import tempfile
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import launcher

from .last_response import grpc_at_age, grpc_in_shutdown, rest_at_age, rest_in_shutdown
from .restart import restart
from .stage import SETTINGS, Stage, ip

SCENES = [grpc_at_age, rest_at_age, grpc_in_shutdown, rest_in_shutdown, restart]
# Set for the process that runs in the namespace.
INSIDE = "TEST_DISTANT_INSIDE"


def run_in_namespace() -> int:
    # No proxy can be reached from the namespace.
    environment = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
    # Debian has `ip` outside an ordinary user's path.
    environment["PATH"] += ":/usr/sbin"
    environment[INSIDE] = "1"
    unshare = ["unshare", "--net"]
    if os.geteuid() != 0:
        unshare.append("--map-root-user")

    make_device = [*unshare, "ip", "tuntap", "add", "mode", "tun"]
    trial = subprocess.run(make_device, env=environment, capture_output=True, text=True)
    if trial.returncode != 0:
        print(f"skipped: distant clients need the right to make a namespace with a TUN device: {trial.stderr.strip()}")
        return 0
    return subprocess.run([*unshare, sys.executable, "-m", "distant"], env=environment).returncode


def play(scene: Callable[[Stage], str], stage: Stage) -> str:
    with stage.cleanup:
        stage.deploy()
        return scene(stage)


def run_scenes() -> int:
    ip("link set lo up")
    # A busy connection's send buffer grows to this size by itself. Here it starts so, whatever the machine's speed.
    Path("/proc/sys/net/ipv4/tcp_wmem").write_text("4096 4194304 4194304")

    with ExitStack() as cleanup:
        link_program = Path(cleanup.enter_context(tempfile.TemporaryDirectory()), "link")
        source = Path(__file__).with_name("link.c")
        subprocess.run(["cc", "-std=gnu23", "-Wall", "-Wextra", source, "-o", link_program], check=True)
        broker = cleanup.enter_context(launcher.gateway(*SETTINGS, "broker.partitions=1"))
        threads = cleanup.enter_context(ThreadPoolExecutor(len(SCENES)))
        runs = {}
        for number, scene in enumerate(SCENES):
            stage = Stage(number, broker, link_program, ExitStack())
            runs[scene.__name__] = threads.submit(play, scene, stage)

    exit_code = 0
    for name, run in runs.items():
        error = run.exception()
        if error is None:
            print(f"ok: {name}: {run.result()}", flush=True)
        else:
            traceback.print_exception(error)
            print(f"not ok: {name}: {error}", flush=True)
            exit_code = 1
    return exit_code


if INSIDE in os.environ:
    sys.exit(run_scenes())
sys.exit(run_in_namespace())
