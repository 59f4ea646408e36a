"""Compares the page's diagrams with those of bpmn-js, and its forms with those of form-js.

Usage: page_comparison.py NODE_MODULES [FOLDER]

Every .bpmn and .form file below FOLDER is compared; the default is this project's own. A form gets
the variables in the .json file of the same name, if there is one. TEST_TOUR_REST is the address
of a gateway with an embedded broker.
"""

import copy
import json
import os
import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from browser import Browser
from pages import ARTIFACTS

INTEROP = Path(__file__).resolve().parents[2]
REST = os.environ["TEST_TOUR_REST"]
BUNDLES = ["bpmn-js/dist/bpmn-viewer.production.min.js", "@bpmn-io/form-js/dist/form-viewer.umd.js"]
# The policy keeps the references from loading the images and frames that a form names.
BLANK = (
    "data:text/html,<meta http-equiv=Content-Security-Policy "
    "content=\"default-src 'none'; style-src 'unsafe-inline'\"><body>"
)
# How far positions may differ, in the model's units. Data elements and notes have paths of our own.
TOLERANCES = {"box": 1.0, "labelAt": 3.0}
PATH_TOLERANCE = 14.0

Json = dict[str, Any]


def components(container: Json) -> Iterator[Json]:
    for part in container.get("components", []):
        yield part
        yield from components(part)


def entry(part: Json, is_valid: bool) -> str:
    """What a user enters into a field: within its fixed rules, or beyond them."""
    rules = {name: rule for name, rule in part.get("validate", {}).items() if not str(rule).startswith("=")}
    kind = part["type"]
    if kind == "number":
        return str(rules.get("min", rules.get("max", 20)) if is_valid else float(rules.get("max", 5000)) + 4100.125)
    if kind == "datetime":
        day = "2099-03-04" if is_valid else "2098-12-31"
        return {"date": day, "time": "09:30", "datetime": f"{day}T21:30"}[part.get("subtype", "date")]
    if kind not in ("textfield", "textarea"):
        return "first" if is_valid else "last"
    if not is_valid:
        return "x" * (int(rules["maxLength"]) + 1 if "maxLength" in rules else 1)
    samples = {"email": "ada@example.com", "phone": "+4930123456"}
    return samples.get(rules.get("validationType"), "A1".ljust(int(rules.get("minLength", 0)), "0"))


def steps(container: Json, is_valid: bool, indexes: str = "") -> Iterator[Json]:
    """Fills in every field. Each list gets another item; with invalid entries it then loses its first."""
    for part in container.get("components", []):
        kind, name = part["type"], part["id"] + indexes
        if kind == "dynamiclist":
            yield {"id": name, "type": "add"}
            for index in range(2):
                yield from steps(part, is_valid or index == 1, f"{indexes}_{index}")
            if not is_valid and not any(inner["type"] == kind for inner in components(part)):
                yield {"id": name, "type": "remove"}
        elif kind == "group":
            yield from steps(part, is_valid, indexes)
        elif "key" in part and kind not in ("expression", "filepicker"):
            yield {"id": name, "type": kind, "text": entry(part, is_valid)}


def prefilled(container: Json, is_fitting: bool, data: Json) -> Json:
    """Adds a variable for every field to `data`: of the field's type, or of another."""
    for part in container.get("components", []):
        kind = part["type"]
        *outer, name = (part.get("key") or part.get("path") or "").split(".")
        place = data
        for segment in outer:
            place = place.setdefault(segment, {})
        if kind == "group":
            prefilled(part, is_fitting, place.setdefault(name, {}) if name else place)
        elif kind == "dynamiclist":
            place[name] = [prefilled(part, is_fitting, {}) for _ in range(2)]
        elif "key" in part and kind != "filepicker":
            option = (part.get("values") or [{}])[-1].get("value")
            fitting = {"checkbox": True, "select": option, "radio": option, "checklist": [option], "taglist": [option]}
            other = {"number": "7", "textfield": 12.5, "textarea": {"a": 1}, "checklist": [7], "taglist": [7]}
            value = json.loads(entry(part, True)) if kind == "number" else fitting.get(kind, entry(part, True))
            place.setdefault(name, value if is_fitting else other.get(kind, "other"))
    return data


def scenarios(path: Path) -> dict[str, tuple[Json, Json, list[Json]]]:
    """The schema, variables and steps of each way in which a form is submitted."""
    schema = json.loads(path.read_text(encoding="utf-8-sig"))
    for number, part in enumerate(components(schema)):
        part.setdefault("id", f"unnamed{number}")
    beside = path.with_suffix(".json")
    given = json.loads(beside.read_text()) if beside.exists() else {}
    # An invalid form submits nothing, so the data of invalid entries is compared without the rules.
    lax = copy.deepcopy(schema)
    for part in components(lax):
        for rule in ("validate", "decimalDigits", "increment"):
            part.pop(rule, None)
    return {
        "untouched": (schema, given, []),
        "prefilled": (schema, prefilled(schema, True, copy.deepcopy(given)), []),
        "prefilled with other types": (lax, prefilled(schema, False, copy.deepcopy(given)), []),
        "filled in": (schema, given, list(steps(schema, True))),
        "filled in beyond its rules": (schema, given, list(steps(schema, False))),
        "filled in without rules": (lax, given, list(steps(schema, False))),
    }


