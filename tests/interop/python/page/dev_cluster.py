"""Runs `beegate dev` with three brokers and two gateways, and clients that keep the first gateway busy."""

import http.client
import json
import os
import subprocess
import threading
import uuid
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass


@dataclass
class Cluster:
    admin: str
    control: str
    rest: str

    def fault(self, words: str) -> None:
        command = [os.environ["TEST_BINARY"], "fault", "--address", self.control, *words.split()]
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


def publish(rest: str, agent: str, stop: threading.Event) -> None:
    """Publishes messages to all partitions, on one connection. It reconnects if its session crashes."""
    headers = {"Content-Type": "application/json", "User-Agent": agent}
    with closing(http.client.HTTPConnection(rest.removeprefix("http://"))) as connection:
        while not stop.wait(0.05):
            message = {"name": "tick", "correlationKey": str(uuid.uuid4())}
            try:
                connection.request("POST", "/v2/messages/publication", json.dumps(message), headers)
                connection.getresponse().read()
            except ConnectionError:
                connection.close()


@contextmanager
def busy_cluster(*agents: str) -> Iterator[Cluster]:
    """Runs the cluster until the block ends, with a client for each user agent."""
    command = [os.environ["TEST_BINARY"], "dev", "--ephemeral", "--brokers=3", "--gateways=2"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env={}) as dev:
        assert dev.stdout
        addresses, stop = json.loads(dev.stdout.readline()), threading.Event()
        clients = [threading.Thread(target=publish, args=(addresses["rest"], agent, stop)) for agent in agents]
        for client in clients:
            client.start()
        try:
            yield Cluster(addresses["admin"], addresses["control"], addresses["rest"])
        finally:
            stop.set()
            for client in clients:
                client.join()
