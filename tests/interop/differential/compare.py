"""Compares an embedded broker with Camunda's libraries. Fails on any difference that `known.py` does not explain."""

import argparse
import hashlib
import json
import math
import subprocess
import sys
from collections import Counter
from pathlib import Path

import decisions
import expressions
import known
import models
from case import Case, Json

from broker import Broker

# Without --all, one case in this many runs.
SAMPLE = 5
# The releases for which the embedded broker announces a later patch than 0.
ANNOUNCED = {"8.10": "8.10.9"}


def reference(java: str, built: Path, cases: list[Case]) -> list[Json]:
    """The libraries' answers. They are cached beside the libraries."""
    lines = "".join(json.dumps({"kind": it.kind, "text": it.text, "inputs": it.inputs}) + "\n" for it in cases).encode()
    cached = built / f"answers-{hashlib.sha256(lines).hexdigest()[:16]}.jsonl"
    if not cached.exists():
        path = f"{built}/classes:{built}/libraries/*"
        command = [java, "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", path, "Reference"]
        done = subprocess.run(command, input=lines, capture_output=True, check=False)
        if done.returncode != 0:
            sys.exit(done.stderr.decode())
        cached.write_bytes(done.stdout)
    return [json.loads(line) for line in cached.read_bytes().splitlines()]


def same(theirs: Json, ours: Json) -> bool:
    """Numbers are compared as doubles, which is how variables store them."""
    if isinstance(theirs, list) and isinstance(ours, list):
        return len(theirs) == len(ours) and all(map(same, theirs, ours))
    if isinstance(theirs, dict) and isinstance(ours, dict):
        return theirs.keys() == ours.keys() and all(same(theirs[key], ours[key]) for key in theirs)
    if {type(theirs), type(ours)} <= {int, float}:
        return math.isclose(theirs, ours, rel_tol=1e-14)
    return type(theirs) is type(ours) and theirs == ours


def difference(case: Case, theirs: Json, ours: Json) -> str | None:
    if "rejected" in theirs:
        return None if "rejected" in ours else f"accepted only here: {theirs['rejected']}"
    if "rejected" in ours:
        return f"rejected only here: {ours['rejected']}"
    for variables, expected, found in zip(case.inputs, theirs["results"], ours["results"], strict=True):
        if "failed" in expected and "failed" in found:
            continue
        if not all(key in found and same(value, found[key]) for key, value in expected.items()):
            given = f" for {variables}" if case.kind == "decision" else ""
            return f"other result{given}: expected {json.dumps(expected)}, found {json.dumps(found)}"
    return None


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--java", required=True)
    parser.add_argument("--reference", required=True, type=Path, help="the build directory of reference/")
    parser.add_argument("--port", required=True, type=int, help="the gateway's REST port")
    parser.add_argument("--release", required=True, help="its broker.camunda_version")
    parser.add_argument("--all", action="store_true", help="run all cases, not a sample")
    parser.add_argument("kinds", nargs="*", default=["models", "expressions", "decisions"])
    options = parser.parse_args()
    broker, unexplained = Broker(options.port), 0
    announced = broker.request("GET", "topology")[1]["brokers"][0]["version"]
    if announced != ANNOUNCED.get(options.release, f"{options.release}.0"):
        sys.exit(f"the broker announces {announced}")
    for kind in options.kinds:
        generated = {"models": models, "expressions": expressions, "decisions": decisions}[kind].cases()
        cases = [case for at, case in enumerate(generated) if options.all or case.always or at % SAMPLE == 0]
        expected = reference(options.java, options.reference, cases)
        # Cases that should be accepted come first, so that few batches of expressions are rejected.
        pairs = sorted(zip(cases, expected, strict=True), key=lambda pair: "rejected" in pair[1])
        reasons: Counter[str] = Counter()
        for (case, theirs), ours in zip(pairs, broker.answers([case for case, _ in pairs]), strict=True):
            if found := difference(case, theirs, ours):
                line = " ".join(f"{case.kind} {case.name} => {found}".split())
                reason = known.reason(options.release, line)
                reasons[reason or "unexplained"] += 1
                if reason is None:
                    print(f"not ok: {line[:400]}")
        rejected = sum("rejected" in it for it in expected)
        print(f"{options.release}: {len(cases)} {kind}, of which Camunda rejects {rejected}; {reasons.total()} differ")
        for reason, count in reasons.most_common():
            print(f"  {count:4} {reason}")
        unexplained += reasons["unexplained"]
    sys.exit(1 if unexplained else 0)


if __name__ == "__main__":
    main()
