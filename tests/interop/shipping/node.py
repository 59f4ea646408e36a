"""A minimal Kubernetes node: runs the pod of a manifest and executes its probes.

Started by shipping.py in new namespaces, where everything exits with this process. Writes a
line of JSON for each check: whether it passed, its name, and the details of a failure.
"""

import http.client
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import time
import urllib.request
from pathlib import Path

import pods

# Longer than any probe here needs, on a busy machine.
TIMEOUT = 30


def report(passed, what, details=""):
    print(json.dumps([bool(passed), what, details]), flush=True)


def fetch(host, port, path, timeout):
    """Returns the status of the response, or the error."""
    connection = http.client.HTTPConnection(host, port, timeout=timeout)
    try:
        connection.request("GET", path)
        return connection.getresponse().status
    except OSError as error:
        return str(error)
    finally:
        connection.close()


def until(wanted, poll, limit=TIMEOUT, pause=0.1):
    """Polls until the result is the wanted one, and returns the last result."""
    end = time.monotonic() + limit
    while not wanted(result := poll()) and time.monotonic() < end:
        time.sleep(pause)
    return result


def succeeded(status):
    """Whether a kubelet counts the status as a success."""
    return isinstance(status, int) and 200 <= status < 400


def settled(status):
    """Whether to stop polling. A 404 is final."""
    return succeeded(status) or status == 404


class Container:
    """A running container with the pod's address."""

    def __init__(self, pod, arguments, log):
        settings = pod.settings(arguments)
        file = pod.folder / "container.json"
        file.write_text(json.dumps(settings))
        self.log = log
        apart = ["unshare", "--net", "--mount", "--pid", "--ipc", "--uts", "--fork", "--kill-child"]
        start = [*apart, sys.executable, Path(__file__).with_name("container.py"), file]
        with log.open("w") as out:
            self.process = subprocess.Popen(start, stdin=subprocess.PIPE, stdout=out, stderr=out)
        children = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children")
        self.pid = until(bool, lambda: children.read_text().strip())
        subprocess.run(["sh", "-ec", pods.NETWORK], env={**os.environ, "POD": self.pid}, check=True)
        self.process.stdin.write(b"\n")
        self.process.stdin.close()

    def end(self, limit=TIMEOUT):
        """Its exit code, or None if it is still running."""
        try:
            return self.process.wait(limit)
        except subprocess.TimeoutExpired:
            return None

    def execute(self, command, user, variables=None):
        """Runs another command inside, as a container runtime does for a health check."""
        namespaces = ["-m", "-n", "-p", "-i", "-u", "--root", "--wd"]
        ids = ["--setuid", str(user), "--setgid", str(user)]
        # Resolved here, because the container has a different PATH.
        inside = [shutil.which("nsenter"), "-t", self.pid, *namespaces, *ids]
        environment = dict(
            pair.split("=", 1)
            for pair in Path(f"/proc/{self.pid}/environ").read_text().split("\0")
            if pair
        )
        done = subprocess.run([*inside, *command], capture_output=True, text=True, env=environment | (variables or {}))
        return done.returncode, done.stdout + done.stderr

    def status(self):
        lines = Path(f"/proc/{self.pid}/status").read_text().splitlines()
        return dict(line.split(":\t", 1) for line in lines if ":\t" in line)


def once(pod, arguments):
    """Runs the binary in a container of the pod, and returns its exit code and output."""
    container = Container(pod, arguments, pod.folder / "once.log")
    return container.end(), container.log.read_text()


def broker(pod, config):
    """An embedded broker of the cluster that the pod looks for."""
    name = re.search(r"(?m)^name = \"(.*)\" # .*; BEEGATE_CLUSTER_NAME$", config)
    settings = [f"cluster.name={name[1]}", f"broker.host={pods.NODE}", f"rest.base_path={pod.context_path()}"]
    if pod.ours:
        # In mode cluster, a pod is ready only beside an API that checks credentials.
        settings.append("broker.authorizations=true")
        # The test hook compares its responses, so it needs the keys of a cluster's API.
        settings.append("rest.keys=string")
    else:
        settings.append("authentication.mode=none")
    command = [pod.image["root"] + pod.image["entry"][0]]
    for setting in settings:
        command += ["--set", setting]
    log = (pod.folder / "broker.log").open("w")
    environment = {"PATH": os.environ["PATH"]}
    subprocess.Popen(command, stdout=log, stderr=log, cwd=pod.folder, env=environment)
    status = until(succeeded, lambda: fetch(pods.NODE, 9600, "/ready", 1))
    if not succeeded(status):
        raise RuntimeError((pod.folder / "broker.log").read_text())


def probes(pod, container):
    """Runs the probes in a kubelet's order, and returns whether all succeeded."""
    for kind in ("startupProbe", "readinessProbe", "livenessProbe"):
        probe = pod.container.get(kind)
        if not probe:
            continue
        get = probe["httpGet"]
        port, timeout = pod.port(get["port"]), probe.get("timeoutSeconds", 1)
        allowed = probe.get("periodSeconds", 10) * probe.get("failureThreshold", 3)
        limit = allowed if kind == "startupProbe" else TIMEOUT
        status = until(settled, lambda: fetch(pods.ADDRESS, port, get["path"], timeout), limit)
        what = f"{kind}: {port}{get['path']} returns {status}"
        report(succeeded(status), what, container.log.read_text())
        if not succeeded(status):
            return False
    return True


