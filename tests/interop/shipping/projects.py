"""Installs the packages into empty projects, without a registry, and uses them."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import threading
from collections.abc import Callable
from pathlib import Path

from tap import missing, report, run

ROOT = Path(__file__).resolve().parents[3]
DEADLINE = 90
# A test suite that runs until it gets a signal, and then exits with 40 plus its number.
WAITING_SUITE = """
import signal, sys
awaited = {signal.SIGINT, signal.SIGTERM}
signal.pthread_sigmask(signal.SIG_BLOCK, awaited)
print("the suite waits", flush=True)
sys.exit(40 + signal.sigwait(awaited))
"""


def stop_suite(beegate: list, project: Path, stop: Callable[[int], None]) -> tuple[int, str]:
    """Calls `stop` with the id of a process that runs a suite. Returns its exit code and output."""
    # If this runs as a background job, SIGINT is ignored, and the command would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    command = [*beegate, "test", "--", sys.executable, "-c", WAITING_SUITE]
    streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    output = ""
    with subprocess.Popen(command, cwd=project, start_new_session=True, text=True, **streams) as process:
        watchdog = threading.Timer(DEADLINE, os.killpg, [process.pid, signal.SIGKILL])
        watchdog.start()
        for line in process.stdout:
            output += line
            if line == "the suite waits\n":
                stop(process.pid)
        watchdog.cancel()
    return process.returncode, output


def use(name: str, beegate: list, project: Path) -> None:
    """Runs a project's tests with the installed command."""
    code, out, error = run([*beegate, "example", name], cwd=project)
    report(code == 0, f"{name}: the command writes an example", out + error)
    code, out, error = run([*beegate, "test", name], cwd=project)
    report(code == 0 and "3 passed, 0 failed" in out, f"{name}: its tests pass", out + error)
    code, out, error = run([*beegate, "test", "--", "sh", "-c", "exit 7"], cwd=project / name)
    report(code == 7, f"{name}: an exit code passes through", f"{code}: {out}{error}")

    # A terminal sends Ctrl-C to the whole group, and a CI runner may stop only the first process.
    code, output = stop_suite(beegate, project / name, lambda pid: os.killpg(pid, signal.SIGINT))
    report(code == 40 + signal.SIGINT, f"{name}: Ctrl-C passes through", f"{code}: {output}")
    for sent in (signal.SIGINT, signal.SIGTERM):
        code, output = stop_suite(beegate, project / name, lambda pid, sent=sent: os.kill(pid, sent))
        report(code == 40 + sent, f"{name}: {sent.name} passes through", f"{code}: {output}")


def script(archive: Path, project: Path) -> None:
    """Runs the manual's script for Maven and Gradle, with the archive's folder as the release."""
    [text] = re.findall(r"(?s)#!/bin/sh\n.*?(?=```)", (ROOT / "docs/development/releasing.md").read_text())
    (project / "beegatew").write_text(re.sub(r"https://\S+", archive.parent.resolve().as_uri(), text))
    (project / "beegate.sha256").write_text(f"{'0' * 64}  {archive.name}\n")
    code, out, error = run(["sh", project / "beegatew", "--version"])
    report(code != 0 and "FAILED" in error, "the script for Maven refuses a wrong checksum", out + error)
    shutil.copy(archive.with_name("SHA256SUMS"), project / "beegate.sha256")
    code, out, error = run(["sh", project / "beegatew", "--version"])
    report(code == 0 and out.startswith("beegate "), "and runs the archive with the right one", out + error)


def wheel(file: Path, project: Path) -> None:
    """Installs the wheel into a virtual environment."""
    venv = project / ".venv"
    subprocess.run([sys.executable, "-m", "venv", venv], check=True)
    code, out, error = run([venv / "bin/pip", "install", "--no-index", file])
    report(code == 0, "pip installs the wheel", out + error)
    has_schema = (venv / "share/beegate/config.schema.json").is_file()
    report(has_schema and any(venv.rglob("THIRD-PARTY-LICENSES")), "it has the schema and the licences")
    use("wheel", [venv / "bin/beegate"], project)


def npm(file: Path, project: Path) -> None:
    """Adds the npm package as a development dependency."""
    if missing("npm"):
        return
    (project / "package.json").write_text('{"scripts": {"test": "beegate test npm"}}')
    options = ["--offline", "--ignore-scripts", "--cache", project / ".cache"]
    code, out, error = run(["npm", "install", "--save-dev", *options, file], cwd=project)
    report(code == 0, "npm installs the package", out + error)
    package = project / "node_modules/beegate"
    files = [package / "config.schema.json", package / "THIRD-PARTY-LICENSES"]
    report(all(file.is_file() for file in files), "it has the schema and the licences")

    beegate = project / "node_modules/.bin/beegate"
    use("npm", [beegate], project)
    code, out, error = run(["npm", "test", *options], cwd=project)
    report(code == 0 and "3 passed, 0 failed" in out, "a script of the project finds the command", out + error)
    # As on Windows.
    use("npm without execve", ["node", "--import", "data:text/javascript,delete process.execve", beegate], project)

    [binary] = package.glob("*/beegate")
    shutil.rmtree(binary.parent)
    code, _, error = run([beegate, "--version"])
    report(code == 1 and f"no binary for {binary.parent.name}" in error, "a missing platform is named", error)

    # What is left becomes the package of another platform.
    manifest = json.loads((package / "package.json").read_text())
    report(manifest["os"] + manifest["cpu"] == binary.parent.name.split("-"), "the package declares its platform")
    other = shutil.copytree(package, project / "other/package")
    (other / "package.json").write_text(json.dumps(manifest | {"os": ["aix"], "cpu": ["ppc64"]}))
    (other / "aix-ppc64").mkdir()
    (other / "aix-ppc64/beegate").touch()
    subprocess.run(["tar", "-czf", "other.tgz", "-C", "other", "package"], cwd=project, check=True)
    code, _, error = run(["npm", "install", "--save-dev", *options, "./other.tgz"], cwd=project)
    report(code != 0 and "EBADPLATFORM" in error, "npm refuses that of another platform", error)

    subprocess.run([ROOT / "deploy/npm/combine.sh", "all.tgz", file, "other.tgz"], cwd=project, check=True)
    code, out, error = run(["npm", "install", "--save-dev", *options, "./all.tgz"], cwd=project)
    report(code == 0 and len(list(package.glob("*/beegate"))) == 2, "the combined package installs", out + error)
    report(run([beegate, "--version"])[0] == 0, "and runs")
