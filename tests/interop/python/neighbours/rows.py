"""The neighbours of a gateway, one class for each row of the matrix.

The constructor configures the gateway. `fail` starts a fault, and returns the function that ends it. `works` says
whether the gateway has the neighbour's service, which shows that the fault and the recovery have happened.
"""

import json
import os
import resource
import shutil
import signal
import socket
import ssl
import subprocess
import time
import uuid
from contextlib import suppress

from identity_provider import AUDIENCE, signer
from ports import free_port

from .stage import RUBBISH, Node, Server, background


def grows(count, seconds=2):
    before = count()
    for _ in range(seconds):
        time.sleep(1)
        if count() > before:
            return True
    return False


def bearer(**claims):
    claims |= {"sub": str(uuid.uuid4()), "client_id": "worker", "aud": AUDIENCE, "exp": int(time.time()) + 3600}
    return {"Authorization": f"Bearer {signer().token(**claims)}"}


def spoil(path, fault):
    """Removes a file, or replaces it with rubbish or with a pipe that blocks its readers."""
    kept = path.rename(path.with_suffix(".kept"))
    if fault == "rubbish":
        path.write_bytes(RUBBISH)
    if fault != "hangs":
        return lambda: kept.replace(path)
    os.mkfifo(path)
    pipe = os.open(path, os.O_RDWR)
    return lambda: (kept.replace(path), os.close(pipe))


def fill_disk(gateway):
    limit = lambda size: resource.prlimit(gateway.process.pid, resource.RLIMIT_FSIZE, (size, resource.RLIM_INFINITY))
    limit(0)
    return lambda: limit(resource.RLIM_INFINITY)


class Neighbour:
    faults = ("refuses", "hangs", "rubbish")

    def __init__(self, gateway, *settings):
        self.gateway = gateway
        gateway.settings += settings


class Service(Neighbour):
    def __init__(self, gateway, *settings):
        self.server = Server(gateway.stage)
        self.url, self.fail = f"http://server.test:{self.server.port}", self.server.fail
        super().__init__(gateway, *(setting.format(self.url) for setting in settings))

    def works(self):
        return grows(lambda: self.server.http.served)


class Collector(Service):
    def __init__(self, gateway):
        super().__init__(gateway, "tracing.otlp_endpoint={}")


class IdentityProvider(Service):
    def __init__(self, gateway, issuer="{}/realm"):
        keys = ("mode=oidc", f"issuer={issuer}", "keys_refresh=1s", "keys_cooldown=1s")
        super().__init__(gateway, *(f"authentication.{key}" for key in keys))
        gateway.headers = bearer(iss=issuer.format(self.url))


class Proxy(IdentityProvider):
    def __init__(self, gateway):
        super().__init__(gateway, f"http://provider.test:{free_port()}/realm")
        gateway.environment |= {"BEEGATE_USE_PROXY": "true", "HTTP_PROXY": self.url}


class RestApi(Service):
    def __init__(self, gateway):
        super().__init__(
            gateway, "rest.reads_from={}", "authentication.mode=cluster", "authentication.cluster_cache=1s")
        gateway.headers = bearer()

    def works(self):
        return self.gateway.call("/v2/topology", headers=bearer())[0] == 200


class Dns(Neighbour):
    faults = ("refuses", "hangs", "missing")

    def __init__(self, gateway):
        super().__init__(gateway)
        self.api = RestApi(gateway)

    def fail(self, fault):
        if fault == "hangs":
            return self.gateway.switch("dns-hangs", 1)
        return self.gateway.switch("dns-error", socket.EAI_AGAIN if fault == "refuses" else socket.EAI_NONAME)

    def works(self):
        assert self.api.works(), "a new token cannot be checked"
        assert self.gateway.call("/v2/incidents/search", {})[0] == 200, "a search fails"
        return grows(lambda: self.gateway.metric("zeebe_dns_success_total"), 7)


class OtherGateway(Neighbour):
    def __init__(self, gateway):
        super().__init__(gateway, "fleet.cluster_id=test", "fleet.secret=only for this test")
        shared = [setting for setting in gateway.settings if setting.startswith(("fleet.", "cluster.initial"))]
        self.other = Node(gateway.stage, "other", *shared)
        self.other.start()

    def fail(self, fault):
        if fault == "hangs":
            self.other.process.send_signal(signal.SIGSTOP)
            return lambda: self.other.process.send_signal(signal.SIGCONT)
        self.other.process.kill()
        self.other.process.wait()
        if fault == "refuses":
            return self.other.start
        listener = socket.create_server(("127.0.0.1", self.other.ports["cluster"]))
        background(lambda: self.babble(listener))
        return lambda: (listener.shutdown(socket.SHUT_RDWR), listener.close(), self.other.start())

    def babble(self, listener):
        with suppress(OSError), socket.socket(type=socket.SOCK_DGRAM) as udp:
            while True:
                with listener.accept()[0] as peer, suppress(ConnectionError):
                    # The echo completes the handshake.
                    peer.sendall(peer.recv(64) + RUBBISH)
                udp.sendto(RUBBISH, ("127.0.0.1", self.gateway.ports["cluster"]))

    def works(self):
        return len(json.loads(self.gateway.call("/problems", port="admin")[1])["gateways"]) == 2


