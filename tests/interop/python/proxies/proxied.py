"""A client for test_envoy.py, which describes the arguments."""

import asyncio
import os
import sys
from pathlib import Path

import grpc
from pyzeebe import ZeebeClient, ZeebeWorker, create_secure_channel


async def await_result(workers: asyncio.TaskGroup, argument: str) -> None:
    name, port, _ = argument.split(",")
    tls = grpc.ssl_channel_credentials(Path(os.environ["CERTIFICATE"]).read_bytes())
    credentials = grpc.composite_channel_credentials(tls, grpc.access_token_call_credentials(os.environ["TOKEN"]))
    channel = create_secure_channel(f"localhost:{port}", channel_credentials=credentials)
    worker = ZeebeWorker(channel, stream_enabled=True)

    @worker.task(name, timeout_ms=60_000)
    async def handle() -> dict:
        return {}

    workers.create_task(worker.work())
    await ZeebeClient(channel).run_process_with_result(name, timeout=180_000)


async def main() -> None:
    async with asyncio.TaskGroup() as workers:
        await asyncio.gather(*(await_result(workers, argument) for argument in sys.argv[1:]))
        print("done", flush=True)


asyncio.run(main())
