"""Checks configurations against docs/reference/config.schema.json with Taplo, which editors use too.

    python3 tests/interop/shipping/schema.py TAPLO
"""

import re
import sys
import tempfile
import textwrap
from collections.abc import Iterator
from pathlib import Path

from tap import finish, report, run

ROOT = Path(__file__).resolve().parents[3]
SCHEMA = ROOT / "docs/reference/config.schema.json"
# Other spellings that beegate accepts.
VALID = [
    "grpc.max_message_size = 4194304",
    "cluster.request_timeout = 15000",
    'cluster.initial_contact_points = "zeebe-0:26502"',
    'authentication.mode = "OIDC"',
    'log.level = "DEBUG"',
    'broker.camunda_version = "8.8.3"',
    "broker.camunda_version = 8.8",
    "broker.camunda_version = 8.10",
    "tracing.sampling = 1",
    "fleet.admit_unauthenticated = true",
]
# Each with a word that the error must have.
INVALID = [
    ("[grpc]\nprot = 26500", "'prot' was unexpected"),
    ("[gprc]\nport = 26500", "'gprc' was unexpected"),
    ("[grpc.tls]\nenable = true", "'enable' was unexpected"),
    ('[[authentication.users]]\npassword = "demo"', "'password' was unexpected"),
    ('[grpc]\nport = "26500"', "integer"),
    ('[authentication]\nmode = "oicd"', "is not one of"),
    ('[broker]\ncamunda_version = "8.5.0"', "8.5.0"),
]


def shipped() -> Iterator[tuple[str, str]]:
    """The name and text of each configuration in the repository and the manual."""
    for name in ["config.toml", "deploy/systemd/config.toml", "src/config/defaults.toml"]:
        yield name, (ROOT / name).read_text()
    yield "the examples in config.toml", re.sub(r"(?m)^#(?=\w)", "", (ROOT / "config.toml").read_text())
    for manifest in sorted(ROOT.glob("deploy/kubernetes/*.yaml")):
        [indented] = re.findall(r"config\.toml: \|\n((?: {4}.*\n|\n)+)", manifest.read_text())
        yield manifest.name, textwrap.dedent(indented)
    for page in sorted(ROOT.glob("docs/**/*.md")):
        for block in re.findall(r"(?s)```toml\n(.*?)```", page.read_text()):
            if "[tool." in block:  # pyproject.toml
                continue
            if re.search(r"(?m)^\s*\[", block):  # Without a section, it is a part of another example.
                yield f"an example in {page.relative_to(ROOT)}", block


def check(text: str) -> tuple[bool, str]:
    """Returns whether Taplo accepts a configuration, and its messages."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "config.toml").write_text(text)
        code, out, error = run([sys.argv[1], "check", "--schema", SCHEMA.as_uri(), "config.toml"], cwd=folder)
    return code == 0, out + error


def main() -> None:
    for name, text in [*shipped(), *zip(VALID, VALID)]:
        accepted, messages = check(text)
        report(accepted, f"the schema accepts {name}", messages)
    for text, expected in INVALID:
        accepted, messages = check(text)
        report(not accepted and expected in messages, f"the schema rejects {text!r}", messages)
    finish()


if __name__ == "__main__":
    main()
