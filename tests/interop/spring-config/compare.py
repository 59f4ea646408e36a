"""Lets Spring Boot and beegate read generated layouts. beegate must find Spring's values or refuse the layout."""

import argparse
import collections
import contextlib
import functools
import os
import shutil
import subprocess
import sys
import tempfile
import tomllib
from collections.abc import Iterator
from pathlib import Path

from layouts import KEYS, Layout

# A gateway in front of a cluster, whose other settings do not depend on the layout.
GATEWAY = {"ZEEBE_GATEWAY_CLUSTER_INITIALCONTACTPOINTS": "127.0.0.1:26502", "BEEGATE_AUTHENTICATION_MODE": "none"}
BAD_CONFIGURATION = 78
SHARE_WITH_VALUES = 0.9

# The values by Spring's names, or the reason for a refusal.
Answer = dict[str, str] | str


def ask_spring(spring: subprocess.Popen[str], layout: Layout) -> Answer:
    fields = [f"{name}={value}" for name, value in (GATEWAY | layout.variables).items()]
    fields += [f"-D{name}={value}" for name, value in layout.options.items()]
    print("\t".join(fields), file=spring.stdin, flush=True)
    verdict, *rest = spring.stdout.readline().rstrip("\n").split("\t")
    if verdict not in ("values", "refused"):
        sys.exit(f"Spring Boot has stopped: {verdict!r}")
    return dict(field.split("=", 1) for field in rest) if verdict == "values" else rest[0]


def ask_beegate(binary: Path, folder: Path, variables: dict[str, str]) -> Answer:
    command = [binary, "--print-config"]
    done = subprocess.run(command, cwd=folder, env=GATEWAY | variables, capture_output=True, text=True, timeout=60)
    if done.returncode == BAD_CONFIGURATION:
        return done.stderr.strip()
    done.check_returncode()
    config = tomllib.loads(done.stdout)
    values = {name: functools.reduce(dict.get, key.split("."), config) for name, key in KEYS.items()}
    return {name: ",".join(value) if isinstance(value, list) else str(value) for name, value in values.items()}


@contextlib.contextmanager
def written(files: dict[str, str], folder: Path) -> Iterator[None]:
    """Keeps the folder itself, because it is the JVM's working directory."""
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(text.encode())
    yield
    for path in folder.iterdir():
        shutil.rmtree(path) if path.is_dir() else path.unlink()


def check_applications(binary: Path, folder: Path) -> None:
    """The files of a developer's own application change nothing for `dev`, and stop a start that does not read them."""
    printed = lambda: subprocess.check_output([binary, "--print-config", "dev"], cwd=folder, env={}, timeout=60)
    before = printed()
    for files in [
        {"application.yaml": "{server.port: 1, zeebe.gateway.cluster.initialContactPoints: '127.0.0.1:26502'}"},
        {"config/application.yml": "version: @project.version@"},
        {"config/application.properties": "server.port=1\nspring.config.import=configserver:"},
    ]:
        with written(files, folder):
            if printed() != before:
                sys.exit(f"beegate dev has read {files}")
            checked = subprocess.run([binary, "check"], cwd=folder, env={}, capture_output=True, timeout=60)
            if checked.returncode != BAD_CONFIGURATION:
                sys.exit(f"beegate would start without {files}")


def outcome(expected: Answer, found: Answer, defaults: dict[str, str]) -> str:
    if isinstance(found, str):
        return "both refuse" if isinstance(expected, str) else "beegate refuses"
    return "same values" if isinstance(expected, dict) and defaults | expected == found else "different"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for name in ["--beegate", "--java", "--oracle"]:
        parser.add_argument(name, type=lambda path: Path(path).absolute(), required=True)
    parser.add_argument("seeds", help="FIRST-LAST")
    arguments = parser.parse_args()
    first, last = map(int, arguments.seeds.split("-"))
    classes = os.pathsep.join(str(arguments.oracle / part) for part in ["classes", "libraries/*"])
    java = [arguments.java, "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", classes, "Oracle", *KEYS]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.DEVNULL, "text": True}
    counts = collections.Counter()
    with tempfile.TemporaryDirectory() as root, subprocess.Popen(java, cwd=root, **pipes) as spring:
        folder = Path(root)
        check_applications(arguments.beegate, folder)
        defaults = ask_beegate(arguments.beegate, folder, {})
        if isinstance(defaults, str):
            sys.exit(defaults)
        for seed in range(first, last + 1):
            layout = Layout(seed, root)
            options = " ".join(f"-D{name}={value}" for name, value in layout.options.items())
            variables = layout.variables | {"JAVA_TOOL_OPTIONS": options}
            with written(layout.files, folder):
                expected, found = ask_spring(spring, layout), ask_beegate(arguments.beegate, folder, variables)
            result = outcome(expected, found, defaults)
            counts[result] += 1
            if result != "same values" or first == last:
                print(f"seed {seed}: {result}\n  Spring:  {expected}\n  beegate: {found}")
            if first == last:
                print(variables, *(f"==> {name}\n{text}" for name, text in layout.files.items()), sep="\n")
    print(", ".join(f"{result}: {count}" for result, count in counts.most_common()))
    if counts["different"]:
        sys.exit("beegate has accepted layouts without finding Spring's values")
    if counts["same values"] < SHARE_WITH_VALUES * counts.total():
        sys.exit("beegate has refused too many layouts")


if __name__ == "__main__":
    main()
