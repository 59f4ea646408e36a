#!/usr/bin/env python3
r"""Tests the shipped files: the systemd unit, the Kubernetes manifest, the Helm chart, the Docker files.

    TEST_BINARY=target/release/beegate python3 tests/interop/shipping/shipping.py [MANIFEST]

The unit runs under a systemd of its own. The manifest is decoded strictly; then its pod runs as a
node of Kubernetes would run it, with the binary in a root folder made like the image, in front of
an embedded broker in a network of its own. Needs root, Linux, Go, Helm, Compose, systemd, iproute2 and util-linux;
missing tools are reported.

Another MANIFEST with one Deployment replaces ours; `-` is standard input. To test the
official chart with our values, run in its directory:

    helm template camunda . --values …/deploy/helm/values.yaml \
        --show-only 'templates/zeebe-gateway/*.yaml' | python3 …/shipping.py -
"""

import json
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

import helm
import image
import service
from tap import finish, missing, report, run, skip

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
UNIT = ROOT / "deploy/systemd/beegate.service"
# The maximum rating of `systemd-analyze security`, times ten: 10 is "exposed", 100 the worst.
EXPOSURE = 12


def unit(binary, folder):
    """Checks that the unit has no warnings, sandboxes the service, and runs it."""
    if missing("systemd-analyze"):
        return None
    # The program must exist, but it is not installed at the unit's path.
    copy = folder / UNIT.name
    copy.write_text(UNIT.read_text().replace("/usr/local/bin/beegate", str(binary)))
    code, out, error = run(["systemd-analyze", "verify", "--man=no", copy])
    # The output may also mention other units of this machine.
    complaints = [line for line in (out + error).splitlines() if UNIT.name in line]
    report(code == 0 and not complaints, "systemd accepts the unit", "\n".join(complaints) or error)
    offline = ["--offline=yes", "--no-pager", f"--threshold={EXPOSURE}"]
    code, out, error = run(["systemd-analyze", "security", *offline, copy])
    if "unrecognized option" in error:
        return skip("systemd-analyze is too old to rate a unit that is not installed")
    verdict = re.search(r"exposure level.*?: ([0-9.]+)", out)
    says = f"its exposure is {verdict[1]}, at most {EXPOSURE / 10}" if verdict else "it is rated"
    report(code == 0, says, "\n".join(line for line in out.splitlines() if "✗" in line) + error)
    if os.geteuid() != 0:
        return skip("only root can start a systemd")
    if missing("unshare", "nsenter", "pivot_root", "ip"):
        return None
    try:
        return service.run(report, binary, UNIT, folder)
    except OSError as error:
        return skip(str(error))


def decoded(manifest):
    """The objects of a manifest, or None if an API server would reject it."""
    if missing("go"):
        return None
    cache = Path(os.environ.get("XTASK_CACHE") or Path.home() / ".cache/beegate")
    cache.mkdir(parents=True, exist_ok=True)
    program = cache / "shipping-manifest"
    build = ["go", "build", "-C", HERE, "-mod=readonly", "-o", program, "."]
    for _ in range(3):  # The first time it downloads, which may fail.
        code, out, error = run(build, env={**os.environ, "CGO_ENABLED": "0"})
        if code == 0:
            break
    if code != 0:
        report(False, "the decoder is built", out + error)
        return None
    code, out, error = run([program], input=manifest)
    report(code == 0, "the manifest is decoded strictly, and its references resolve", error)
    return json.loads(out) if code == 0 else None


def beside():
    """The manifests for running beside the official chart's pods, in the order they are applied."""
    files = ("beegate.yaml", "orchestration.yaml", "orchestration-oidc.yaml")
    return "---\n".join((ROOT / "deploy/kubernetes" / file).read_text() for file in files)


