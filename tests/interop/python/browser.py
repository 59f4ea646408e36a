"""A small W3C WebDriver client for headless Chromium that needs only the standard library.

It also uses two chromedriver extensions: the console log and the DevTools protocol.
"""

import base64
import json
import subprocess
import time
import urllib.error
import urllib.request
from pathlib import Path

from ports import free_port

ELEMENT = "element-6066-11e4-a52e-4f735466cecf"
ARGUMENTS = [
    "--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run",
    "--disable-background-networking", "--disable-component-update", "--disable-extensions",
    "--hide-scrollbars", "--force-device-scale-factor=1", "--lang=en-US",
    "--host-resolver-rules=MAP *.test 127.0.0.1",
]
KEYS = {"TAB": "\ue004", "ENTER": "\ue007", "SPACE": "\ue00d", "SHIFT": "\ue008", "NULL": "\ue000", "UP": "\ue013"}


class Failed(Exception):
    """A browser command failed."""


class Browser:
    """One headless browser with one window; a context manager."""

    def __init__(self, log: Path) -> None:
        self.port = free_port()
        self.driver = subprocess.Popen(
            ["chromedriver", f"--port={self.port}"], stdout=log.open("wb"), stderr=subprocess.STDOUT
        )
        self.session = ""

    def __enter__(self) -> Browser:
        deadline = time.monotonic() + 20
        while True:
            try:
                if self._http("GET", "/status")["ready"]:
                    break
            except OSError:
                pass
            if time.monotonic() > deadline:
                raise Failed("chromedriver does not respond")
            time.sleep(0.05)
        capabilities = {
            "browserName": "chrome",
            "goog:loggingPrefs": {"browser": "ALL"},
            "goog:chromeOptions": {"args": ARGUMENTS},
        }
        body = {"capabilities": {"alwaysMatch": capabilities}}
        self.session = f"/session/{self._http('POST', '/session', body)['sessionId']}"
        return self

    def __exit__(self, *_) -> None:
        try:
            if self.session:
                self._http("DELETE", self.session)
        finally:
            self.driver.terminate()
            self.driver.wait(10)

    def _http(self, method: str, path: str, body: dict | None = None):
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(
            f"http://127.0.0.1:{self.port}{path}", data, {"Content-Type": "application/json"},
            method=method,
        )
        try:
            with urllib.request.urlopen(request, timeout=60) as response:
                return json.load(response)["value"]
        except urllib.error.HTTPError as error:
            value = json.load(error)["value"]
            raise Failed(f"{path}: {value['error']}: {value['message'].splitlines()[0]}") from None

    def _do(self, command: str, **body):
        return self._http("POST", f"{self.session}/{command}", body)

    def open(self, url: str) -> None:
        self._do("url", url=url)

    def run(self, script: str, *arguments):
        """Runs a JavaScript function body and returns its result."""
        return self._do("execute/sync", script=script, args=list(arguments))

    def devtools(self, command: str, **parameters):
        return self._do("goog/cdp/execute", cmd=command, params=parameters)

    def console(self) -> list[dict]:
        """The console messages since the last call."""
        return self._do("se/log", type="browser")

    def press(self, *names: str) -> None:
        """Sends key presses to the focused element. SHIFT applies to the next key."""
        actions, held = [], []
        for name in names:
            key = KEYS.get(name, name)
            actions.append({"type": "keyDown", "value": key})
            if name == "SHIFT":
                held.append(key)
                continue
            actions.append({"type": "keyUp", "value": key})
            actions += [{"type": "keyUp", "value": one} for one in held]
            held = []
        self._do("actions", actions=[{"type": "key", "id": "keyboard", "actions": actions}])

    def dialog(self, choice: str) -> None:
        """Closes the open confirmation dialog with "accept" or "dismiss"."""
        self._do(f"alert/{choice}")

    def write(self, text: str) -> None:
        self.press(*text)

    def size(self, width: int, height: int) -> None:
        self.devtools(
            "Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1,
            mobile=False,
        )

    def prefer(self, **features: str) -> None:
        """Sets system preferences: color_scheme="dark", reduced_motion="reduce"."""
        wanted = [
            {"name": f"prefers-{name.replace('_', '-')}", "value": value}
            for name, value in features.items()
        ]
        self.devtools("Emulation.setEmulatedMedia", features=wanted)

    def screenshot(self, path: Path, whole: bool = True) -> None:
        shot = self.devtools("Page.captureScreenshot", captureBeyondViewport=whole)
        path.write_bytes(base64.b64decode(shot["data"]))
