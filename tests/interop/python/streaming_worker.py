"""A worker for test_job_streams.py, which describes the arguments."""

import asyncio
import sys
import urllib.request

import grpc
from pyzeebe import ZeebeWorker


def authorized(details):
    with urllib.request.urlopen(sys.argv[2]) as response:
        return details._replace(metadata=grpc.aio.Metadata(("authorization", response.read().decode())))


class Authorize(grpc.aio.UnaryUnaryClientInterceptor):
    async def intercept_unary_unary(self, continuation, details, request):
        return await continuation(authorized(details), request)


class AuthorizeStream(grpc.aio.UnaryStreamClientInterceptor):
    async def intercept_unary_stream(self, continuation, details, request):
        return await continuation(authorized(details), request)


async def main():
    worker = ZeebeWorker(
        grpc.aio.insecure_channel(sys.argv[1], interceptors=[Authorize(), AuthorizeStream()]), stream_enabled=True
    )

    @worker.task("python")
    async def handle():
        return {}

    await worker.work()


asyncio.run(main())
