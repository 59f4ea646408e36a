"""Replays every recorded exchange against beegate and compares the responses.

The recordings come from a gateway and brokers of version 8.6.0. TEST_TOUR_GRPC and
TEST_TOUR_REST are the addresses of a beegate with the embedded broker. TEST_REPLAY_SUITE
names the gateway's configuration: `plain`, `multitenancy`, `identity` (with identity_provider.py)
or `no-brokers`. Arguments select scenarios (`grpc/03`); by default the whole suite runs.

Intended differences are listed in differences.py with a reason and the expected response. Exchanges
that the embedded broker does not support are counted.
"""

import os
import sys
import threading
import time
import uuid

from differences import INTENDED_DIFFERENCES, NOT_REPLAYED, SUITES
from gateways import Gateway, descriptors
from identity_provider import tokens
from judging import Tally, judge, lacks
from recordings import exchanges, pick, scenarios

OTHER_SUITE = "it belongs to another suite"
# Attempts for a scenario whose outcome depends on a guessed key.
ATTEMPTS = 4
# These scenarios guess keys, and other traffic on the partition can make a guess wrong.
GUESSES = {"rest/12-user-task-lifecycle"}


class Run:
    """One scenario."""

    def __init__(self, gateway: Gateway, area: str, scenario: dict):
        self.gateway = gateway
        self.area = area
        self.steps = scenario["steps"]
        self.known = {"run": uuid.uuid4().hex[:10]}
        if "identity" in scenario.get("requires", {}):
            self.known |= tokens()
        self.responses: list = []
        self.broken: Exception | None = None

    def perform(self) -> None:
        try:
            for step in self.steps:
                self.step(step)
        except Exception as error:  # noqa: BLE001 - reported with the scenario
            self.broken = error

    def lacked(self) -> bool:
        """Whether later steps depend on a feature that the embedded broker does not support."""
        return any(lacks(response) for _, response, _ in self.responses) or lacks(str(self.broken))

    def step(self, step: dict) -> None:
        if "sleep_ms" in step:
            time.sleep(step["sleep_ms"] / 1000)
        for name, term in step.get("compute", {}).items():
            base, plus = term.split("+")
            self.known[name] = int(self.known[base]) + int(plus)
        if "parallel" in step:
            self.side_by_side(step["parallel"])
        elif "expect" in step:
            self.responses.append(self.exchange(step))

    def side_by_side(self, steps: list) -> None:
        slots: list = [None] * len(steps)

        def one(at: int) -> None:
            time.sleep(steps[at].get("start_after_ms", 0) / 1000)
            slots[at] = self.exchange(steps[at])

        threads = [threading.Thread(target=one, args=(at,)) for at in range(len(steps))]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.responses += slots

    def exchange(self, step: dict) -> tuple:
        began = time.monotonic()
        response = self.gateway.send(self.area, step, self.known)
        took = time.monotonic() - began
        body = response.get("response", response.get("body_json"))
        for name, path in step.get("capture", {}).items():
            try:
                self.known[name] = pick(body, path)
            except (KeyError, IndexError, TypeError) as error:
                raise ValueError(f"{step['name']}: no {path} in {response}") from error
        return step, response, took


def label(area: str, scenario: dict, step: dict, seen: dict) -> str:
    name = f"{area}/{scenario['scenario']}/{step.get('name', step.get('rpc', step.get('path')))}"
    seen[name] = seen.get(name, 0) + 1
    return name if seen[name] == 1 else f"{name} #{seen[name]}"


def compare(area: str, scenario: dict, gateway: Gateway, tally: Tally) -> None:
    title = f"{area}/{scenario['scenario']}"
    for _ in range(ATTEMPTS if title in GUESSES else 1):
        run = Run(gateway, area, scenario)
        run.perform()
        if not guess_failed(run):
            break
    seen: dict = {}
    if run.broken and run.lacked():
        count = sum(1 for _ in exchanges(scenario["steps"]))
        tally.skipped[title] = (count, "it needs a feature that the embedded broker does not support")
        return
    if run.broken:
        tally.fail(title, f"{type(run.broken).__name__}: {run.broken}")
        return
    before = tally.equal
    for exchange in run.responses:
        judge(area, label(area, scenario, exchange[0], seen), exchange, run.known, tally)
    print(f"{title}: {tally.equal - before} of {len(run.responses)} equal", flush=True)


def guess_failed(run: Run) -> bool:
    """Whether a user task was not found under the key that was guessed for it."""
    return any(
        response.get("status") == 404 and step["expect"].get("status") == 204
        for step, response, _ in run.responses
    )


def skip_reason(title: str, suite: str) -> str | None:
    if title in NOT_REPLAYED:
        return NOT_REPLAYED[title]
    return None if SUITES.get(title, "plain") == suite else OTHER_SUITE


def main(names: list) -> int:
    suite = os.environ.get("TEST_REPLAY_SUITE", "plain")
    env = os.environ
    gateway = Gateway("beegate", env["TEST_TOUR_GRPC"], env["TEST_TOUR_REST"], descriptors())
    tally = Tally()
    print(f"# replay, suite {suite}", flush=True)
    total = 0
    for area in ("grpc", "rest"):
        for scenario in scenarios(area):
            title = f"{area}/{scenario['scenario']}"
            if names and not any(title.startswith(name) for name in names):
                continue
            count = sum(1 for _ in exchanges(scenario["steps"]))
            total += count
            reason = skip_reason(title, suite)
            if reason is None:
                compare(area, scenario, gateway, tally)
            else:
                tally.skipped[title] = (count, reason)
    gateway.close()
    if not names:
        check_lists(suite, tally)
    return report(tally, total)


def check_lists(suite: str, tally: Tally) -> None:
    """Checks that every listed difference occurred. A stale entry would hide a new difference."""
    for where in INTENDED_DIFFERENCES:
        title = "/".join(where.split("/")[:2])
        served = SUITES.get(title, "plain") == suite and title not in tally.skipped
        if served and where not in tally.used:
            tally.fail(where, "is listed but did not occur: remove it from the list")


def report(tally: Tally, total: int) -> int:
    for title, (count, reason) in tally.skipped.items():
        if reason == OTHER_SUITE:
            continue
        print(f"not replayed: {title}, {count} exchanges: {reason}")
    for where, reason in tally.intended:
        print(f"differs on purpose: {where}: {reason}")
    for reason, places in tally.texts.items():
        print(f"gateway-specific content in {len(places)} exchanges: {reason}")
    skipped = sum(count for count, _ in tally.skipped.values())
    elsewhere = sum(count for count, reason in tally.skipped.values() if reason == OTHER_SUITE)
    done = tally.equal + len(tally.intended) + tally.lacking
    if tally.lacking:
        print(f"{tally.lacking} exchanges are not supported by the embedded broker")
    print(
        f"{total} recorded exchanges: {tally.equal} equal, {len(tally.intended)} differ on purpose, "
        f"{skipped - elsewhere} not replayed, {elsewhere} of other suites, {len(tally.failed)} failed",
        flush=True,
    )
    if not tally.failed and done + skipped != total:
        print(f"{total - done - skipped} exchanges were neither replayed nor listed")
        return 1
    return 1 if tally.failed else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
