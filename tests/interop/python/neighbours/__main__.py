"""Lets each neighbour of a gateway fail under load, before and after a restart of the broker.

    python3 -m neighbours BINARY [ROW...]

Each cell of the matrix has its own gateway. The cells of a column run at once, in front of one broker.
"""

import json
import socket
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path

from ports import free_port

from .rows import ROWS
from .sleep import sleep
from .stage import TIMEOUT, Load, Node, Stage, until

GROWTH_MAX_KIB = 32 << 10
# Longer than a gateway that is cut off waits before it moves its clients.
MOVE_SECONDS = 8
MODEL = """<definitions xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL"
    xmlns:zeebe="http://camunda.org/schema/zeebe/1.0" targetNamespace="t">
  <process id="p" isExecutable="true"><startEvent id="s"/><sequenceFlow id="f" sourceRef="s" targetRef="t"/>
    <serviceTask id="t"><extensionElements><zeebe:taskDefinition type="=kind"/></extensionElements></serviceTask>
  </process></definitions>"""


def check_service(gateway, load, jobs):
    load.advance(jobs)
    # A command of this size is translated on a blocking thread.
    load.create("x" * 150_000)
    assert not load.failures, f"{len(load.failures)} calls failed: {load.failures[0]}"
    assert gateway.is_up("/joined") and gateway.is_up("/live"), "a probe fails"
    assert gateway.call("/gateway", port="admin")[0] == 200, "the admin port fails"


def cell(gateway, row, fault):
    """Yields for the broker's restart, and then its result."""
    neighbour = row(gateway)
    gateway.start()
    until("the gateway has joined", lambda: gateway.is_up("/joined"))
    load = Load(gateway)
    check_service(gateway, load, 1)
    until("the neighbour is used", neighbour.works)
    memory, end = gateway.memory(), neighbour.fail(fault)
    check_service(gateway, load, 8)
    until("the fault has an effect", lambda: not neighbour.works())
    assert not load.failures, load.failures[0]
    yield
    # Calls need the broker, so those during its restart may fail.
    load.advance(2)
    load.failures.clear()
    check_service(gateway, load, 4)
    growth = gateway.memory() - memory
    assert growth < GROWTH_MAX_KIB, f"memory grew by {growth} KiB"
    end()
    until("the neighbour is used again", neighbour.works)
    check_service(gateway, load, 1)
    load.stopped.set()
    gateway.stop()
    yield f"{load.completed} jobs, {growth:+} KiB"


def is_asked_to_move(gateway, seconds):
    """Opens a gRPC connection, and returns whether it gets GOAWAY before it is silent for this long."""
    settings, goaway = 4, 7
    with socket.create_connection(("127.0.0.1", gateway.ports["grpc"]), seconds) as client, suppress(TimeoutError):
        client.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + bytes([0, 0, 0, settings, 0, 0, 0, 0, 0]))
        frames = client.makefile("rb")
        while (header := frames.read(9)) and header[3] != goaway:
            frames.read(int.from_bytes(header[:3], "big"))
        assert header, "the connection was closed without GOAWAY"
        return True
    return False


def blocked_command_port(gateway, port):
    """Only new connections are blocked, so the second time it takes the broker's restart."""
    is_ready = lambda: gateway.is_up("/ready") or gateway.is_up("/health") or gateway.call("/v2/status")[0] == 204
    is_draining = lambda: json.loads(gateway.call("/cluster/gateways")[1])["gateways"][0]["draining"]
    end = gateway.switch("blocked-port", port)
    gateway.start()
    until("/joined names the error", lambda: f"{port}: Connection refused" in gateway.call(
        "/joined", port="monitoring")[1])
    end()
    until("the gateway has joined", lambda: gateway.is_up("/joined"))
    end = gateway.switch("blocked-port", port)
    yield
    until("the gateway withdraws, without a probe", is_draining)
    assert not is_asked_to_move(gateway, MOVE_SECONDS), "the clients of the only gateway are moved"
    for _ in range(20):
        assert not is_ready() and not gateway.is_up("/joined"), "a probe flaps"
        time.sleep(0.2)
    end()
    until("the gateway is back, without a probe", lambda: not is_draining())
    until("the probes succeed", lambda: gateway.is_up("/joined") and gateway.is_up("/ready"))
    yield "out of service, and back"


