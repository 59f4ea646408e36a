#!/usr/bin/env python3
"""Fills fuzz/corpus with the golden vectors and the generated cases, one folder per target."""

import importlib
import json
import pathlib
import sys

HERE = pathlib.Path(__file__).parent
COMMAND = HERE.parent / "tests/vectors/command"
CLUSTER = HERE.parent / "tests/vectors/cluster"


def var_data(message):
    """The length-prefixed fields of an SBE message: the records inside."""
    pos = 8 + int.from_bytes(message[0:2], "little")
    while pos + 4 <= len(message):
        end = pos + 4 + int.from_bytes(message[pos : pos + 4], "little")
        yield message[pos + 4 : end]
        pos = end


def seed(target, name, content):
    folder = HERE / "corpus" / target
    folder.mkdir(parents=True, exist_ok=True)
    (folder / name).write_bytes(content)


for path in COMMAND.rglob("*.hex"):
    message = bytes.fromhex(path.read_text().strip())
    name = "-".join(path.relative_to(COMMAND).parts)
    seed("sbe", name, message)
    for index, field in enumerate(var_data(message)):
        seed("record", f"{name}-{index}", field)
        seed("msgpack", f"{name}-{index}", field)
for index, case in enumerate(json.loads((COMMAND / "conversion/json-to-msgpack.json").read_text())):
    seed("json_transcode", f"json-{index}", case["json"].encode("utf-8", "surrogatepass"))
for index, case in enumerate(json.loads((COMMAND / "conversion/msgpack-to-json.json").read_text())):
    seed("msgpack", f"msgpack-{index}", bytes.fromhex(case["msgpack"]))
for path in CLUSTER.glob("*.hex"):
    message, name = bytes.fromhex(path.read_text().strip()), path.stem
    if name.startswith(("tcp-", "event-jobsAvailable-frame", "hb-867")):
        # The target reads the protocol version and the chunk size from the first two bytes.
        seed("frame", name, bytes([name.startswith("tcp-v1"), 7]) + message)
    elif name.startswith(("swim-", "udp-")):
        seed("swim", name, message)
    else:
        seed("kryo", name, message)

sys.dont_write_bytecode = True
sys.path.insert(0, str(HERE.parent / "tests/interop/differential"))
for target, generator in (("feel", "expressions"), ("bpmn", "models"), ("dmn", "decisions")):
    for index, case in enumerate(importlib.import_module(generator).cases()):
        if case.always or index % 5 == 0:
            seed(target, f"case-{index}", case.text.encode())

SEARCHES = [
    {"filter": {"tenantId": {"$in": ["a"], "$like": "a*", "$exists": True}}, "page": {"from": 1, "limit": 2}},
    {"filter": {"processInstanceKey": {"$neq": "1", "$notIn": [2]}, "$or": [{"state": "ACTIVE"}, {"name": "a"}]}},
    {"filter": {"startDate": {"$gte": "2024-01-01T00:00:00Z"}, "hasIncident": True, "tags": ["a"]}},
    {"filter": {"variables": [{"name": "a", "value": {"$eq": "1"}}], "errorMessage": "a b"}},
    {"filter": {"localVariables": [{"name": "a", "value": "1"}], "candidateGroup": "a", "priority": {"$lt": 5}}},
    {"sort": [{"field": "tenantId", "order": "DESC"}], "page": {"after": "WyJhIiwxXQ==", "limit": 1}},
    {"page": {"before": "WzFd"}},
]
for table in range(32):
    for index, search in enumerate(SEARCHES):
        # The first byte selects the table.
        seed("search", f"{table}-{index}", bytes([table]) + json.dumps(search).encode())
