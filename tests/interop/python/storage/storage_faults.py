"""Kills, full disks, locks and slow exporters under load, in an order that a seed decides.

Clients keep a ledger of the responses they get. At the end, the engine, the searches and the exported
stream must agree with it and with each other. Usage: storage_faults.py BINARY [SEED...]
"""

import collections
import contextlib
import http.client
import http.server
import itertools
import json
import random
import re
import resource
import signal
import sqlite3
import subprocess
import sys
import tempfile
import threading
import time
from functools import partial
from pathlib import Path

import launcher

DEADLINE = 90
# Enough for a snapshot of each partition, so that faults also hit compacted logs.
BULK_BYTES = 200_000
BULK_INSTANCES = 450
MODEL = """<definitions xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL" targetNamespace="t"
 xmlns:zeebe="http://camunda.org/schema/zeebe/1.0">
 <process id="order" isExecutable="true"><startEvent id="s"/>
  <serviceTask id="work"><extensionElements><zeebe:taskDefinition type="work"/></extensionElements></serviceTask>
  <serviceTask id="held"><extensionElements><zeebe:taskDefinition type="held"/></extensionElements></serviceTask>
  <sequenceFlow id="a" sourceRef="s" targetRef="work"/><sequenceFlow id="b" sourceRef="work" targetRef="held"/>
 </process>
 <process id="bulk" isExecutable="true"><startEvent id="only"/></process></definitions>"""

until = partial(launcher.until, seconds=DEADLINE, pause=0.02)


def call(address, method, path, body=None, kind="application/json"):
    """Returns the status and the JSON of a response. Status 0 means that there was none."""
    try:
        with contextlib.closing(http.client.HTTPConnection(address, timeout=DEADLINE)) as connection:
            data = body if body is None or isinstance(body, str) else json.dumps(body)
            connection.request(method, path, data, {"Content-Type": kind})
            response = connection.getresponse()
            return response.status, json.loads(response.read() or "null")
    except (OSError, http.client.HTTPException):
        return 0, None


