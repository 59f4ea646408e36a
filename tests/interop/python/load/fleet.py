"""Load for a fleet behind a load balancer, while one gateway is killed and all are replaced.

A `kill` line on standard input announces that a gateway is about to be killed; end of input stops
the load. Calls in flight on the killed gateway may fail with UNAVAILABLE. No other call may fail,
and no job may be lost. Jobs that the killed gateway held return after their timeout, so they may be
delivered twice. Stream errors are ignored for 20 s after a kill.
"""

import asyncio
import sys
import time
from collections import Counter

import grpc
from pyzeebe.proto import gateway_pb2 as pb
from pyzeebe.proto.gateway_pb2_grpc import GatewayStub
from traffic import GRPC, Traffic

# Jobs held by a killed gateway return after this timeout.
LOCK_MS = 5_000
# Calls that start within this many seconds of a kill may use an already broken connection.
KILL_WINDOW = 1.0
# If a reconnect still reaches the dying gateway, gRPC fails all calls until its next attempt: 1 s
# later, with a jitter of 20 %.
RECONNECT_BACKOFF = 1.2


class Load(Traffic):
    def __init__(self) -> None:
        super().__init__(LOCK_MS, pause=0.03)
        self.killed: list[float] = []
        self.done: set[int] = set()
        # Completions whose response was lost with a gateway.
        self.perhaps: set[int] = set()
        self.seen: Counter[int] = Counter()
        self.streamed_after_kill = 0
        # Streamed jobs are completed concurrently. Otherwise they would queue in the client until
        # they time out.
        self.completing: set[asyncio.Task] = set()
        self.forgiven = 0

    def is_explained(self, began: float, error: grpc.aio.AioRpcError) -> bool:
        """Whether a killed gateway explains the failure of a call."""
        window = KILL_WINDOW
        if "failed to connect to all addresses" in (error.details() or ""):
            window += RECONNECT_BACKOFF
        return error.code() == grpc.StatusCode.UNAVAILABLE and any(
            began < kill + window and time.monotonic() > kill for kill in self.killed
        )

    def on_error(self, name: str, began: float, error: grpc.aio.AioRpcError) -> None:
        # Streams are long-lived, so this one may have started at any time before the kill.
        if name == "stream" and any(time.monotonic() - kill < 20 for kill in self.killed):
            return
        if self.is_explained(began, error):
            self.forgiven += 1
        else:
            super().on_error(name, began, error)

    async def complete(self, stub: GatewayStub, job: pb.ActivatedJob) -> None:
        instance, began = job.processInstanceKey, time.monotonic()
        self.seen[instance] += 1
        self.calls["complete"] += 1
        try:
            await stub.CompleteJob(pb.CompleteJobRequest(jobKey=job.key), timeout=20)
            self.done.add(instance)
        except grpc.aio.AioRpcError as error:
            if error.code() == grpc.StatusCode.NOT_FOUND and self.seen[instance] > 1:
                # This is a redelivery, and the first delivery was completed.
                self.done.add(instance)
                return
            self.on_error("complete", began, error)
            if self.is_explained(began, error):
                self.perhaps.add(instance)

    async def on_push(self, stub: GatewayStub, job: pb.ActivatedJob) -> None:
        if self.killed:
            self.streamed_after_kill += 1
        task = asyncio.create_task(self.complete(stub, job))
        self.completing.add(task)
        task.add_done_callback(self.completing.discard)

    def lost(self) -> int:
        # If a completion's response was lost and its job is not redelivered, the completion succeeded.
        return len(set(self.created) - self.done - self.perhaps)


async def main() -> None:
    load = Load()
    await load.start(GRPC, creators=6, pollers=3, streams=3)
    while line := await asyncio.to_thread(sys.stdin.readline):
        if line.strip() == "kill":
            load.killed.append(time.monotonic())
        print("noted", flush=True)
    await load.stop(seconds=40)
    await asyncio.gather(*load.completing, return_exceptions=True)
    passed = load.report(
        "fleet",
        f"completed={len(load.done)} in flight at the killed gateway={load.forgiven} "
        f"streamed after the kill={load.streamed_after_kill}",
    )
    streams_lost = bool(load.killed) and not load.streamed_after_kill
    sys.exit(0 if passed and not streams_lost else 1)


asyncio.run(main())