def orchestration(binary, folder):
    """Checks the manifests for the official chart, and each configuration in them."""
    objects = decoded(beside())
    if objects:
        configs = [found for found in objects if found["kind"] == "ConfigMap"]
        config = folder / "orchestration.toml"
        for number, found in enumerate(configs, 1):
            config.write_text(found["data"]["config.toml"])
            code, out, error = run([binary, "--config", config, "check", "--strict"], env={})
            report(code == 0, f"configuration {number} of the manifests is valid", out + error)


def pod(objects, ours, binary, folder):
    """Runs the manifest's pod and checks that it behaves as declared."""
    if os.geteuid() != 0:
        skip("only root can run the pod")
        return
    if missing("unshare", "nsenter", "ip", "mount", "ldd"):
        return
    try:
        made = image.make(ROOT / "Dockerfile", binary, folder / "root")
    except image.Unusable as error:
        report(False, "the Dockerfile makes an image", str(error))
        return
    report(True, "the Dockerfile makes an image")
    code, _, error = run([binary, "check"], env=made["environment"], cwd=folder)
    report(code == 78 and "dev --ip 0.0.0.0" in error, "without settings, the image names what to run", error)
    data = folder / "root/data"
    report(data.is_dir() and data.stat().st_uid == int(made["user"].split(":")[0]), "its user owns /data")
    report(made["volumes"] == [made["environment"].get("STATE_DIRECTORY")], "its folder for job rules is a volume")
    (folder / "node.json").write_text(json.dumps({"objects": objects, "ours": ours, "image": made}))
    # Every process started in the namespaces exits with it.
    apart = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
    command = [*apart, sys.executable, HERE / "node.py", folder]
    node = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
    ended = False
    try:
        for line in node.stdout:
            passed, what, details = json.loads(line)
            ended = what == "end"
            if not ended:
                report(passed, what, details)
        node.wait()
    finally:
        node.kill()
    if node.returncode != 0 or not ended:
        report(False, "the pod was tested to the end", f"exit code {node.returncode}")


def chart(binary: Path, folder: Path) -> None:
    """Checks our chart, and runs the pod and the test hook that it renders by default and for the guide."""
    if missing("helm", "docker-compose"):
        return
    folder.mkdir()
    helm.compose(report, binary, folder)
    helm.compose_beside_cluster(report, binary, folder)
    helm.check(report, decoded)
    helm.check_replacement(report, binary, folder / "replacement")
    image_tag = "beegate:" + run([binary, "--version"])[1].split()[1]
    report(f'image: "{image_tag}"' in helm.render({}), "the chart's default image has the binary's version")
    tls = folder / "tls.yaml"
    tls.write_text(re.search(r"### TLS.*?```yaml(.*?)```", (ROOT / "deploy/README.md").read_text(), re.S)[1])
    for name, manifest in [("defaults", helm.render({})), ("guide", helm.render(helm.GUIDE, f"--values={tls}"))]:
        if objects := decoded(manifest):
            (folder / name).mkdir()
            pod(objects, True, binary, folder / name)


def main():
    binary = Path(os.environ.get("TEST_BINARY") or ROOT / "target/release/beegate").resolve()
    if not binary.is_file():
        sys.exit(f"{binary} does not exist: build it, or name another in TEST_BINARY")
    named = sys.argv[1] if len(sys.argv) > 1 else ROOT / "deploy/kubernetes/beegate.yaml"
    manifest = sys.stdin.read() if named == "-" else Path(named).read_text()
    with tempfile.TemporaryDirectory(prefix="beegate-shipping-") as folder:
        # Users other than root must be able to reach the mounts in it.
        os.chmod(folder, 0o755)
        unit(binary, Path(folder))
        orchestration(binary, Path(folder))
        objects = decoded(manifest)
        if objects:
            pod(objects, len(sys.argv) == 1, binary, Path(folder))
        if len(sys.argv) == 1:
            chart(binary, Path(folder) / "chart")
    finish()


if __name__ == "__main__":
    main()
