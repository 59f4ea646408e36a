#!/usr/bin/env python3
"""Writes the seeds, one folder per target, to fuzz/corpus or to the folder in the first argument."""

import base64
import importlib
import json
import pathlib
import sys
from collections.abc import Iterator

HERE = pathlib.Path(__file__).parent
CORPUS = pathlib.Path(sys.argv[1]) if len(sys.argv) > 1 else HERE / "corpus"
COMMAND = HERE.parent / "tests/vectors/command"
CLUSTER = HERE.parent / "tests/vectors/cluster"


def var_data(message: bytes) -> Iterator[bytes]:
    """The length-prefixed fields of an SBE message: the records inside."""
    pos = 8 + int.from_bytes(message[0:2], "little")
    while pos + 4 <= len(message):
        end = pos + 4 + int.from_bytes(message[pos : pos + 4], "little")
        yield message[pos + 4 : end]
        pos = end


def seed(target: str, name: str, content: bytes) -> None:
    folder = CORPUS / target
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

# Mutation rarely makes a list long, and faults of recursion and cost show only in long ones.
NUMBERS = ",".join(map(str, range(2000)))
LONG_EXPRESSIONS = [
    f"[{NUMBERS}]",
    f"distinct values([{NUMBERS}])",
    f"sort([{NUMBERS}], function(a, b) a > b)",
    f"[{NUMBERS}][item > n]",
    f"n in ({NUMBERS})",
    "{" + ",".join(f"k{index}: {index}" for index in range(2000)) + "}",
    "+".join(["1"] * 2000),
    "a" + ".a" * 2000,
    "[1]" * 2000,
    "[" * 2000 + "]" * 2000,
    "context(for i in 1..5000 return {key: string(i), value: i})",
    "for i in 1..5000 return [partial[-1]]",
    "for i in 1..5000 return partial",
    'string join(for i in 1..5000 return "text")',
    "count(for i in 1..100000, j in 1..100000 return i)",
]
for index, expression in enumerate(LONG_EXPRESSIONS):
    seed("feel", f"long-{index}", expression.encode())
seed("json_transcode", "long", f'{{"list": [{NUMBERS}]}}'.encode())
seed("json_transcode", "deep", b'{"a":' + b"[" * 2000 + b"]" * 2000 + b"}")
seed("msgpack", "long", b"\x81\xa1a\xdc\x07\xd0" + b"\x01" * 2000)
seed("msgpack", "deep", b"\x81\xa1a" + b"\x91" * 2000 + b"\x01")
STEPS = "".join(
    f'<sequenceFlow id="f{index}" sourceRef="t{index}" targetRef="t{index + 1}"/><task id="t{index + 1}"/>'
    for index in range(2000)
)
PROCESS = f'<process id="p" isExecutable="true"><startEvent id="t0"/>{STEPS}</process>'
BPMN = 'xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL" targetNamespace="n"'
seed("bpmn", "long", f"<definitions {BPMN}>{PROCESS}</definitions>".encode())
RULES = "".join(
    f"<rule><inputEntry><text>&lt; {index}</text></inputEntry><outputEntry><text>{index}</text></outputEntry></rule>"
    for index in range(2000)
)
COLUMNS = '<input><inputExpression><text>x</text></inputExpression></input><output name="y"/>'
DECISION = f'<decision id="d" name="d"><decisionTable hitPolicy="COLLECT">{COLUMNS}{RULES}</decisionTable></decision>'
DMN = 'xmlns="https://www.omg.org/spec/DMN/20191111/MODEL/" id="g" name="g" namespace="n"'
seed("dmn", "long", f"<definitions {DMN}>{DECISION}</definitions>".encode())


def base64url(content: bytes) -> bytes:
    return base64.urlsafe_b64encode(content).rstrip(b"=")


KEYS = json.loads((HERE / "keys.json").read_text())["keys"]
seed("jwks", "all", json.dumps({"keys": KEYS}).encode())
seed("jwks", "long", json.dumps({"keys": KEYS * 100}).encode())
for key in KEYS:
    seed("jwks", key["kid"], json.dumps({"keys": [{**key, "use": "sig"}, {"kty": 1}]}).encode())
CLAIMS = {"iss": "issuer", "aud": ["zeebe"], "sub": "a", "exp": 2e9, "nbf": 0, "access": [{"tenants": ["a"]}]}
VARIANTS: list[dict[str, object]] = [
    {},
    {"exp": 1e300, "nbf": -(2**63)},
    {"exp": 1, "aud": "zeebe"},
    {"access": [{"tenants": ["a"] * 2000}]},
]
for algorithm, length in (("RS256", 256), ("ES256", 64), ("ES384", 96), ("ES512", 132), ("none", 0)):
    for index, variant in enumerate(VARIANTS):
        parts = [json.dumps({"alg": algorithm, "kid": "a"}).encode(), json.dumps(CLAIMS | variant).encode()]
        seed("jwt", f"{algorithm}-{index}", b".".join(map(base64url, [*parts, b"\x01" * length])))

SEARCHES = [
    {"filter": {"tenantId": {"$in": ["a"], "$like": "a*", "$exists": True}}, "page": {"from": 1, "limit": 2}},
    {"filter": {"processInstanceKey": {"$neq": "1", "$notIn": [2]}, "$or": [{"state": "ACTIVE"}, {"name": "a"}]}},
    {"filter": {"startDate": {"$gte": "2024-01-01T00:00:00Z"}, "hasIncident": True, "tags": ["a"]}},
    {"filter": {"variables": [{"name": "a", "value": {"$eq": "1"}}], "errorMessage": "a b"}},
    {"filter": {"localVariables": [{"name": "a", "value": "1"}], "candidateGroup": "a", "priority": {"$lt": 5}}},
    {"sort": [{"field": "tenantId", "order": "DESC"}], "page": {"after": "WyJhIiwxXQ==", "limit": 1}},
    {"page": {"before": "WzFd"}},
    {"filter": {"tenantId": {"$in": [str(index) for index in range(2000)]}}},
    {"filter": {"$or": [{"tenantId": str(index)} for index in range(300)]}},
]
for table in range(32):
    for index, search in enumerate(SEARCHES):
        # The first byte selects the table.
        seed("search", f"{table}-{index}", bytes([table]) + json.dumps(search).encode())