class StandardError(Neighbour):
    faults = ("refuses", "hangs")

    def __init__(self, gateway, name="stderr", settings=("slow_log.threshold=1ms",)):
        super().__init__(gateway, *settings)
        self.path, self.received = gateway.folder / name, 0
        os.mkfifo(self.path)
        self.open()
        background(self.read)

    def open(self):
        self.pipe, self.is_reading = open(os.open(self.path, os.O_RDWR | os.O_NONBLOCK), "r+b", buffering=0), True

    def read(self):
        while self.path.exists():
            # The pipe may just have been closed.
            with suppress(ValueError):
                self.received += len(self.is_reading and self.pipe.read(1 << 16) or b"")
            time.sleep(0.1)

    def fail(self, fault):
        self.is_reading = False
        if fault == "refuses":
            self.pipe.close()
        while fault == "hangs" and self.pipe.write(b"\n" * 4096):
            pass
        return self.open

    def works(self):
        return grows(lambda: self.received)


class LogPipes(StandardError):
    def __init__(self, gateway):
        super().__init__(gateway, "pipe", logs_in("pipe"))


def logs_in(file):
    return [f"{log}_log.{key}" for log in ("access", "audit") for key in ("enabled=true", f"file={file}")]


class LogFiles(Neighbour):
    faults = ("full", "missing")

    def __init__(self, gateway):
        super().__init__(gateway, *logs_in("logs/calls"))
        self.logs = gateway.folder / "logs"
        self.logs.mkdir()

    def fail(self, fault):
        if fault == "full":
            return fill_disk(self.gateway)
        self.logs.rename(self.logs.with_name(str(uuid.uuid4())))
        return self.logs.mkdir

    def works(self):
        return grows(lambda: sum(file.stat().st_size for file in self.logs.glob("*")))


class Documents(Neighbour):
    faults = ("full", "hangs", "missing")

    def __init__(self, gateway):
        super().__init__(gateway, "documents.store=file", "documents.directory=documents")
        self.folder = gateway.folder / "documents"

    def fail(self, fault):
        if fault == "full":
            return fill_disk(self.gateway)
        shutil.rmtree(self.folder)
        if fault == "missing":
            # Otherwise the gateway would create it again.
            self.folder.write_bytes(RUBBISH)
            return self.folder.unlink
        self.gateway.upload("/v2/documents?documentId=stuck", "file", "a.txt", "text")
        end = spoil(next(self.folder.glob("*/metadata.json")), fault)
        # More abandoned reads than a runtime has blocking threads.
        for _ in range(600):
            self.gateway.call("/v2/documents/stuck", timeout=0.01)
        return end

    def works(self):
        return self.gateway.upload("/v2/documents", "file", "a.txt", "text")[0] == 201


class Certificate(Neighbour):
    faults = ("missing", "hangs", "rubbish")

    def __init__(self, gateway):
        keys = ("enabled=true", "certificate_chain_file=chain", "private_key_file=key", "reload_interval=500ms")
        super().__init__(gateway, *(f"grpc.tls.{key}" for key in keys))
        self.openssl("genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out own")
        shutil.copy(gateway.folder / "own", gateway.folder / "key")
        self.renew()

    def openssl(self, arguments):
        subprocess.run(["openssl", *arguments.split()], cwd=self.gateway.folder, check=True, capture_output=True)

    def renew(self):
        self.openssl("req -x509 -key own -subj /CN=localhost -addext basicConstraints=CA:FALSE -out chain")
        return (self.gateway.folder / "chain").read_text()

    def fail(self, fault):
        return spoil(self.gateway.folder / "key", fault)

    def works(self):
        renewed = self.renew()
        time.sleep(2)
        # A failed handshake raises an error.
        return ssl.get_server_certificate(("127.0.0.1", self.gateway.ports["grpc"]), timeout=20) == renewed


class Configuration(Neighbour):
    faults = ("missing", "hangs", "rubbish")

    def __init__(self, gateway):
        super().__init__(gateway, "reload.check_every=500ms")
        self.target, self.limit = gateway.folder / "mounted", 7_654_000
        self.target.touch()
        (gateway.folder / "config.toml").symlink_to(self.target)

    def fail(self, fault):
        end = spoil(self.gateway.folder / "config.toml", fault)
        self.gateway.process.send_signal(signal.SIGHUP)
        return end

    def works(self):
        self.limit += 1
        self.target.write_text(f"limits.job_streams = {self.limit}")
        time.sleep(2)
        return str(self.limit) in self.gateway.call("/config", port="admin")[1]


class Clock(Neighbour):
    faults = ("a day behind", "hangs", "a day ahead")

    def fail(self, fault):
        if fault == "hangs":
            return self.gateway.switch("clock-stopped", int(time.time()))
        return self.gateway.switch("clock-offset", 86_400 if "ahead" in fault else -86_400)

    def works(self):
        clock = json.loads(self.gateway.call("/actuator/clock", port="monitoring")[1])
        return abs(clock["epochMilli"] / 1000 - time.time()) < 2


ROWS = [
    Dns, IdentityProvider, RestApi, Proxy, Collector, OtherGateway, StandardError, LogPipes, LogFiles, Documents,
    Certificate, Configuration, Clock,
]
