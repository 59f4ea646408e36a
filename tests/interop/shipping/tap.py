"""Runs programs, and reports the results of checks in the Test Anything Protocol."""

import os
import shutil
import subprocess
import sys

failures = 0
count = 0


def report(passed, what, details=""):
    """Prints one line of TAP, followed by the details of a failure."""
    global failures, count
    count += 1
    failures += not passed
    print(f"{'ok' if passed else 'not ok'} {count} - {what}", flush=True)
    if not passed:
        for line in details.strip().splitlines()[-40:]:
            print(f"    {line}", flush=True)


def skip(why):
    """Reports a skipped check, or a failure if all checks are required."""
    if os.environ.get("TEST_INTEROP_REQUIRE") == "1":
        report(False, why, "TEST_INTEROP_REQUIRE is set, so this is not skipped")
    else:
        print(f"skipped: {why}", flush=True)


def missing(*programs):
    """Reports and returns those of the programs that are not installed."""
    found = [name for name in programs if not shutil.which(name)]
    if found:
        skip(f"{' and '.join(found)} not installed")
    return found


def run(command, **more):
    """Returns the exit code, standard output and standard error."""
    done = subprocess.run([str(part) for part in command], capture_output=True, text=True, **more)
    return done.returncode, done.stdout, done.stderr


def finish() -> None:
    """Prints the totals and exits."""
    print(f"1..{count}")
    print(f"{count - failures} passed, {failures} failed")
    sys.exit(1 if failures else 0)