def ports(pod):
    """Checks that the manifest's ports are open and exposed by the image."""
    named = {f"{one['containerPort']}/{one.get('protocol', 'TCP').lower()}" for one in pod.ports()}
    for port in sorted(named):
        number, protocol = port.split("/")
        if protocol == "tcp":
            try:
                socket.create_connection((pods.ADDRESS, int(number)), 5).close()
            except OSError as error:
                report(False, f"port {port} is open", str(error))
    missing = named - set(pod.image["ports"])
    summary = f"ports {', '.join(sorted(named))}"
    report(not pod.ours or not missing, summary, f"not in EXPOSE: {missing}")
    if not pod.ours:
        path = pod.container["readinessProbe"]["httpGet"]["path"].replace("/joined", "/actuator/cluster")
        status = fetch(pods.ADDRESS, 9600, path, TIMEOUT)
        report(status == 200, f"the JVM gateway's 9600{path} returns {status}")
    annotations = pod.template["metadata"].get("annotations", {})
    if "prometheus.io/path" in annotations:
        port, path = (annotations[f"prometheus.io/{name}"] for name in ("port", "path"))
        status = fetch(pods.ADDRESS, int(port), path, 5)
        report(status == 200, f"Prometheus scrapes {port}{path}, which returns {status}")


def rights(pod, container):
    """The process's privileges, as the kernel reports them."""
    status = container.status()
    root = Path(f"/proc/{container.pid}/mountinfo").read_text().splitlines()
    mounted = next(line.split()[5] for line in root if line.split()[4] == "/")
    seen = {
        "user": status["Uid"].split()[0],
        "capabilities": int(status["CapEff"], 16),
        "capabilities to be had": int(status["CapBnd"], 16),
        "no new privileges": status["NoNewPrivs"],
        "root": mounted.split(",")[0],
    }
    summary = ", ".join(f"{name}: {value}" for name, value in seen.items())
    wanted = ["65532", 0, 0, "1", "ro"]
    report(not pod.ours or list(seen.values()) == wanted, summary, f"wanted: {wanted}")
    limit = pod.container.get("resources", {}).get("limits", {}).get("memory", "")
    used = int(status["VmHWM"].split()[0]) // 1024
    report(limit == "1Gi" and used < 128, f"{used} MiB of memory are used of {limit}")


def hooks(pod: pods.Pod, container: Container) -> None:
    """Runs the command of each Helm test beside the gateway, as the broker's first administrator."""
    for hook in pod.of_kind("Pod"):
        user = json.dumps({"username": "demo", "password": "demo"}).encode()
        headers = {"Content-Type": "application/json"}
        setup = urllib.request.Request(f"http://{pods.NODE}:8080{pod.context_path()}/v2/setup/user", user, headers)
        urllib.request.urlopen(setup, timeout=TIMEOUT).close()
        arguments = hook["spec"]["containers"][0]["args"]
        code, output = container.execute([*pod.image["entry"], *arguments], pod.user, pods.CREDENTIALS)
        report(code == 0 and "WARN" not in output, f"the test hook `{' '.join(arguments)}` passes", output)


def job_counts(pod: pods.Pod) -> None:
    """Checks that a pod counts open jobs if its test has credentials, as in the cluster guide."""
    if any(hook["spec"]["containers"][0].get("envFrom") for hook in pod.of_kind("Pod")):
        status = until(succeeded, lambda: fetch(pods.ADDRESS, 9600, "/job-types/mail", 5))
        report(status == 200, f"the count of open jobs returns {status}")


def crash(pod: pods.Pod, container: Container) -> Container:
    """Pauses a job type, and replaces the killed container within its pod, as a kubelet does."""
    job_types = [*pod.image["entry"], "job-types"]
    _, paused = container.execute([*job_types, "pause", "outlasts"], pod.user)
    os.kill(int(container.pid), signal.SIGKILL)
    container.end()
    container = Container(pod, [], pod.folder / "restarted.log")
    probes(pod, container)
    _, rules = container.execute(job_types, pod.user)
    report("outlasts" in rules, "a pause outlasts a crash of the only container", paused + rules)
    return container


def leave(pod, container):
    """Sends SIGTERM, as Kubernetes does before it kills a pod."""
    limit = pod.spec.get("terminationGracePeriodSeconds", 30)
    probe = pod.container["readinessProbe"]["httpGet"]
    began = time.monotonic()
    os.kill(int(container.pid), signal.SIGTERM)
    port = pod.port(probe["port"])
    status = until(
        lambda result: result == 503, lambda: fetch(pods.ADDRESS, port, probe["path"], 1), 3
    )
    report(status == 503, f"after SIGTERM it is not ready: {status}")
    code = container.end(limit)
    took = f"after {time.monotonic() - began:.1f} s of {limit}"
    report(code == 0, f"it exits with code {code} {took}", container.log.read_text())


def main():
    folder = Path(sys.argv[1])
    pod = pods.Pod(json.loads((folder / "node.json").read_text()), folder)
    # The node's address outlives the links to its containers.
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    subprocess.run(["ip", "address", "add", pods.NODE, "dev", "lo"], check=True)
    # A JVM gateway's settings always include some that have no effect here.
    code, output = once(pod, ["check", *(["--strict"] if pod.ours else [])])
    verdict = output.strip().splitlines()[-1] if output else code
    report(code == 0, f"`beegate check`: {verdict}", output)
    if code != 0:
        return report(True, "end")
    if not pod.ours:
        print(output, file=sys.stderr)
    _, config = once(pod, ["--print-config"])
    broker(pod, config)
    container = Container(pod, [], folder / "pod.log")
    if probes(pod, container):
        ports(pod)
        code, output = container.execute(pod.image["health"], pod.user)
        report(code == 0, f"HEALTHCHECK exits with {code}", output)
        rights(pod, container)
        hooks(pod, container)
        job_counts(pod)
        container = crash(pod, container)
        leave(pod, container)
    return report(True, "end")


if __name__ == "__main__":
    main()
