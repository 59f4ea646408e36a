"""A user of the processes page in front of the relay."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

from checks import check
from launcher import until
from pages import Page

from .cluster import Cluster

RELOAD = "return import('/page/ui/live.js').then((live) => live.reload())"
GO = """
if (location.hash === arguments[0]) return null;
location.hash = arguments[0];
return new Promise((resolve) => addEventListener('hashchange', () => resolve(null), { once: true }));
"""
PRESS = """
const found = [...document.getElementById(arguments[0]).querySelectorAll('button, a')].find(
  (one) => one.textContent === arguments[1] && !one.disabled && !one.ariaDisabled
    && one.checkVisibility({ visibilityProperty: true }));
found?.click();
return Boolean(found);
"""
FILL = """
const control = document.querySelector(arguments[0]);
if (!control?.checkVisibility()) return false;
control.value = arguments[1];
control.dispatchEvent(new Event('change', { bubbles: true }));
return true;
"""
LISTED = "return [...document.querySelectorAll('#instances-rows tr[data-key]')].map((row) => row.dataset.key)"


class Visitor:
    """Its actions meet lagging searches. While it waits, the relay catches up and the view reloads."""

    def __init__(self, page: Page, cluster: Cluster) -> None:
        self.page = page
        self.cluster = cluster
        self.run = page.browser.run

    def waits(self, what: str, probe: Callable[[], Any]) -> None:
        def is_done() -> bool:
            if probe():
                return True
            self.cluster.relay.catch_up()
            self.run(RELOAD)
            return bool(probe())

        until(what, is_done)
        check(True, f"{self.cluster.release.name}: {what}")

    def sees(self, where: str, *texts: str) -> None:
        self.waits(f"#{where} shows {texts}", lambda: all(text in self.page.text(where) for text in texts))

    def lists(self, *instances: str) -> None:
        self.waits(f"the list has {instances}", lambda: sorted(self.run(LISTED)) == sorted(instances))

    def goes(self, fragment: str) -> None:
        self.cluster.relay.catch_up()
        self.run(GO, f"#{fragment}")

    def presses(self, where: str, label: str) -> None:
        self.waits(f"#{where} offers '{label}'", lambda: self.run(PRESS, where, label))

    def fills(self, selector: str, value: str) -> None:
        self.waits(f"{selector} takes '{value}'", lambda: self.run(FILL, selector, value))

    def confirms(self, label: str) -> None:
        """Submits the dialog, which closes if its action succeeds."""
        self.presses("dialog", label)
        self.waits("the dialog closes", lambda: not self.run("return document.getElementById('dialog').open"))

    def deploys(self, *files: Path) -> None:
        self.run("document.getElementById('notice').firstElementChild.replaceChildren()")
        chooser = self.page.browser.devtools("Runtime.evaluate", expression="document.getElementById('files')")
        names = [str(file) for file in files]
        self.page.browser.devtools("DOM.setFileInputFiles", objectId=chooser["result"]["objectId"], files=names)
        self.sees("notice", "Deployed: ")
