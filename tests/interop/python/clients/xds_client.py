"""Load from a gRPC client with client-side load balancing. Dials TEST_TOUR_TARGET (xds:///...)
with the bootstrap in GRPC_XDS_BOOTSTRAP_CONFIG and requests the topology until standard input
closes. If TEST_TOUR_CA is set, it uses TLS and trusts the CA in that file.

The channel uses grpcio's defaults: no retry policy, no wait for ready. The first failures are
printed, and any failure results in exit code 1.
"""

import os
import sys
import threading
import time
from pathlib import Path

import grpc
from pyzeebe.proto import gateway_pb2 as pb
from pyzeebe.proto.gateway_pb2_grpc import GatewayStub

over = threading.Event()


def wait() -> None:
    sys.stdin.read()
    over.set()


def channel() -> grpc.Channel:
    target, authority = os.environ["TEST_TOUR_TARGET"], os.environ.get("TEST_TOUR_CA")
    if authority is None:
        return grpc.insecure_channel(target)
    return grpc.secure_channel(target, grpc.ssl_channel_credentials(Path(authority).read_bytes()))


def main() -> None:
    threading.Thread(target=wait, daemon=True).start()
    calls, failed = 0, 0
    with channel() as connected:
        stub = GatewayStub(connected)
        while not over.is_set():
            calls += 1
            try:
                stub.Topology(pb.TopologyRequest(), timeout=20)
            except grpc.RpcError as error:
                failed += 1
                if failed <= 20:
                    print(f"failed: {error.code().name} {error.details()}", flush=True)
            time.sleep(0.005)
    print(f"xds client in Python: calls={calls} failed={failed}", flush=True)
    sys.exit(1 if failed else 0)


main()
