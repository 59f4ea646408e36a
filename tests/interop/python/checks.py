"""The counted checks of a tour."""

passed = 0


def check(condition: object, what: str, found: object = "") -> None:
    """Counts a passing check, or ends the tour with what was found."""
    global passed
    if not condition:
        raise AssertionError(what if found == "" else f"{what}: {found}")
    passed += 1
    print(f"ok {passed} - {what}", flush=True)