def blocked_fleet(fleet, port):
    """Both gateways of a fleet lose the command port, and then one after the other gets it back."""
    first, _ = fleet
    for gateway in fleet:
        gateway.settings += ["fleet.cluster_id=pair", "fleet.secret=only for this test", "fleet.shedding=false"]
        gateway.start()
    for gateway in fleet:
        until("the gateway has joined", partial(gateway.is_up, "/joined"))
    until("they are a fleet", lambda: len(json.loads(first.call("/cluster/gateways")[1])["gateways"]) == 2)
    end_first, end_second = (gateway.switch("blocked-port", port) for gateway in fleet)
    yield
    assert not is_asked_to_move(first, 2 * MOVE_SECONDS), "clients are moved although no gateway does better"
    assert all(gateway.is_up("/joined") and not gateway.is_up("/ready") for gateway in fleet), "one has left"
    end_second()
    assert is_asked_to_move(first, TIMEOUT), "clients stay although the other gateway reaches the leader"
    assert not first.is_up("/joined"), "the gateway stays in service"
    end_first()
    until("the gateway is back", lambda: first.is_up("/joined"))
    yield "clients move only to a gateway that does better"


def silent_address(gateway, ports):
    """The first address of the broker's name accepts connections, but never responds."""
    for port in ports:
        gateway.stage.cleanup.enter_context(socket.create_server(("127.0.0.2", port)))
    gateway.switch("two-addresses", 1)
    gateway.start()
    until("the gateway is ready", lambda: gateway.is_up("/ready"))
    yield
    Load(gateway).advance(2)
    yield "the second is used"


def run_column(stage, column, names, failures):
    """Adds the failures of its cells to `failures`."""
    command, internal = free_port(), free_port()
    keys = ("host=broker.test", f"command_port={command}", f"internal_port={internal}", "data=data", "partitions=1")
    broker = Node(stage, "broker", *(f"broker.{key}" for key in keys))
    broker.start()
    until("the model is deployed", lambda: broker.upload("/v2/deployments", "resources", "p.bpmn", MODEL)[0] == 200)
    gateway = lambda name: Node(stage, name, f"cluster.initial_contact_points=broker.test:{internal}")
    cells = {
        (row.__name__, fault): cell(gateway(row.__name__), row, fault)
        for row in ROWS for fault in row.faults[column:column + 1]
    }
    if column == 0:
        cells["CommandPort", "refuses"] = blocked_command_port(gateway("CommandPort"), command)
    if column == 1:
        cells["CommandPort", "refuses a fleet"] = blocked_fleet([gateway("first"), gateway("second")], command)
        cells["Sleep", "three brokers"] = sleep(stage, 3)
    if column == 2:
        cells["Sleep", "one broker"] = sleep(stage, 1)
        cells["FirstAddress", "hangs"] = silent_address(gateway("FirstAddress"), (command, internal))
    cells = {key: steps for key, steps in cells.items() if key[0] in names or not names}
    printing = threading.Lock()

    def step(key):
        try:
            result, has_passed = next(cells[key]), True
        except (AssertionError, OSError, subprocess.TimeoutExpired) as error:
            result, has_passed = "FAILED", False
            failures.append(f"{key[0]}, {key[1]}: {error}")
        if result:
            with printing:
                print(f"| {key[0]} | {key[1]} | {result} |", flush=True)
        return has_passed

    with ThreadPoolExecutor(len(cells) + 1) as threads:
        passing = lambda keys: [key for key, has_passed in zip(keys, threads.map(step, keys)) if has_passed]
        remaining = passing(cells)
        broker.stop()
        broker.start()
        passing(remaining)


def main(binary, *names):
    unknown = set(names) - {row.__name__ for row in ROWS} - {"CommandPort", "FirstAddress", "Sleep"}
    assert not unknown, f"there is no row {unknown}"
    binary = str(Path(binary).resolve())
    libraries = subprocess.run(["ldd", binary], capture_output=True, text=True).stdout
    assert "libc" in libraries, "system.c needs a dynamically linked binary"
    failures = []
    try:
        for column in range(3):
            with tempfile.TemporaryDirectory() as folder, ExitStack() as cleanup:
                shim, source = Path(folder, "system.so"), Path(__file__).with_name("system.c")
                subprocess.run(["cc", "-std=gnu23", "-shared", "-fPIC", source, "-o", shim, "-ldl"], check=True)
                run_column(Stage(binary, shim, Path(folder), cleanup), column, names, failures)
    finally:
        for failure in failures:
            print(failure)
    return 1 if failures else 0


sys.exit(main(*sys.argv[1:]))
