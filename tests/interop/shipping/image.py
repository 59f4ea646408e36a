"""Assembles a directory like the Dockerfile's image, without building or pulling an image."""

import json
import os
import re
import shlex
import shutil
import subprocess

BASE = "gcr.io/distroless/static-debian13:nonroot"
USERS = """root:x:0:0:root:/root:/sbin/nologin
nonroot:x:65532:65532:nonroot:/home/nonroot:/sbin/nologin
"""
# Where the build stage unpacks the archive. packages.py checks that it has the files taken from there.
UNPACKED = "/unpacked/$TARGETARCH/"


class Unusable(Exception):
    """The Dockerfile is inconsistent."""


def make(dockerfile, binary, root):
    """Fills the folder and returns the image's configuration."""
    text = re.sub(r"\\\n", " ", re.sub(r"(?m)^\s*#.*\n", "", dockerfile.read_text()))
    lines = [line.split(maxsplit=1) for line in text.splitlines() if line.strip()]
    last = max(number for number, line in enumerate(lines) if line[0] == "FROM")
    # The last stage extends `base`, which must be the image unchanged.
    if lines[last - 1 : last + 1] != [["FROM", f"{BASE} AS base"], ["FROM", "base"]]:
        raise Unusable(f"the last stage is not of {BASE}, whose content is known here")
    made = {"root": str(root), "folder": "/", "user": "65532"}
    made |= {"entry": [], "health": [], "ports": [], "volumes": [], "environment": {}}
    for folder in ("dev", "etc", "home/nonroot", "proc", "sys", "tmp"):
        (root / folder).mkdir(parents=True)
    (root / "etc/passwd").write_text(USERS)
    (root / "etc/nsswitch.conf").write_text("hosts: files dns\n")
    for name, rest in lines[last + 1 :]:
        if name == "COPY":
            source, *_, target = [part for part in shlex.split(rest) if not part.startswith("--")]
            if source == UNPACKED + "beegate":
                (root / target.lstrip("/")).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(binary, root / target.lstrip("/"))
            elif "--from=base" in rest.split():
                folder = root / target.lstrip("/")
                shutil.copytree(root / source.lstrip("/"), folder)
                if owner := re.search(r"--chown=(\d+):(\d+)", rest):
                    os.chown(folder, int(owner[1]), int(owner[2]))
        elif name == "WORKDIR":
            made["folder"] = rest
            (root / rest.lstrip("/")).mkdir(parents=True, exist_ok=True)
        elif name == "ENV":
            made["environment"] |= dict(pair.split("=", 1) for pair in shlex.split(rest))
        elif name == "VOLUME":
            made["volumes"] += rest.split()
        elif name == "USER":
            made["user"] = rest
        elif name == "EXPOSE":
            made["ports"] = [port if "/" in port else f"{port}/tcp" for port in rest.split()]
        elif name == "ENTRYPOINT":
            made["entry"] = json.loads(rest)
        elif name == "HEALTHCHECK":
            made["health"] = json.loads(rest.split("CMD", 1)[1])
        elif name != "ARG":
            raise Unusable(f"{name} is not known here")
    if not re.fullmatch(r"[1-9]\d*(:\d+)?", made["user"]):
        raise Unusable(f"USER {made['user']}: with runAsNonRoot Kubernetes accepts only a number")
    libraries(binary, root)
    return made


def libraries(binary, root):
    """Copies the shared libraries of a developer's binary. The shipped one has none."""
    output = subprocess.run(["ldd", binary], capture_output=True, text=True).stdout
    paths = re.findall(r"(/\S+) \(0x", output)
    if paths:
        paths.append("/etc/ld.so.cache")  # It finds those outside the default folders.
    for path in paths:
        target = root / path.lstrip("/")
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(path, target)
