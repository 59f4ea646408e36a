"""Runs the commands of the README, the getting-started pages, the guides and two more pages with TEST_BINARY."""

import argparse
import contextlib
import dataclasses
import os
import re
import select
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from steps import Commands, Excerpt, Failure, Save, Step, first_missing, read

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
README = ROOT / "README.md"
WORKERS = ROOT / "docs/getting-started/first-worker.md"
SECURE = ROOT / "docs/guides/secure.md"
OTHER_PAGES = [ROOT / "docs" / page for page in ("concepts/idempotency.md", "concepts/routing.md", "reference/apis.md")]
DEADLINE = 180.0  # Some steps install a client library.
DEFAULT_PORTS = (26500, 26502, 8080, 9600, 9601)
RELEASE = "BEEGATE_BROKER_CAMUNDA_VERSION"  # With it, the pages run for an older release.


class Shell:
    """One bash for all steps of a page, so that variables and the working directory carry over."""

    def __init__(self, directory: Path, scripts: Path, environment: dict[str, str], deadline: float) -> None:
        self.scripts = scripts
        self.deadline = deadline
        self.groups: list[int] = []
        self.logs: dict[int, Path] = {}
        # Background blocks get an input that stays open, like a terminal.
        self.terminal = os.pipe()
        # If this runs as a background job, SIGINT is ignored, and bash would inherit that.
        signal.signal(signal.SIGINT, signal.default_int_handler)
        self.bash = subprocess.Popen(
            ["bash"],
            cwd=directory,
            env=environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            pass_fds=self.terminal[:1],
            start_new_session=True,
            text=True,
        )
        self.ask(f"source '{HERE / 'shell.sh'}'; echo 0")

    def ask(self, command: str) -> int:
        """Sends a command that prints one number, and returns that number."""
        assert self.bash.stdin and self.bash.stdout
        print(command, file=self.bash.stdin, flush=True)
        if not select.select([self.bash.stdout], [], [], self.deadline)[0]:
            raise Failure(f"the commands did not end within {self.deadline:.0f} s")
        answer = self.bash.stdout.readline()
        if not answer:
            raise Failure("the commands ended the shell")
        return int(answer)

    def run(self, script: str, log: Path) -> int:
        """Runs a script and returns the status of its first failing command."""
        path = log.with_suffix(".sh")
        path.write_text(script)
        return self.ask(f"guides_run '{path}' </dev/null >'{log}' 2>&1; echo $guides_status")

    def start(self, step: Commands, log: Path) -> int:
        """Starts commands in the background and returns their process group."""
        path = log.with_suffix(".sh")
        path.write_text(step.script)
        self.groups.append(self.ask(f"guides_start '{path}' <&{self.terminal[0]} >'{log}' 2>&1; echo $!"))
        self.logs[step.line] = log
        return self.groups[-1]

    def close(self) -> None:
        """Kills everything that the page started."""
        for group in [*self.groups, self.bash.pid]:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(group, signal.SIGKILL)
        self.bash.communicate()
        for end in self.terminal:
            os.close(end)


def wait(problem: Callable[[], str | None], deadline: float) -> None:
    """Repeats a check until it finds no problem."""
    end = time.monotonic() + deadline
    while found := problem():
        if time.monotonic() > end:
            raise Failure(f"after {deadline:.0f} s, {found}")
        time.sleep(0.1)


def wrong_output(step: Commands, log: Path) -> str | None:
    output = log.read_text(errors="replace")
    for expected in step.expected:
        if missing := first_missing(expected, output):
            return f"the output lacks: {missing}"
    return None


def run_in_foreground(step: Commands, shell: Shell, log: Path) -> None:
    def problem() -> str | None:
        status = shell.run(step.script, log)
        if (status != 0) != (step.mode == "fails"):
            return f"the exit status is {status}"
        return wrong_output(step, log)

    if step.mode == "retry":
        wait(problem, shell.deadline)
    elif found := problem():
        raise Failure(found)


def run_in_background(step: Commands, shell: Shell, log: Path) -> None:
    job = shell.start(step, log)

    def problem() -> str | None:
        ended = shell.ask(f"kill -0 {job} 2>/dev/null; echo $?") != 0
        holds = shell.run(step.condition, shell.scripts / "condition.log") == 0
        found = wrong_output(step, log) if holds else f"`{step.condition}` fails"
        if found and ended:
            raise Failure(f"the commands have ended, and {found}")
        return found

    wait(problem, shell.deadline)


def run_step(step: Step, shell: Shell, log: Path) -> None:
    try:
        if isinstance(step, Save):
            saved = log.with_suffix(".saved")
            saved.write_text(step.text)
            if shell.run(f"mkdir -p \"$(dirname '{step.path}')\"; cp '{saved}' '{step.path}'", log) != 0:
                raise Failure(f"cannot save {step.path}")
        elif isinstance(step, Excerpt):
            if missing := first_missing(step.lines, (ROOT / step.path).read_text()):
                raise Failure(f"{step.path} lacks: {missing}")
        elif step.mode == "background":
            run_in_background(step, shell, log)
        else:
            run_in_foreground(step, shell, log)
    except Failure as failure:
        report = f"line {step.line}: {failure}"
        for line, path in {**shell.logs, step.line: log}.items():
            if path.exists():
                output = path.read_text(errors="replace").splitlines()[-40 if line == step.line else -8 :]
                report += "\n".join([f"\n--- output of line {line}", *output])
        raise Failure(report) from None