def is_close(name: str, expected: Json, found: Any) -> bool:
    if name not in TOLERANCES or not expected[name] or not found:
        return expected[name] == found
    is_own_path = name == "box" and expected["outline"] == "path" and not expected["icons"]
    tolerance = PATH_TOLERANCE if is_own_path else TOLERANCES[name]
    return all(abs(a - b) <= tolerance for a, b in zip(expected[name], found))


def differences(where: str, expected: Json, found: Json | None) -> list[str]:
    if found is None:
        return [f"{where} is missing"]
    wrong = [name for name in expected if not is_close(name, expected, found[name])]
    return [f"{where}, {name}: expected {expected[name]!r}, found {found[name]!r}" for name in wrong]


def load(browser: Browser, url: str, scripts: list[Path]) -> None:
    browser.open(url)
    for script in scripts:
        result = browser.devtools("Runtime.evaluate", expression=f"{{{script.read_text()}\n}}")
        if "exceptionDetails" in result:
            raise AssertionError(f"{script}: {result['exceptionDetails']}")


def call(browser: Browser, function: str, *arguments: Any) -> Any:
    """Passes JSON as text in both directions, because WebDriver reorders the fields of objects."""
    script = f"return {function}(...JSON.parse(arguments[0])).then(JSON.stringify)"
    return json.loads(browser.run(script, json.dumps(arguments)))


def compare_model(browser: Browser, xml: str, expected: Json, counts: Counter[str]) -> list[str]:
    found = call(browser, "ownDiagram", xml)
    wrong = [differences(name, facts, found.get(name)) for name, facts in expected.items()]
    counts.update({"elements": len(wrong), "elements that agree": wrong.count([])})
    return [line for lines in wrong for line in lines] + call(browser, "hiddenBadges", xml)


def compare_form(browser: Browser, cases: Json, expected: Json, counts: Counter[str]) -> list[str]:
    wrong = []
    for name, case in cases.items():
        lines = differences(name, expected[name], call(browser, "ownForm", *case))
        counts.update({"submissions": 1, "submissions that agree": not lines})
        counts.update({"submissions with data": expected[name]["data"] is not None})
        counts.update({"validation errors": sum(map(len, expected[name]["errors"].values()))})
        wrong += lines
    return wrong


def compare(browser: Browser, modules: Path, folder: Path) -> Counter[str]:
    models = {path: path.read_text(encoding="utf-8-sig") for path in sorted(folder.rglob("*.bpmn"))}
    forms = {path: scenarios(path) for path in sorted(folder.rglob("*.form"))}
    drivers = [INTEROP / "page-reference" / name for name in ("diagrams.js", "forms.js")]
    load(browser, BLANK, [modules / bundle for bundle in BUNDLES] + drivers)
    expected = {path: call(browser, "referenceDiagram", xml) for path, xml in models.items()}
    for path, cases in forms.items():
        results = {name: call(browser, "referenceForm", *case) for name, case in cases.items()}
        expected[path] = next((result for result in results.values() if isinstance(result, str)), results)

    load(browser, f"{REST}/", drivers)
    # The page must not refresh a view whose elements the comparison replaces.
    browser.run("document.getElementById('pause').click()")
    counts: Counter[str] = Counter()
    for path, reference in expected.items():
        kind = "models" if path in models else "forms"
        if isinstance(reference, str):
            counts[f"{kind} that are rejected"] += 1
            print(f"skipped - {path.relative_to(folder)}: {reference.splitlines()[0]}", flush=True)
            continue
        if path in models:
            wrong = compare_model(browser, models[path], reference, counts)
        else:
            wrong = compare_form(browser, forms[path], reference, counts)
        counts.update({kind: 1, f"{kind} that agree": not wrong})
        print(f"{'DIFFERENT' if wrong else 'ok'} - {path.relative_to(folder)}", *wrong, sep="\n    ", flush=True)
    return counts


def main() -> None:
    is_own = len(sys.argv) < 3
    folder = INTEROP / "resources" / "page" / "reference" if is_own else Path(sys.argv[2])
    ARTIFACTS.mkdir(parents=True, exist_ok=True)
    with Browser(ARTIFACTS / "chromedriver.log") as browser:
        browser.size(1440, 900)
        browser.prefer(color_scheme="light")
        browser.devtools("Emulation.setFocusEmulationEnabled", enabled=True)
        browser.devtools("Emulation.setTimezoneOverride", timezoneId="Asia/Kolkata")
        counts = compare(browser, Path(sys.argv[1]), folder)
    print(", ".join(f"{count} {what}" for what, count in counts.items()))
    agree = all(counts[kind] == counts[f"{kind} that agree"] for kind in ("models", "forms"))
    rejected = any("rejected" in what for what in counts)
    if not agree or not counts or (is_own and rejected):
        sys.exit("FAILED: the page differs from its references, or nothing was compared")


if __name__ == "__main__":
    main()
