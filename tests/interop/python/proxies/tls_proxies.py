"""Starts Envoy, HAProxy and nginx in front of a gateway. Each ends TLS and offers HTTP/2."""

import json
import os
import socket
import subprocess
import tempfile
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from envoy_config import CONTROLLERS, Chart, cluster, listener
from launcher import Gateway, until
from ports import free_port

PROGRAMS: dict[str, list[str]] = json.loads(os.environ["TEST_PROGRAMS"])
DEPLOY = Path(__file__).resolve().parents[4] / "deploy"


@dataclass
class Proxy:
    name: str
    grpc: int
    rest: int


def port_of(address: str) -> int:
    return int(address.rsplit(":", 1)[1])


class Proxies:
    """The proxies and their files last as long as the stack."""

    def __init__(self, stack: ExitStack, gateway: Gateway) -> None:
        self.stack, self.gateway = stack, gateway
        self.folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.chart = Chart(PROGRAMS["helm"])
        self.certificate = self.folder / "tls.pem"
        command = "openssl req -x509 -newkey rsa:2048 -nodes -out tls.pem -keyout tls.pem.key -subj /CN=localhost"
        command += " -addext subjectAltName=DNS:localhost"
        subprocess.run(command.split(), cwd=self.folder, check=True, capture_output=True)

    def start(self, proxy: Proxy, command: list[str], file: str, text: str) -> Proxy:
        """Runs a command whose last argument is a configuration file with this text."""
        (self.folder / file).write_text(text)
        process = self.stack.enter_context(subprocess.Popen([*command, self.folder / file]))
        self.stack.callback(process.terminate)

        def listens(port: int) -> bool:
            assert process.poll() is None, f"{proxy.name} has exited"
            with socket.socket() as client:
                return client.connect_ex(("127.0.0.1", port)) == 0

        until(f"{proxy.name} listens", lambda: listens(proxy.grpc) and listens(proxy.rest))
        return proxy

    def access_log(self, controller: str) -> Path:
        return self.folder / f"{controller}.log"

    def envoy(self, controller: str) -> Proxy:
        listeners, clusters, ports = [], [], {}
        for api, target in [("grpc", port_of(self.gateway.grpc)), ("rest", port_of(self.gateway.rest))]:
            hops = CONTROLLERS[controller](self.chart, api)
            for hop in reversed(hops):
                port = free_port()
                certificate = self.certificate if hop is hops[0] else None
                listeners.append(listener(hop, port, target, certificate, self.access_log(controller)))
                clusters.append(cluster(hop, target, self.chart.uses_http2(api)))
                target = port
            ports[api] = target
        text = json.dumps({"static_resources": {"listeners": listeners, "clusters": clusters}})
        # With one thread, all clients share a connection to the gateway.
        options = "--concurrency 1 --disable-hot-restart --log-level error --file-flush-interval-msec 100 -c"
        return self.start(Proxy(controller, **ports), PROGRAMS["envoy"] + options.split(), f"{controller}.json", text)

    def shipped(self, file: str, changes: dict[str, str]) -> str:
        """A file of `deploy` with these changes, in which both servers are our gateway."""
        text = (DEPLOY / file).read_text()
        for host in ["gateway-1", "gateway-2"]:
            changes[f"{host}:26500"] = self.gateway.grpc
            changes[f"{host}:8080"] = self.gateway.rest.removeprefix("http://")
        for old, new in changes.items():
            assert old in text, f"{file} has no `{old}`"
            text = text.replace(old, new)
        return text

    def haproxy(self, mode: str) -> Proxy:
        """In mode `tcp`, the client's HTTP/2 reaches the gateway. In mode `http`, REST becomes HTTP/1.1."""
        proxy = Proxy(f"haproxy-{mode}", free_port(), free_port())
        tls = f"ssl crt {self.certificate} alpn h2,http/1.1"
        changes = {
            "bind :26500": f"bind 127.0.0.1:{proxy.grpc} {tls}",
            "bind :8080": f"bind 127.0.0.1:{proxy.rest} {tls}\n    mode {mode}",
            "\nbackend rest-joined": f"\nbackend rest-joined\n    mode {mode}",
            "port 9600": f"port {port_of(self.gateway.monitoring)}",
        }
        text = self.shipped("haproxy/haproxy.cfg", changes)
        return self.start(proxy, [*PROGRAMS["haproxy"], "-n", "200", "-db", "-f"], f"{proxy.name}.cfg", text)

    def nginx(self) -> Proxy:
        proxy = Proxy("nginx", free_port(), free_port())
        tls = f"ssl http2; ssl_certificate {self.certificate}; ssl_certificate_key {self.certificate}.key;"
        changes = {
            "listen 26500 http2;": f"listen 127.0.0.1:{proxy.grpc} {tls}",
            "listen 8080;": f"listen 127.0.0.1:{proxy.rest} {tls}",
        }
        text = self.shipped("nginx/nginx.conf", changes)
        settings = f"daemon off; error_log stderr error; pid {self.folder}/nginx.pid;"
        return self.start(proxy, [*PROGRAMS["nginx"], "-g", settings, "-c"], "nginx.conf", text)
