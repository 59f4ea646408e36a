"""Load for a rolling restart of the gateways behind a load balancer.

Runs until standard input closes, then waits until every instance's job is completed. Every failed
call is printed and fails the run.
"""

import asyncio
import http.client
import json
import os
import sys
import time

from pyzeebe.proto import gateway_pb2 as pb
from pyzeebe.proto.gateway_pb2_grpc import GatewayStub
from traffic import GRPC, PROCESS, Traffic

# The optional host:port for REST requests, and the source address of all connections.
REST = os.environ.get("TEST_TOUR_REST_ADDRESS")
SOURCE = os.environ.get("TEST_TOUR_SOURCE")
# Longer than the suite runs, so a lost job never reappears.
LOCK_MS = 1_800_000


class Load(Traffic):
    def __init__(self) -> None:
        super().__init__(LOCK_MS, pause=0.02)
        self.completed: set[int] = set()

    async def complete(self, stub: GatewayStub, job: pb.ActivatedJob) -> None:
        if await self.unary("complete", stub.CompleteJob, pb.CompleteJobRequest(jobKey=job.key)):
            if job.key in self.completed:
                self.failed.append(f"job {job.key} was delivered twice")
            self.completed.add(job.key)

    def lost(self) -> int:
        return len(self.created) - len(self.completed)

    def rest(self) -> None:
        """Creates instances over new connections, and queries the cluster over a persistent one."""
        source = (SOURCE, 0) if SOURCE else None
        kept = http.client.HTTPConnection(REST, timeout=20, source_address=source)
        while self.running:
            fresh = http.client.HTTPConnection(REST, timeout=20, source_address=source)
            for connection, method, path, body in [
                (fresh, "POST", "/v2/process-instances", {"processDefinitionId": PROCESS}),
                (kept, "GET", "/v2/topology", None),
            ]:
                self.calls[path] += 1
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
                    self.created.append(int(json.loads(text)["processInstanceKey"]))
            fresh.close()
            time.sleep(0.02)
        kept.close()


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
    await load.start(await relay() if SOURCE else GRPC, creators=4, pollers=2, streams=2)
    if REST:
        load.tasks.append(asyncio.create_task(asyncio.to_thread(load.rest)))
    await asyncio.to_thread(sys.stdin.read)
    await load.stop(seconds=30)
    took = sorted(load.took)
    p99, most = took[len(took) * 99 // 100] * 1000, took[-1] * 1000
    passed = load.report("rolling restart", f"completed={len(load.completed)} p99={p99:.1f} ms max={most:.1f} ms")
    sys.exit(0 if passed else 1)


asyncio.run(main())
