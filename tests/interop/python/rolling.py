"""Load for a rolling restart: unary calls, polling workers and job streams through a load balancer.

Runs until standard input closes, then waits until every instance's job is completed. Channels and
calls use grpcio's defaults: no retry policy, no wait for ready. Every failed call is printed and
fails the run; gRPC itself only retries calls that never reached a gateway.
"""

import asyncio
import http.client
import json
import os
import sys
import time
import uuid

import grpc
from pyzeebe.proto import gateway_pb2 as pb
from pyzeebe.proto.gateway_pb2_grpc import GatewayStub

GRPC = os.environ["BEEGATE_TOUR_GRPC"]
# The optional host:port for REST requests, and the source address of all connections.
REST = os.environ.get("BEEGATE_TOUR_REST_ADDRESS")
SOURCE = os.environ.get("BEEGATE_TOUR_SOURCE")
TYPE = f"rolling-{uuid.uuid4().hex[:8]}"
# Longer than the suite runs, so a lost job never reappears.
LOCK_MS = 1_800_000
# One connection per channel, as if each client were a separate process.
SEPARATE_CONNECTION = [("grpc.use_local_subchannel_pool", 1)]
PROCESS = f"""<?xml version="1.0" encoding="UTF-8"?>
<definitions xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL"
    xmlns:zeebe="http://camunda.org/schema/zeebe/1.0" targetNamespace="t">
  <process id="{TYPE}" isExecutable="true"><startEvent id="start"/>
    <sequenceFlow id="f1" sourceRef="start" targetRef="service"/>
    <serviceTask id="service"><extensionElements><zeebe:taskDefinition type="{TYPE}"/>
    </extensionElements></serviceTask>
    <sequenceFlow id="f2" sourceRef="service" targetRef="end"/><endEvent id="end"/></process>
</definitions>"""


class Load:
    def __init__(self) -> None:
        self.running = True
        self.calls: dict[str, int] = {}
        self.took: list[float] = []
        self.created = 0
        self.completed: set[int] = set()
        self.failed: list[str] = []

    async def unary(self, name: str, call, request):
        begin = time.monotonic()
        self.calls[name] = self.calls.get(name, 0) + 1
        try:
            response = await call(request, timeout=20)
        except grpc.aio.AioRpcError as error:
            self.failed.append(f"{name}: {error.code().name} {error.details()}")
            return None
        self.took.append(time.monotonic() - begin)
        return response

    async def create(self, stub) -> None:
        request = pb.CreateProcessInstanceRequest(bpmnProcessId=TYPE, version=-1)
        while self.running:
            if await self.unary("create", stub.CreateProcessInstance, request):
                self.created += 1
            await self.unary("topology", stub.Topology, pb.TopologyRequest())
            await asyncio.sleep(0.02)

    async def complete(self, stub, key: int) -> None:
        if await self.unary("complete", stub.CompleteJob, pb.CompleteJobRequest(jobKey=key)):
            if key in self.completed:
                self.failed.append(f"job {key} was delivered twice")
            self.completed.add(key)

    async def poll_once(self, stub, wait_ms: int) -> None:
        request = pb.ActivateJobsRequest(
            type=TYPE, worker="polls", timeout=LOCK_MS, maxJobsToActivate=5, requestTimeout=wait_ms
        )
        self.calls["poll"] = self.calls.get("poll", 0) + 1
        try:
            async for response in stub.ActivateJobs(request, timeout=60):
                for job in response.jobs:
                    await self.complete(stub, job.key)
        except grpc.aio.AioRpcError as error:
            self.failed.append(f"poll: {error.code().name} {error.details()}")

    async def poll(self, stub) -> None:
        while self.running:
            await self.poll_once(stub, 2_000)

    def rest(self) -> None:
        """Creates instances over new connections, and queries the cluster over a persistent one."""
        source = (SOURCE, 0) if SOURCE else None
        kept = http.client.HTTPConnection(REST, timeout=20, source_address=source)
        while self.running:
            fresh = http.client.HTTPConnection(REST, timeout=20, source_address=source)
            for connection, method, path, body in [
                (fresh, "POST", "/v2/process-instances", {"processDefinitionId": TYPE}),
                (kept, "GET", "/v2/topology", None),
            ]:
                self.calls[path] = self.calls.get(path, 0) + 1
                body = json.dumps(body) if body else None
                try:
                    connection.request(method, path, body, {"Content-Type": "application/json"})
                    response = connection.getresponse()
                    text = response.read()
                except (OSError, http.client.HTTPException) as error:
                    self.failed.append(f"{method} {path}: {error!r}")
                    connection.close()
                    continue
                if response.status != 200:
                    self.failed.append(f"{method} {path}: {response.status} {text[:200]!r}")
                elif method == "POST":
                    self.created += 1
            fresh.close()
            time.sleep(0.02)
        kept.close()

    async def stream(self, stub) -> None:
        request = pb.StreamActivatedJobsRequest(type=TYPE, worker="streams", timeout=LOCK_MS)
        while self.running:
            self.calls["stream"] = self.calls.get("stream", 0) + 1
            call = stub.StreamActivatedJobs(request)
            try:
                async for job in call:
                    await self.complete(stub, job.key)
            except asyncio.CancelledError:
                call.cancel()
                raise
            except grpc.aio.AioRpcError as error:
                self.failed.append(f"stream: {error.code().name} {error.details()}")