def copy_repository(to: Path) -> None:
    listed = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    for name in subprocess.check_output(listed, cwd=ROOT, text=True).split("\0"):
        if (ROOT / name).is_file():
            (to / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, to / name)


def run_steps(steps: list[Step], binary: Path, empty: bool, deadline: float = DEADLINE) -> None:
    """Runs the steps in a scratch directory: an empty one, or a copy of the repository."""
    with tempfile.TemporaryDirectory(prefix="beegate-guide-") as temporary:
        directory, scripts, programs = (Path(temporary, name) for name in ("work", "scripts", "bin"))
        for folder in (directory, scripts, programs):
            folder.mkdir()
        if not empty:
            copy_repository(directory)
        (programs / "beegate").symlink_to(binary)
        # These variables would configure beegate and the clients.
        environment = {name: value for name, value in os.environ.items() if not re.match("BEEGATE|CAMUNDA|ZEEBE", name)}
        if RELEASE in os.environ:
            environment[RELEASE] = os.environ[RELEASE]
        environment["PATH"] = f"{programs}:{environment['PATH']}"
        with contextlib.closing(Shell(directory, scripts, environment, deadline)) as shell:
            for number, step in enumerate(steps):
                run_step(step, shell, scripts / f"{number}.log")


def port_in_use() -> str | None:
    for port in DEFAULT_PORTS:
        with socket.socket() as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                return f"port {port} is in use, and the pages need the default ports"
    return None


def typed_into_zsh(step: Step) -> Step:
    """Gives a block that readers see to a new zsh. Its variables do not reach the next block."""
    if isinstance(step, Commands) and step.visible:
        return dataclasses.replace(step, script=f"guides_zsh {shlex.quote(step.script)}")
    return step


def run_page(page: Path, options: argparse.Namespace) -> str:
    text = page.read_text()
    if (reason := re.search(r"<!-- not run: (.*?)-->", text, re.DOTALL)) and page.parent.name != "guides":
        return f"not run: {reason[1].strip()}"
    steps = read(text, options.section)
    if options.zsh:
        steps = [typed_into_zsh(step) for step in steps]
    if options.empty:
        steps.insert(0, Save(0, "config.toml", page.with_name("config.toml").read_text()))
    result = run_timed(steps, options.empty)
    if page.resolve() == WORKERS and not options.section:
        # A reader who comes from the README or secure.md keeps its gateway, and skips the page's first step.
        start = read(README.read_text(), ["Run a process", "Call it over REST and gRPC"])
        again = [*start, *steps[1:], *secured_gateway(), *steps[1:]]
        try:
            result += f"; with the gateways of the README and secure.md, {run_timed(again, options.empty)}"
        except Failure as failure:
            raise Failure(f"with the gateways of the README and secure.md, {failure}") from None
    return result


def secured_gateway() -> list[Step]:
    """Replaces the running worker and gateway with the gateway of secure.md, and keeps the installed SDKs."""
    guide, _other_modes = SECURE.read_text().split("## Other modes")
    stop = Commands(0, "stop; stop", visible=False, mode="", condition="", expected=[])
    # The SDKs are in the parent directory, where no file has the admin token. npm must stay offline, because the
    # guide replaces NODE_EXTRA_CA_CERTS, without which a private registry may not be trusted.
    script = "export BEEGATE_ADMIN_TOKEN=$(cat admin-token.txt) npm_config_offline=true; cd .."
    return [stop, *read(guide), dataclasses.replace(stop, script=script)]


def run_timed(steps: list[Step], empty: bool) -> str:
    wait(port_in_use, DEADLINE)
    began = time.monotonic()
    run_steps(steps, Path(os.environ["TEST_BINARY"]).resolve(strict=True), empty)
    return f"{len(steps)} steps passed in {time.monotonic() - began:.0f} s"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("pages", nargs="*", type=Path, help="by default, all of them")
    parser.add_argument("--empty", action="store_true", help="copy only the config.toml that is beside the page")
    parser.add_argument("--section", action="append", default=[], metavar="HEADING", help="run only these sections")
    parser.add_argument("--zsh", action="store_true", help="type each block into an interactive zsh without settings")
    options = parser.parse_args()
    manual = [*sorted(ROOT.glob("docs/getting-started/*.md")), *sorted(ROOT.glob("docs/guides/*.md")), *OTHER_PAGES]
    failed = False
    for page in options.pages or [README, *manual]:
        try:
            result = run_page(page, options)
        except Failure as failure:
            result, failed = f"FAILED: {failure}", True
        shell = " in zsh" if options.zsh else ""
        print(f"{os.path.relpath(page)}{shell}: {result}", flush=True)
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())
