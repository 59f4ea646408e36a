"""A worker for test_job_streams.py, which describes the arguments."""

import asyncio
import os
import sys

import grpc
from pyzeebe import ZeebeWorker, create_oauth2_client_credentials_channel


async def main():
    # Both the issuer and the gateway are on loopback, without TLS.
    os.environ["OAUTHLIB_INSECURE_TRANSPORT"] = "1"
    channel = create_oauth2_client_credentials_channel(
        grpc_address=sys.argv[1],
        client_id="worker",
        client_secret="only for this test",
        authorization_server=sys.argv[2],
        audience="zeebe-api",
        channel_credentials=grpc.local_channel_credentials(),
    )
    worker = ZeebeWorker(channel, stream_enabled=True)

    @worker.task("python")
    async def handle():
        return {}

    await worker.work()


asyncio.run(main())