class Receiver(http.server.ThreadingHTTPServer):
    """The exporter's target. It keeps the records that it acknowledges."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Delivery)
        self.delay, self.is_down, self.records = 0, False, []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, request, address):
        """The broker is killed in the middle of requests."""


class Delivery(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        length = int(self.headers["Content-Length"])
        body = self.rfile.read(length)
        is_accepted = len(body) == length and not self.server.is_down
        if is_accepted:
            self.server.records.extend(map(summary, map(json.loads, body.splitlines())))
        time.sleep(self.server.delay)
        self.send_response(204 if is_accepted else 503)
        self.end_headers()

    def log_message(self, *_):
        pass


Exported = collections.namedtuple("Exported", "partition position key kind instance element")


def summary(record):
    value, kind = record["value"], f"{record['valueType']} {record['intent']}"
    instance = str(value.get("processInstanceKey"))
    return Exported(record["partitionId"], record["position"], record["key"], kind, instance, value.get("elementId"))


class Broker:
    def __init__(self, binary, data, receiver):
        settings = [f"{name}.{key}" for name in ("grpc", "rest", "monitoring") for key in ("port=0", "host=127.0.0.1")]
        settings += ["admin.enabled=false", "broker.command_port=0", "broker.internal_port=0", "broker.partitions=2"]
        settings += ["broker.finished_instances=1000000", "cluster.request_timeout=5s", f"broker.data={data}"]
        settings += [f"broker.export_to=http://127.0.0.1:{receiver.server_port}"]
        self.command = [binary, *itertools.chain(*(("--set", setting) for setting in settings))]
        self.data, self.log = data, []
        self.start()

    def start(self):
        # Python ignores SIGXFSZ. The broker inherits that, so a write beyond its limit fails as on a full disk.
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        self.process = subprocess.Popen(self.command, text=True, restore_signals=False, **pipes)
        for line in self.process.stdout:
            self.log.append(line)
            if started := re.search(r"event=started .* rest=(\S+) monitoring=(\S+)", line):
                self.rest, self.monitoring = started.groups()
                threading.Thread(target=self.log.extend, args=[self.process.stdout], daemon=True).start()
                return
        raise AssertionError("the broker did not start")

    def stop(self, how=signal.SIGKILL):
        self.process.send_signal(how)
        self.process.wait(DEADLINE)

    def limit_files(self, size):
        resource.prlimit(self.process.pid, resource.RLIMIT_FSIZE, (size, resource.RLIM_INFINITY))

    def health(self):
        return call(self.monitoring, "GET", "/actuator/health")[1]

    def post(self, path, body):
        return call(self.rest, "POST", f"/v2/{path}", body)

    def must(self, path, body):
        status, response = self.post(path, body)
        assert status == 200, (path, status, response)
        return response

    def search(self, collection, **conditions):
        items, page = [], {"limit": 1000}
        while (found := self.must(f"{collection}/search", {"filter": conditions, "page": page}))["items"]:
            items += found["items"]
            page["after"] = found["page"]["endCursor"]
        return items

    def activate(self, kind, timeout, count):
        request = {"type": kind, "timeout": timeout, "maxJobsToActivate": count, "requestTimeout": -1}
        status, response = self.post("jobs/activation", request)
        return response["jobs"] if status == 200 else []


class Ledger:
    """Sends requests, and notes which were acknowledged and which were refused."""

    def __init__(self, broker):
        self.broker, self.numbers, self.errors = broker, itertools.count(), []
        self.orders, self.refused, self.worked, self.bulk = {}, set(), set(), []
        self.groups, self.variables = set(), set()
        self.is_running = True
        steps = [self.order, self.order, self.work, self.add_bulk, self.change_originals]
        self.clients = [threading.Thread(target=self.repeat, args=[step], daemon=True) for step in steps]
        for client in self.clients:
            client.start()

    def repeat(self, step):
        while self.is_running:
            try:
                step()
            except Exception as error:
                self.errors.append(error)
            time.sleep(0.02)

    def stop(self):
        self.is_running = False
        for client in self.clients:
            client.join()

    def order(self):
        number = next(self.numbers)
        creation = {"processDefinitionId": "order", "variables": {"n": number}}
        status, response = self.broker.post("process-instances", creation)
        if status == 200:
            key = str(response["processInstanceKey"])
            self.orders[number] = key
            status, _ = call(self.broker.rest, "GET", f"/v2/process-instances/{key}")
            assert status != 404, f"the acknowledged instance {key} was not found"
        elif response and response["title"] == "RESOURCE_EXHAUSTED":
            self.refused.add(number)

    def work(self):
        for job in self.broker.activate("work", 2000, 3):
            if self.broker.post(f"jobs/{job['jobKey']}/completion", {})[0] == 204:
                self.worked.add(str(job["processInstanceKey"]))

    def add_bulk(self):
        # Equal values would be stored once, and never fill the log.
        pad = str(len(self.bulk)).ljust(BULK_BYTES, "x")
        creation = {"processDefinitionId": "bulk", "variables": {"pad": pad}}
        if len(self.bulk) < 2 * BULK_INSTANCES:
            status, response = self.broker.post("process-instances", creation)
            if status == 200:
                self.bulk.append(str(response["processInstanceKey"]))

    def change_originals(self):
        name = f"n{next(self.numbers)}"
        if self.broker.post("groups", {"groupId": name, "name": name})[0] == 201:
            self.groups.add(name)
        if self.broker.post("cluster-variables/global", {"name": name, "value": 1})[0] == 200:
            self.variables.add(name)


class Faults:
    """Each fault lasts until it has had an effect."""

    def __init__(self, chance, broker, receiver, ledger):
        self.chance, self.broker, self.receiver, self.ledger = chance, broker, receiver, ledger
        # The number of finished instances that a rebuild of the searches may have dropped.
        self.forgotten = 0

    def load(self):
        goal = len(self.ledger.orders) + self.chance.randint(5, 40)
        until("instances are created", lambda: len(self.ledger.orders) >= goal)

    def kill(self):
        self.broker.stop()
        self.broker.start()

    def terminate(self):
        self.broker.stop(signal.SIGTERM)
        self.broker.start()

    def full_disk(self):
        self.broker.limit_files(self.chance.choice([0, 5_000, 100_000]))
        until("health reports the full disk", lambda: "cannot be written" in self.broker.health().get("reason", ""))
        time.sleep(self.chance.random())
        yield
        self.broker.limit_files(resource.RLIM_INFINITY)

    def locked_searches(self):
        with contextlib.closing(sqlite3.connect(self.broker.data / "search.db", timeout=DEADLINE)) as other:
            other.execute("BEGIN IMMEDIATE")
            until("health reports the lock", lambda: "locked" in self.broker.health().get("reason", ""))
            self.load()
            yield

    def slow_exporter(self):
        self.receiver.delay = self.chance.uniform(0.1, 0.5)
        self.load()
        yield
        self.receiver.delay = 0

    def absent_exporter(self):
        self.receiver.is_down = True
        self.load()
        yield
        self.receiver.is_down = False

    def lost_searches(self):
        self.broker.stop()
        (self.broker.data / "search.db").unlink()
        self.broker.start()
        self.forgotten = len(self.ledger.bulk)

    def run(self):
        lasting = [self.full_disk, self.locked_searches, self.slow_exporter, self.absent_exporter]
        plan = [(fault, None) for fault in (self.kill, self.kill, self.terminate, self.lost_searches)]
        plan += itertools.product(lasting, [None, self.kill])
        self.chance.shuffle(plan)
        for number, (fault, meanwhile) in enumerate(plan, 1):
            goal = BULK_INSTANCES * number // len(plan)
            until("the logs have grown", lambda: len(self.ledger.bulk) >= goal)
            self.load()
            print(" ", fault.__name__, f"with {meanwhile.__name__}" if meanwhile else "", flush=True)
            for _ in fault() or ():
                if meanwhile:
                    meanwhile()
            until("the broker is healthy", lambda: self.broker.health()["status"] == "UP")
        self.load()


def same(what, first, second):
    first, second = set(first), set(second)
    assert first == second, f"{what}: {sorted(first - second)[:5]} against {sorted(second - first)[:5]}"


def includes(what, whole, part):
    missing = set(part) - set(whole)
    assert not missing, f"{what}: {len(missing)} are missing, such as {sorted(missing)[:5]}"


def open_jobs(broker):
    """Every order has one open job. Those that a client had activated return after their timeout."""
    jobs = []

    def is_complete():
        jobs.extend(broker.activate("work", 600_000, 1000) + broker.activate("held", 600_000, 1000))
        return len(jobs) >= len(broker.search("process-instances", processDefinitionId="order"))

    until("the engine has a job for each instance that searches find", is_complete)
    while more := broker.activate("work", 600_000, 1000) + broker.activate("held", 600_000, 1000):
        jobs += more
    return jobs


def distinct_records(receiver):
    """A record may be repeated, but none may be skipped or change."""
    known, last = {}, {}
    for record in list(receiver.records):
        assert known.setdefault(record[:2], record) == record, f"{record} was {known[record[:2]]}"
        before = last.get(record.partition, record.position)
        assert record.position <= before + 1, f"{record} follows position {before}"
        last[record.partition] = max(before, record.position)
    return known.values()


def check(broker, receiver, ledger, forgotten):
    assert not ledger.errors, ledger.errors[:3]
    jobs = open_jobs(broker)
    engine = {job["variables"]["n"]: str(job["processInstanceKey"]) for job in jobs}
    held = {str(job["processInstanceKey"]) for job in jobs if job["type"] == "held"}
    assert len(engine) == len(jobs), "an order was created twice"
    includes("acknowledged orders in the engine", engine.items(), ledger.orders.items())
    includes("acknowledged completions in the engine", held, ledger.worked)
    assert not ledger.refused & engine.keys(), "a refused order was created"
    seen = broker.must("expression/evaluation", {"expression": "=camunda.vars.cluster"})["result"]
    includes("acknowledged cluster variables in the engine", seen, ledger.variables)

    def found(collection, field, **conditions):
        return [item[field] for item in broker.search(collection, **conditions)]

    def instances(collection, **conditions):
        return found(collection, "processInstanceKey", **conditions)

    same("orders in engine and searches", engine.values(), instances("process-instances", state="ACTIVE"))
    same("completions in engine and searches", held, instances("element-instances", elementId="held"))
    includes("finished instances in searches", instances("process-instances"), ledger.bulk[forgotten:])
    includes("groups in searches", found("groups", "groupId"), ledger.groups)
    same("cluster variables in engine and searches", seen, found("cluster-variables", "name"))

    broker.stop(signal.SIGTERM)
    records = distinct_records(receiver)

    def exported(kind, element):
        keys = [record.instance for record in records if (record.kind, record.element) == (kind, element)]
        assert len(keys) == len(set(keys)), f"{kind} of {element} was exported under two positions"
        return keys

    same("orders in engine and export", engine.values(), exported("JOB CREATED", "work"))
    same("completions in engine and export", held, exported("JOB COMPLETED", "work"))
    includes("finished instances in the export", exported("PROCESS_INSTANCE ELEMENT_COMPLETED", "bulk"), ledger.bulk)
    with contextlib.closing(sqlite3.connect(broker.data / "partition-1.db")) as log:
        assert log.execute("SELECT compacted FROM about").fetchone()[0], "the log was never compacted"
    print(f"  ok: {len(engine)} orders, {len(ledger.refused)} refused, {len(records)} exported records")


def run(binary, seed):
    print("seed", seed, flush=True)
    with tempfile.TemporaryDirectory() as data, Receiver() as receiver:
        broker = Broker(binary, Path(data), receiver)
        try:
            part = f'--x\r\nContent-Disposition: form-data; name="resources"; filename="m.bpmn"\r\n\r\n{MODEL}\r\n--x--'
            deployed = call(broker.rest, "POST", "/v2/deployments", part + "\r\n", "multipart/form-data; boundary=x")
            assert deployed[0] == 200, deployed
            ledger = Ledger(broker)
            faults = Faults(random.Random(seed), broker, receiver, ledger)
            faults.run()
            ledger.stop()
            check(broker, receiver, ledger, faults.forgotten)
        except BaseException:
            print(*broker.log[-40:], f"failed with seed {seed}", sep="")
            raise
        finally:
            broker.stop()
            receiver.shutdown()


if __name__ == "__main__":
    for seed in sys.argv[2:] or [1]:
        run(sys.argv[1], int(seed))
