"""Load for a fleet behind a load balancer, while one gateway is killed and all are replaced.

A `kill` line on standard input announces that a gateway is about to be killed; end of input stops
the load. Calls in flight on the killed gateway may fail with UNAVAILABLE. No other call may fail,
and no job may be lost. Jobs that the killed gateway held return after their timeout, so they may be
delivered twice. Stream errors are ignored for 20 s after a kill.
"""

import asyncio
import os
import sys
import time
import uuid

import grpc
from pyzeebe.proto import gateway_pb2 as pb
from pyzeebe.proto.gateway_pb2_grpc import GatewayStub

GRPC = os.environ["BEEGATE_TOUR_GRPC"]
TYPE = f"fleet-{uuid.uuid4().hex[:8]}"
# Jobs held by a killed gateway return after this timeout.
LOCK_MS = 5_000
# Calls that start within this many seconds of a kill may use an already broken connection.
KILL_WINDOW = 1.0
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
CREATION = pb.CreateProcessInstanceRequest(bpmnProcessId=TYPE, version=-1)


class Load:
    def __init__(self) -> None:
        self.running = True
        self.killed: list[float] = []
        self.calls: dict[str, int] = {}
        self.created: set[int] = set()
        self.done: set[int] = set()
        # Completions whose response was lost with a gateway.
        self.perhaps: set[int] = set()
        self.seen: dict[int, int] = {}
        self.streamed_after_kill = 0
        # Streamed jobs are completed concurrently. Otherwise they would queue in the client until
        # they time out.
        self.completing: set[asyncio.Task] = set()
        self.forgiven: list[str] = []
        self.failed: list[str] = []

    def judge(self, name: str, began: float, error: grpc.aio.AioRpcError) -> bool:
        """Records a failure and returns whether a killed gateway explains it."""
        text = f"{name}: {error.code().name} {error.details()}"
        explained = error.code() == grpc.StatusCode.UNAVAILABLE and any(
            began < kill + KILL_WINDOW and time.monotonic() > kill for kill in self.killed
        )
        (self.forgiven if explained else self.failed).append(text)
        return explained

    async def unary(self, name: str, call, request):
        began = time.monotonic()
        self.calls[name] = self.calls.get(name, 0) + 1
        try:
            return await call(request, timeout=20), True
        except grpc.aio.AioRpcError as error:
            return None, not self.judge(name, began, error)

    async def create(self, stub) -> None:
        while self.running:
            response, _ = await self.unary("create", stub.CreateProcessInstance, CREATION)
            if response:
                self.created.add(response.processInstanceKey)
            await self.unary("topology", stub.Topology, pb.TopologyRequest())
            await asyncio.sleep(0.03)

    async def complete(self, stub, job) -> None:
        self.seen[job.processInstanceKey] = self.seen.get(job.processInstanceKey, 0) + 1
        request, began = pb.CompleteJobRequest(jobKey=job.key), time.monotonic()
        self.calls["complete"] = self.calls.get("complete", 0) + 1
        try:
            await stub.CompleteJob(request, timeout=20)
            self.done.add(job.processInstanceKey)
        except grpc.aio.AioRpcError as error:
            again = self.seen[job.processInstanceKey] > 1
            if error.code() == grpc.StatusCode.NOT_FOUND and again:
                # This is a redelivery, and the first delivery was completed.
                self.done.add(job.processInstanceKey)
            elif self.judge("complete", began, error):
                self.perhaps.add(job.processInstanceKey)

    async def poll_once(self, stub, wait_ms: int) -> int:
        request = pb.ActivateJobsRequest(
            type=TYPE, worker="polls", timeout=LOCK_MS, maxJobsToActivate=5, requestTimeout=wait_ms
        )
        self.calls["poll"] = self.calls.get("poll", 0) + 1
        began, jobs = time.monotonic(), 0
        try:
            async for response in stub.ActivateJobs(request, timeout=60):
                jobs += len(response.jobs)
                for job in response.jobs:
                    await self.complete(stub, job)
        except grpc.aio.AioRpcError as error:
            self.judge("poll", began, error)
        return jobs

    async def poll(self, stub) -> None:
        while self.running:
            await self.poll_once(stub, 2_000)

    async def stream(self, stub) -> None:
        request = pb.StreamActivatedJobsRequest(type=TYPE, worker="streams", timeout=LOCK_MS)
        while self.running:
            self.calls["stream"] = self.calls.get("stream", 0) + 1
            began, call = time.monotonic(), stub.StreamActivatedJobs(request)
            try:
                async for job in call:
                    if self.killed:
                        self.streamed_after_kill += 1
                    task = asyncio.create_task(self.complete(stub, job))
                    self.completing.add(task)
                    task.add_done_callback(self.completing.discard)
            except asyncio.CancelledError:
                call.cancel()
                raise
            except grpc.aio.AioRpcError as error:
                # Streams are long-lived, so this one may have started at any time before the kill.
                if not any(time.monotonic() - kill < 20 for kill in self.killed):
                    self.judge("stream", began, error)

    async def commands(self) -> None:
        loop = asyncio.get_running_loop()
        while line := await loop.run_in_executor(None, sys.stdin.readline):
            if line.strip() == "kill":
                self.killed.append(time.monotonic())
            print("noted", flush=True)


async def main() -> None:
    load = Load()
    stubs = [GatewayStub(grpc.aio.insecure_channel(GRPC, options=SEPARATE_CONNECTION)) for _ in range(12)]
    resource = pb.Resource(name=f"{TYPE}.bpmn", content=PROCESS.encode())
    await stubs[0].DeployResource(pb.DeployResourceRequest(resources=[resource]), timeout=30)
    known, deadline = 0, time.monotonic() + 30
    while known < 6:
        try:
            load.created.add((await stubs[0].CreateProcessInstance(CREATION)).processInstanceKey)
            known += 1
        except grpc.aio.AioRpcError:
            if time.monotonic() > deadline:
                raise
            known = 0
    print("load begins", flush=True)
    tasks = [asyncio.create_task(load.create(stub)) for stub in stubs[:6]]
    tasks += [asyncio.create_task(load.poll(stub)) for stub in stubs[6:9]]
    streams = [asyncio.create_task(load.stream(stub)) for stub in stubs[9:]]
    await load.commands()
    load.running = False
    await asyncio.gather(*tasks)
    deadline = time.monotonic() + 40
    # If a completion's response was lost and its job is not redelivered, the completion succeeded.
    while load.created - load.done - load.perhaps and time.monotonic() < deadline:
        await load.poll_once(stubs[0], 500)
    for stream in streams:
        stream.cancel()
    await asyncio.gather(*streams, *load.completing, return_exceptions=True)
    lost = load.created - load.done - load.perhaps
    print(
        f"fleet: {load.calls} created={len(load.created)} completed={len(load.done)} "
        f"lost={len(lost)} in flight at the killed gateway={len(load.forgiven)} "
        f"failed={len(load.failed)} streamed after the kill={load.streamed_after_kill}",
        flush=True,
    )
    for line in load.failed[:20]:
        print(f"  {line}", flush=True)
    streams_lost = bool(load.killed) and not load.streamed_after_kill
    sys.exit(1 if load.failed or lost or streams_lost else 0)


asyncio.run(main())
