"""Continuous gRPC load through a load balancer: unary calls, polling workers and job streams.

Channels and calls use grpcio's defaults: no retry policy, no wait for ready. gRPC itself only
retries calls that never reached a gateway.
"""

import asyncio
import os
import time
import uuid
from abc import ABC, abstractmethod
from collections import Counter
from pathlib import Path

import grpc
from pyzeebe.proto import gateway_pb2 as pb
from pyzeebe.proto.gateway_pb2_grpc import GatewayStub

GRPC = os.environ["TEST_TOUR_GRPC"]
# One connection per channel, as if each client were a separate process.
SEPARATE_CONNECTION = [("grpc.use_local_subchannel_pool", 1)]
PROCESS = f"traffic-{uuid.uuid4().hex[:8]}"
TYPE = f"{PROCESS}-job"
MODEL = (Path(__file__).resolve().parents[2] / "resources/one_task.bpmn").read_text().replace("one-task", PROCESS)
CREATION = pb.CreateProcessInstanceRequest(bpmnProcessId=PROCESS, version=-1)


class Traffic(ABC):
    """The clients. A subclass completes the jobs, and knows whether one was lost."""

    def __init__(self, lock_ms: int, pause: float) -> None:
        self.lock_ms = lock_ms
        # The seconds between two creations of one client.
        self.pause = pause
        self.running = True
        self.calls: Counter[str] = Counter()
        self.took: list[float] = []
        self.created: list[int] = []
        self.failed: list[str] = []

    @abstractmethod
    async def complete(self, stub: GatewayStub, job: pb.ActivatedJob) -> None: ...

    @abstractmethod
    def lost(self) -> int:
        """The number of instances whose job is not completed."""

    async def on_push(self, stub: GatewayStub, job: pb.ActivatedJob) -> None:
        await self.complete(stub, job)

    def on_error(self, name: str, began: float, error: grpc.aio.AioRpcError) -> None:
        self.failed.append(f"{name}: {error.code().name} {error.details()}")

    async def unary(self, name: str, call, request):
        began = time.monotonic()
        self.calls[name] += 1
        try:
            response = await call(request, timeout=20)
        except grpc.aio.AioRpcError as error:
            self.on_error(name, began, error)
            return None
        self.took.append(time.monotonic() - began)
        return response

    async def create(self, stub: GatewayStub) -> None:
        while self.running:
            if response := await self.unary("create", stub.CreateProcessInstance, CREATION):
                self.created.append(response.processInstanceKey)
            await self.unary("topology", stub.Topology, pb.TopologyRequest())
            await asyncio.sleep(self.pause)

    async def poll_once(self, stub: GatewayStub, wait_ms: int) -> None:
        request = pb.ActivateJobsRequest(
            type=TYPE, worker="polls", timeout=self.lock_ms, maxJobsToActivate=5, requestTimeout=wait_ms
        )
        self.calls["poll"] += 1
        began = time.monotonic()
        try:
            async for response in stub.ActivateJobs(request, timeout=60):
                for job in response.jobs:
                    await self.complete(stub, job)
        except grpc.aio.AioRpcError as error:
            self.on_error("poll", began, error)

    async def poll(self, stub: GatewayStub) -> None:
        while self.running:
            await self.poll_once(stub, 2_000)

    async def stream(self, stub: GatewayStub) -> None:
        request = pb.StreamActivatedJobsRequest(type=TYPE, worker="streams", timeout=self.lock_ms)
        while self.running:
            self.calls["stream"] += 1
            began, call = time.monotonic(), stub.StreamActivatedJobs(request)
            try:
                async for job in call:
                    await self.on_push(stub, job)
            except asyncio.CancelledError:
                call.cancel()
                raise
            except grpc.aio.AioRpcError as error:
                self.on_error("stream", began, error)

    async def deploy(self, stub: GatewayStub) -> None:
        """Deploys the process, and waits until every partition knows it."""
        resource = pb.Resource(name=f"{PROCESS}.bpmn", content=MODEL.encode())
        await stub.DeployResource(pb.DeployResourceRequest(resources=[resource]), timeout=30)
        known, deadline = 0, time.monotonic() + 30
        while known < 6:
            try:
                self.created.append((await stub.CreateProcessInstance(CREATION)).processInstanceKey)
                known += 1
            except grpc.aio.AioRpcError:
                if time.monotonic() > deadline:
                    raise
                known = 0

    async def start(self, address: str, creators: int, pollers: int, streams: int) -> None:
        def connect() -> GatewayStub:
            return GatewayStub(grpc.aio.insecure_channel(address, options=SEPARATE_CONNECTION))

        stubs = [connect() for _ in range(creators)]
        self.stub = stubs[0]
        await self.deploy(self.stub)
        print("load begins", flush=True)
        self.tasks = [asyncio.create_task(self.create(stub)) for stub in stubs]
        self.tasks += [asyncio.create_task(self.poll(connect())) for _ in range(pollers)]
        self.streams = [asyncio.create_task(self.stream(connect())) for _ in range(streams)]

    async def stop(self, seconds: float) -> None:
        """Stops creating instances, and waits at most this long for the remaining jobs."""
        self.running = False
        await asyncio.gather(*self.tasks)
        # Streams stay open: jobs already pushed to them are queued there, and no other worker gets them.
        deadline = time.monotonic() + seconds
        while self.lost() > 0 and time.monotonic() < deadline:
            await self.poll_once(self.stub, 500)
        for stream in self.streams:
            stream.cancel()
        for ended in await asyncio.gather(*self.streams, return_exceptions=True):
            if isinstance(ended, Exception):  # cancellation is none
                self.failed.append(f"stream: {ended!r}")

    def report(self, title: str, details: str) -> bool:
        """Prints the outcome, and returns whether no call failed and no job was lost."""
        counts = f"created={len(self.created)} lost={self.lost()} failed={len(self.failed)}"
        print(f"{title}: {dict(self.calls)} {counts} {details}", *self.failed[:20], sep="\n  ", flush=True)
        return not self.failed and not self.lost()
