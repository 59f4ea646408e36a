"""Compares beegate's responses with the recorded ones and counts the outcomes."""

import copy
import json
import re

from differences import ADDED, ADDED_TO_ROUTING_ERRORS, EMBEDDED_LACKS, INTENDED_DIFFERENCES, TEXTS
from recordings import fill, masked, match, unnamed

# How far the duration of a timed request may differ from the recording.
SLACK_SECONDS = 2.0


class Tally:
    """The outcomes of the exchanges."""

    def __init__(self) -> None:
        self.lacking = 0
        self.equal = 0
        self.intended: list = []
        self.texts: dict = {}
        self.skipped: dict = {}
        self.failed: list = []
        self.used: set = set()

    def fail(self, where: str, what: str) -> None:
        self.failed.append(where)
        print(f"not ok - {where}\n    {what}", flush=True)


def expectation(step: dict) -> dict:
    return {
        name: value
        for name, value in step["expect"].items()
        if name not in ("code_number", "elapsed_ms")
    }


def recorded_form(area: str, response: dict, expected: dict) -> dict:
    """The part of a response that was recorded."""
    form = {name: value for name, value in response.items() if name != "trailers"}
    if area == "grpc":
        if "status_details" not in expected:
            form.pop("status_details", None)
        if response["code"] != "OK" and not form.get("response") and "response" not in expected:
            form.pop("response", None)
    else:
        kept = {"content-type", "allow", "accept"}
        form["headers"] = {n: v for n, v in form["headers"].items() if n in kept}
    return form


def judge(area: str, where: str, exchange: tuple, known: dict, tally: Tally) -> None:
    step, response, took = exchange
    expected = copy.deepcopy(expectation(step))
    if "headers" in expected:
        kept = {"content-type", "allow", "accept"}
        expected["headers"] = {n: v for n, v in expected["headers"].items() if n in kept}
    form = dict(response)
    if expected.get("message") == "{{client-side}}":
        expected.pop("message")
        form.pop("message", None)
        form.pop("status_details", None)
    if form.get("code") in step.get("also_accept_codes", []):
        form["code"] = expected["code"]
    form = plain(unnamed(masked(fill(expected, known), form), known))
    expected = plain(unnamed(fill(expected, known), known))
    if where not in INTENDED_DIFFERENCES and lacks(form):
        tally.lacking += 1
        return
    texts, ours, recorded = without_gateway_specifics(form, expected)
    wrong = match(recorded, recorded_form(area, ours, recorded))
    recorded_seconds = step["expect"]["elapsed_ms"] / 1000 if step.get("measure") else took
    mistimed = abs(took - recorded_seconds) > SLACK_SECONDS
    if where in INTENDED_DIFFERENCES:
        check_intended(where, form, wrong or mistimed, tally)
    elif wrong:
        lines = [f"{path}: recorded {short(is_)}, beegate {short(ours_)}" for path, is_, ours_ in wrong]
        tally.fail(where, "\n    ".join(lines))
    elif mistimed:
        tally.fail(where, f"took {took:.1f} s, but {recorded_seconds:.1f} s in the recording")
    else:
        tally.equal += 1
        for reason in texts:
            tally.texts.setdefault(reason, []).append(where)


def check_intended(where: str, form: dict, wrong: list | bool, tally: Tally) -> None:
    """Checks that an exchange listed as different differs in the listed way."""
    tally.used.add(where)
    reason, wanted = INTENDED_DIFFERENCES[where]
    other = match(wanted, {name: form.get(name) for name in wanted})
    if other:
        tally.fail(where, f"differs on purpose ({reason}), but not as expected: {other}")
    elif not wrong:
        tally.fail(where, f"no longer differs ({reason}): remove it from the list")
    else:
        tally.intended.append((where, reason))


def without_gateway_specifics(response: dict, expected: dict) -> tuple:
    """Masks gateway-specific content; returns the reasons and both masked responses."""
    reasons = []
    added = ADDED
    if expected.get("status") in (405, 406, 415):
        added = ADDED | ADDED_TO_ROUTING_ERRORS
    for name, reason in added.items():
        bare = without_field(response, name)
        if bare != response and without_field(expected, name) == expected:
            response = bare
            reasons.append(reason)
    for reason, pattern, mask in TEXTS:
        both = [substituted(form, pattern, mask) for form in (response, expected)]
        if both != [response, expected]:
            response, expected = both
            reasons.append(reason)
    return reasons, response, expected


def without_field(value, name: str):
    if isinstance(value, dict):
        return {n: without_field(item, name) for n, item in value.items() if n != name}
    if isinstance(value, list):
        return [without_field(item, name) for item in value]
    return value


def lacks(response: dict) -> bool:
    """Whether the embedded broker reports the feature as unsupported."""
    return re.search(EMBEDDED_LACKS, json.dumps(response)) is not None


def plain(response: dict) -> dict:
    """The response with unordered collections sorted. The JVM gateway lists brokers in discovery
    order, and multipart files and allowed methods in hash order.
    """
    allowed = response.get("headers", {}).get("allow")
    if allowed:
        response["headers"]["allow"] = ", ".join(sorted(re.split(r",\s*", allowed)))
    for body in (response.get("response"), response.get("body_json")):
        if isinstance(body, dict) and "brokers" in body:
            body["brokers"].sort(key=lambda broker: broker["nodeId"])
            for broker in body["brokers"]:
                broker["partitions"].sort(key=lambda partition: partition["partitionId"])
        if isinstance(body, dict) and "body_json" in response:
            body.get("deployments", []).sort(key=json.dumps)
    return response


def substituted(value, pattern: str, mask: str):
    """The value with every match of the pattern masked."""
    if isinstance(value, dict):
        return {name: substituted(item, pattern, mask) for name, item in value.items()}
    if isinstance(value, list):
        return [substituted(item, pattern, mask) for item in value]
    return re.sub(pattern, mask, value, flags=re.DOTALL) if isinstance(value, str) else value


def short(response) -> str:
    text = json.dumps(response, ensure_ascii=False)
    return text if len(text) < 1500 else text[:1500] + "…"
