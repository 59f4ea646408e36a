"""Lists what Camunda's newest libraries have and beegate lacks, and fails if there is any.

    compare.py KNOWN NEWEST

Each folder has the Python SDK and the jars of pom.xml. Other suites show that beegate covers those in KNOWN.
"""

import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from zipfile import ZipFile

CONSTANT = r"static final [\w.$]+\.[A-Z][\w$]* ([A-Z_0-9]+);"
# What is read from a jar: the kind, the library, its classes, and their members as javap prints them.
MEMBERS = [
    ("intent", "zeebe-protocol", r"/record/intent/.*Intent", CONSTANT),
    ("record constant", "zeebe-protocol", r"/record/(ValueType|RejectionType|ErrorCode|value/\w+)", CONSTANT),
    ("record field", "zeebe-protocol", r"/record/value/(?!.*Immutable).*", r"abstract .* (?:get|is)(\w+)\(\)"),
]

# A kind, such as "intent", and a name.
Fact = tuple[str, str]


def of_sdk(folder: Path) -> Iterator[Fact]:
    for file in folder.rglob("camunda_orchestration_sdk/api/*/[a-z]*.py"):
        source = file.read_text()
        operation = re.findall(r'"method": "(\w+)"', source)[0].upper() + " " + re.findall(r'"url": "(.+?)"', source)[0]
        yield "operation", operation
        yield from (("parameter", f"{operation}?{name}") for name in re.findall(r'params\["(\w+)"\]', source))
    for file in folder.rglob("camunda_orchestration_sdk/models/[a-z]*.py"):
        for kind, pattern in ("REST field", r'd\.pop\w*\(\s*"(.+?)"'), ("REST constant", r'\n    [A-Z_0-9]+ = "(.+)"'):
            yield from ((kind, f"{file.stem}.{name}") for name in re.findall(pattern, file.read_text()))


def of_jars(folder: Path) -> Iterator[Fact]:
    for kind, library, classes, member in MEMBERS:
        (jar,) = folder.glob(f"{library}-[0-9]*.jar")
        names = [it.removesuffix(".class") for it in ZipFile(jar).namelist() if re.search(rf"{classes}\.class$", it)]
        listing = subprocess.check_output(["javap", "-cp", jar, *names], text=True)
        for owner, body in re.findall(r"(?:class|interface) [\w.$]*[.$](\w+).*\{\n([^}]*)", listing):
            yield from ((kind, f"{owner}.{name}") for name in re.findall(member, body))


def main() -> None:
    folders = [Path(argument) for argument in sys.argv[1:]]
    known, newest = ({*of_sdk(folder), *of_jars(folder)} for folder in folders)
    for folder in folders:
        libraries = [*folder.glob("zeebe-protocol*.jar"), *folder.rglob("camunda*-info")]
        print(f"# {folder.name}:", ", ".join(it.stem for it in libraries))
    # A new code generator must not look like a release without changes.
    if unread := {kind for kind, _ in known} - {kind for kind, _ in newest}:
        sys.exit(f"cannot read the newest libraries: no {', '.join(sorted(unread))}")
    lacking = sorted(newest - known)
    for kind, name in lacking:
        print(f"{kind}: {name}")
    print(f"# beegate lacks {len(lacking)} of {len(newest)}")
    sys.exit(1 if lacking else 0)


main()
