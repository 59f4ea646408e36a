"""Prints the TCP and UDP listeners of a process group, and fails unless all are on loopback. Needs Linux.

python3 tests/guides/loopback.py GROUP
"""

import contextlib
import os
import struct
import sys
from ipaddress import IPv4Address, IPv6Address, ip_address
from pathlib import Path
from typing import NamedTuple

TCP_LISTEN = "0A"


class Listener(NamedTuple):
    protocol: str
    host: IPv4Address | IPv6Address
    port: int


def open_files(group: int) -> set[str]:
    """What the descriptors of the group's processes point to, such as `socket:[INODE]`."""
    files = set()
    for process in Path("/proc").glob("[0-9]*"):
        # Processes end and connections close while we look.
        with contextlib.suppress(ProcessLookupError, FileNotFoundError):
            if os.getpgid(int(process.name)) != group:
                continue
            for descriptor in (process / "fd").iterdir():
                with contextlib.suppress(FileNotFoundError):
                    files.add(os.readlink(descriptor))
    return files


def parse_host(digits: str) -> IPv4Address | IPv6Address:
    """Linux prints an address as words of 32 bits, in the machine's byte order."""
    words = [int(digits[start : start + 8], 16) for start in range(0, len(digits), 8)]
    return ip_address(struct.pack(f"={len(words)}I", *words))


def listeners(group: int) -> set[Listener]:
    """The group's listening TCP sockets, and all of its UDP sockets."""
    files = open_files(group)
    found = set()
    for name in ("tcp", "tcp6", "udp", "udp6"):
        table = Path("/proc/net", name)
        if name.endswith("6") and not table.exists():
            continue  # The kernel has no IPv6.
        protocol = name.removesuffix("6")
        for row in table.read_text().splitlines()[1:]:
            _, local, _, state, _, _, _, _, _, inode, *_ = row.split()
            if f"socket:[{inode}]" in files and (protocol == "udp" or state == TCP_LISTEN):
                host, port = local.split(":")
                found.add(Listener(protocol, parse_host(host), int(port, 16)))
    return found


def main() -> int:
    found = listeners(int(sys.argv[1]))
    if not found:
        print("the group has no listener")
        return 1
    status = 0
    for listener in sorted(found, key=lambda listener: (listener.port, listener.protocol)):
        print(*listener)
        if not listener.host.is_loopback:
            print("  is not on loopback")
            status = 1
    return status


if __name__ == "__main__":
    sys.exit(main())
