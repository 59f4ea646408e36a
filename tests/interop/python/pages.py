"""Helpers for the page tours: a page driven as a user would drive it."""

import json
import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import checks
from browser import Browser
from checks import check
from launcher import until

ARTIFACTS = Path(os.environ["TEST_ARTIFACTS"])
# Markup that a client may put in its name or in a variable. It must be rendered as text.
HOSTILE = "<img src=x onerror=window.pwned=1>"


def eventually(what: str, probe, seconds: float = 15.0):
    found = until(what, probe, seconds)
    check(True, what)
    return found


class Page:
    """A page in the browser, driven as a user would drive it."""

    def __init__(self, browser: Browser, name: str) -> None:
        self.browser = browser
        self.name = name

    def text(self, id: str) -> str:
        return self.browser.run("return document.getElementById(arguments[0]).innerText", id)

    def rows(self, id: str) -> int:
        script = "return document.querySelectorAll(`#${arguments[0]} > tr:not(.empty)`).length"
        return self.browser.run(script, id)

    def focus(self, selector: str) -> None:
        self.browser.run("document.querySelector(arguments[0]).focus()", selector)

    def focused(self) -> str:
        return self.browser.run("const e = document.activeElement; return e.id || e.tagName")

    def tab(self, label: str) -> None:
        """Opens a view with the keyboard."""
        find = "[...document.querySelectorAll('nav a')].find((tab) => tab.innerText === arguments[0]).focus()"
        self.browser.run(find, label)
        self.browser.press("ENTER")
        eventually(f"the tab {label} opens", lambda: self.current_tab() == label)

    def current_tab(self) -> str:
        return self.browser.run("return document.querySelector('nav [aria-current]')?.innerText")

    def live(self, word: str = "live") -> None:
        eventually(f"the page says '{word}'", lambda: self.text("link") == word)

    def quiet(self, what: str) -> None:
        loud = [entry for entry in self.browser.console() if entry["level"] in ("SEVERE", "WARNING")]
        check(not loud, f"the console has no errors or warnings: {what}", loud)

    def take(self, *steps: Callable[[Page], None]) -> None:
        for step in steps:
            step(self)
            self.quiet("after this step")

    def shoot(self, name: str) -> None:
        # The sticky header follows the scroll position.
        self.browser.run("window.scrollTo({ top: 0, behavior: 'instant' })")
        self.browser.screenshot(ARTIFACTS / f"{self.name}-{name}.png")


@contextmanager
def tour(name: str, width: int = 1440, height: int = 900) -> Iterator[Page]:
    """A page in a new browser. A failure leaves a screenshot, and prints the console."""
    ARTIFACTS.mkdir(parents=True, exist_ok=True)
    with Browser(ARTIFACTS / f"chromedriver-{name}.log") as browser:
        browser.size(width, height)
        try:
            yield Page(browser, name)
        except Exception as error:
            print(f"FAILED: {error}", flush=True)
            browser.screenshot(ARTIFACTS / f"{name}-failed.png", whole=False)
            print(json.dumps(browser.console(), indent=1), flush=True)
            raise
    print(f"the tour '{name}' passed {checks.passed} checks; screenshots are in {ARTIFACTS}")