async def relay() -> str:
    """Relays connections from SOURCE, since grpcio cannot bind to it. Returns the listen address.
    """
    host, port = GRPC.split(":")

    async def copy(reader, writer) -> None:
        try:
            while piece := await reader.read(65536):
                writer.write(piece)
                await writer.drain()
        except OSError:
            pass  # the other direction ends, too
        writer.close()

    async def serve(reader, writer) -> None:
        try:
            there = await asyncio.open_connection(host, int(port), local_addr=(SOURCE, 0))
        except OSError:
            writer.close()
            return
        try:
            await asyncio.gather(copy(reader, there[1]), copy(there[0], writer))
        except asyncio.CancelledError:
            pass  # all is over

    server = await asyncio.start_server(serve, "127.0.0.1", 0)
    return f"127.0.0.1:{server.sockets[0].getsockname()[1]}"


async def main() -> None:
    load = Load()
    address = await relay() if SOURCE else GRPC
    stubs = [GatewayStub(grpc.aio.insecure_channel(address, options=SEPARATE_CONNECTION)) for _ in range(8)]
    resource = pb.Resource(name=f"{TYPE}.bpmn", content=PROCESS.encode())
    await stubs[0].DeployResource(pb.DeployResourceRequest(resources=[resource]), timeout=30)
    known, deadline = 0, time.monotonic() + 30
    while known < 6:
        try:
            request = pb.CreateProcessInstanceRequest(bpmnProcessId=TYPE, version=-1)
            await stubs[0].CreateProcessInstance(request)
            known, load.created = known + 1, load.created + 1
        except grpc.aio.AioRpcError:
            if time.monotonic() > deadline:
                raise
            known = 0
    print("load begins", flush=True)
    tasks = [asyncio.create_task(load.create(stub)) for stub in stubs[:4]]
    tasks += [asyncio.create_task(load.poll(stub)) for stub in stubs[4:6]]
    streams = [asyncio.create_task(load.stream(stub)) for stub in stubs[6:8]]
    if REST:
        tasks.append(asyncio.create_task(asyncio.to_thread(load.rest)))
    await asyncio.get_running_loop().run_in_executor(None, sys.stdin.read)
    load.running = False
    await asyncio.gather(*tasks)
    # Streams stay open: jobs already pushed to them are queued there, and no other worker gets
    # them.
    deadline = time.monotonic() + 30
    while len(load.completed) < load.created and time.monotonic() < deadline:
        await load.poll_once(stubs[0], 500)
    for stream in streams:
        stream.cancel()
    for ended in await asyncio.gather(*streams, return_exceptions=True):
        if isinstance(ended, Exception):  # cancellation is none
            load.failed.append(f"stream: {ended!r}")
    took = sorted(load.took)
    p99, most = took[len(took) * 99 // 100] * 1000, took[-1] * 1000
    lost = load.created - len(load.completed)
    print(
        f"rolling restart: {load.calls} created={load.created} completed={len(load.completed)} "
        f"lost={lost} failed={len(load.failed)} p99={p99:.1f} ms max={most:.1f} ms",
        flush=True,
    )
    for line in load.failed[:20]:
        print(f"  {line}", flush=True)
    sys.exit(1 if load.failed or lost else 0)


asyncio.run(main())
