"""Ports for the servers of a test, from the blocks that tests/harness/ports.rs also uses.

Binding port 0 would reserve a number only for TCP. Gossip also needs it for UDP, where another process may have it.
"""

import socket
import threading
from collections.abc import Iterator
from contextlib import ExitStack

BLOCK = 100
CLAIMS = ExitStack()
LOCK = threading.Lock()


def is_free(port: int) -> bool:
    try:
        with socket.socket() as tcp, socket.socket(type=socket.SOCK_DGRAM) as udp:
            tcp.bind(("127.0.0.1", port))
            udp.bind(("127.0.0.1", port))
    except OSError:
        return False
    return True


def claim_ports() -> Iterator[int]:
    """A process owns a block by listening on its first port until it exits."""
    for first in range(11_000, 26_000, BLOCK):
        try:
            CLAIMS.enter_context(socket.create_server(("127.0.0.1", first)))
        except OSError:
            # Another process owns it.
            continue
        yield from [port for port in range(first + 1, first + BLOCK) if is_free(port)]
    raise OSError("there are no free ports")


UNUSED = claim_ports()


def free_port() -> int:
    with LOCK:
        return next(UNUSED)
