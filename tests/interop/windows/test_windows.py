"""What differs on Windows, for the binary in TEST_BINARY. Runs there, or under Wine through wine.sh."""

import json
import os
import subprocess
import sys
import tempfile
import time
import unittest
import urllib.request
from pathlib import Path

BINARY = Path(os.environ["TEST_BINARY"]).resolve()
IS_WINE = sys.platform != "win32"
BEEGATE = ["wine", BINARY] if IS_WINE else [BINARY]
ORDER = '{"orderId": "o-1", "amount": 20}'
TIMEOUT = 120
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def native(path):
    return "Z:" + str(path).replace("/", "\\") if IS_WINE else str(path)


def call(url, method="GET", body=None, content_type="application/json"):
    request = urllib.request.Request(url, body, {"Content-Type": content_type}, method=method)
    with HTTP.open(request, timeout=TIMEOUT) as response:
        return response.read()


def search(rest, entity):
    return json.loads(call(f"{rest}/v2/{entity}/search", "POST", b"{}"))["items"]


def running_binaries():
    listing = ["ps", "-e", "-o", "stat=,comm="] if IS_WINE else ["tasklist"]
    lines = subprocess.check_output(listing, text=True).splitlines()
    return [line for line in lines if "beegate.exe" in line and not line.startswith("Z")]


class Windows(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="bee gäte ")))
        self.addCleanup(self.assert_no_process_is_left)
        search_path = f"{native(self.folder / 'tools')};{native(BINARY.parent)}"
        added = {"WINEPATH": search_path} if IS_WINE else {"PATH": f"{search_path};{os.environ['PATH']}"}
        self.options = {"cwd": self.folder, "env": os.environ | added, "encoding": "utf-8"}
        self.beegate("example", r"project\models")
        for file in (self.folder / "project/models").iterdir():
            self.save(file, file.read_text())

    def save(self, name, text):
        """Writes a file with CRLF, as git checks it out."""
        (self.folder / name).parent.mkdir(exist_ok=True)
        (self.folder / name).write_text(text, newline="\r\n")

    def beegate(self, *arguments, code=0):
        done = subprocess.run([*BEEGATE, *arguments], capture_output=True, timeout=TIMEOUT, **self.options)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def dev(self, *arguments):
        command = [*BEEGATE, "dev", "--json", *arguments]
        process = self.enterContext(subprocess.Popen(command, stdout=subprocess.PIPE, **self.options))
        self.addCleanup(process.kill)
        return process, json.loads(process.stdout.readline())["rest"]

    def assert_no_process_is_left(self):
        deadline = time.monotonic() + TIMEOUT
        while running_binaries() and time.monotonic() < deadline:
            time.sleep(0.1)
        self.assertEqual(running_binaries(), [])

    def test_cases_run_from_a_path_with_backslashes(self):
        self.assertIn("3 passed", self.beegate("test", r".\project\models"))

    def test_resources_are_named_as_on_unix(self):
        _, rest = self.dev()
        self.beegate("deploy", "project")
        self.assertEqual([it["resourceName"] for it in search(rest, "process-definitions")], ["models/order.bpmn"])

    def test_a_batch_file_gets_the_broker_and_gives_the_exit_code(self):
        # Maven installs a shell script beside its batch file, and so does its wrapper.
        for name in "tools/mvn", "mvnw":
            self.save(name, "#!/bin/sh\nexit 1\n")
            self.save(f"{name}.cmd", "@echo off\nbeegate deploy %1\nexit /b 7\n")
        for program in "mvn", "mvn.cmd", "mvnw", r".\mvnw":
            self.assertIn("process order, version 1", self.beegate("test", "--", program, "project", code=7))

    def test_bash_syntax_in_cmd_gets_a_hint(self):
        for line, hint in (f"start order --variables '{ORDER}'", "@FILE"), (r"deploy project\*.bpmn", "name a folder"):
            self.save("pasted.cmd", f"@echo off\nbeegate {line}\nexit /b %errorlevel%\n")
            self.assertIn(hint, self.beegate("test", "--", "pasted.cmd", code=2))

    def test_a_worker_ends_with_the_run(self):
        self.save("worker.cmd", '@echo off\n:again\nbeegate jobs other --complete "{}" --timeout 5s\ngoto again\n')
        self.assertIn("3 passed", self.beegate("test", "project", "--worker", "worker.cmd"))
        self.assert_no_process_is_left()

    def test_a_cluster_ends_with_dev_and_cannot_be_frozen(self):
        self.dev("--brokers", "2")
        self.assertIn("needs Linux or macOS", self.beegate("fault", "freeze", "broker", "1", code=2))

    def test_a_port_in_use_is_refused(self):
        self.dev()
        # The offset moves this port to the first one's, and all others away.
        output = self.beegate("dev", "--port-offset", "100", "--set", "grpc.port=25500", code=1)
        self.assertIn("grpc.port", output)

    def test_instances_and_documents_survive_a_kill(self):
        self.save("config.toml", "[broker]\npartitions = 2\n")
        process, rest = self.dev("--data", r"state\data")
        self.beegate("deploy", r"project\models\order.bpmn")
        self.beegate("start", "order", "--variables", ORDER)
        upload = b'--b\r\nContent-Disposition: form-data; name="file"; filename="a.txt"\r\n\r\na\nb\r\n--b--\r\n'
        stored = json.loads(call(f"{rest}/v2/documents", "POST", upload, "multipart/form-data; boundary=b"))
        process.kill()
        self.assert_no_process_is_left()

        self.dev("--data", r"state\data")
        self.assertTrue((self.folder / "state/data/partition-2.db").exists())
        self.beegate("jobs", "charge-card", "--complete", "{}")
        self.assertEqual([job["state"] for job in search(rest, "jobs")], ["COMPLETED"])
        document = f"{rest}/v2/documents/{stored['documentId']}"
        self.assertEqual(call(f"{document}?contentHash={stored['contentHash']}"), b"a\nb")
        call(document, "DELETE")
        self.assertEqual(list((self.folder / "state/data/documents").iterdir()), [])


if __name__ == "__main__":
    unittest.main()
