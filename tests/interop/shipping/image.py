"""Assembles a directory like the Dockerfile's image, without building or pulling an image."""

import json
import re
import shlex
import shutil
import subprocess
from pathlib import Path

BASE = "gcr.io/distroless/cc-debian12:nonroot"
# The libraries of that image: packages libc6, libgcc-s1 and libstdc++6.
LIBRARIES = re.compile(r"(ld-linux.*|lib(c|m|dl|rt|pthread|resolv|util|gcc_s|stdc\+\+))\.so\.\d+")
USERS = """root:x:0:0:root:/root:/sbin/nologin
nonroot:x:65532:65532:nonroot:/home/nonroot:/sbin/nologin
"""
BUILT = "/beegate/target/dist/beegate"


class Unusable(Exception):
    """The Dockerfile is inconsistent, or does not match the binary."""


def make(dockerfile, binary, root):
    """Fills the folder and returns the image's configuration."""
    text = re.sub(r"\\\n", " ", re.sub(r"(?m)^\s*#.*\n", "", dockerfile.read_text()))
    lines = [line.split(maxsplit=1) for line in text.splitlines() if line.strip()]
    last = max(number for number, line in enumerate(lines) if line[0] == "FROM")
    if lines[last][1] != BASE:
        raise Unusable(f"the last stage is not of {BASE}, whose content is known here")
    made = {"root": str(root), "folder": "/", "user": "65532"}
    made |= {"entry": [], "health": [], "ports": []}
    for folder in ("dev", "etc", "home/nonroot", "proc", "sys", "tmp"):
        (root / folder).mkdir(parents=True)
    (root / "etc/passwd").write_text(USERS)
    (root / "etc/nsswitch.conf").write_text("hosts: files dns\n")
    for name, rest in lines[last + 1 :]:
        if name == "COPY":
            source, target = [part for part in shlex.split(rest) if not part.startswith("--")]
            # The build stage has the repository in /beegate.
            file = dockerfile.parent / source.removeprefix("/beegate/")
            file = binary if source == BUILT else file
            if not file.is_file():
                raise Unusable(f"COPY {source}: there is no such file")
            (root / target.lstrip("/")).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(file, root / target.lstrip("/"))
        elif name == "WORKDIR":
            made["folder"] = rest
            (root / rest.lstrip("/")).mkdir(parents=True, exist_ok=True)
        elif name == "USER":
            made["user"] = rest
        elif name == "EXPOSE":
            made["ports"] = [port if "/" in port else f"{port}/tcp" for port in rest.split()]
        elif name == "ENTRYPOINT":
            made["entry"] = json.loads(rest)
        elif name == "HEALTHCHECK":
            made["health"] = json.loads(rest.split("CMD", 1)[1])
        else:
            raise Unusable(f"{name} is not known here")
    if not re.fullmatch(r"[1-9]\d*(:\d+)?", made["user"]):
        raise Unusable(f"USER {made['user']}: with runAsNonRoot Kubernetes accepts only a number")
    libraries(binary, root)
    return made


def libraries(binary, root):
    """Copies the binary's shared libraries to their expected paths."""
    output = subprocess.run(["ldd", binary], capture_output=True, text=True, check=True).stdout
    for path in re.findall(r"(/\S+) \(0x", output):
        if not LIBRARIES.fullmatch(Path(path).name):
            raise Unusable(f"the binary needs {path}, which the base image does not have")
        target = root / path.lstrip("/")
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(path, target)
