"""The runner must fail for a page that is wrong."""

import os
import socket
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from run import run_steps, wait
from steps import Failure, first_missing, read

CHECKED = "```sh\necho hello\n```\n```output\nhello\n```\n"


def run(page, deadline=90):
    run_steps(read(page), Path("unused"), empty=True, deadline=deadline)


class Runner(unittest.TestCase):
    def test_wrong_pages_fail(self):
        for page, reason in [
            ("```shell\ntrue\n```\n", "no block"),
            ("<!-- run: echo a -->\n<!-- expect: a -->\n", "no block"),
            ("```sh\ntrue\n```\n", "no output is checked"),
            (CHECKED + "<!-- expect: goodbye -->", "lacks: ...goodbye"),
            (CHECKED + "```sh\nfalse\ntrue\n```\n", "line 7: the exit status is 1"),
            (CHECKED + "```sh\nfalse | cat\n```\n", "status is 1"),
            (CHECKED + "```sh\n(false; true)\ntrue\n```\n", "status is 1"),
            (CHECKED + "```sh\nf() { false; true; }\nf\n```\n", "status is 1"),
            (CHECKED + "```sh\nkey=$(false)\n```\n", "status is 1"),
            (CHECKED + "```sh\nfalse && true\n```\n", "status is 1"),
            (CHECKED + "```sh\nif\n```\n", "status is"),
            (CHECKED + "```sh\necho $unset\n```\n", "ended the shell"),
            (CHECKED + "```sh\ntrue; sleep 1\n```\n", "instead of sleeping"),
            (CHECKED + "<!-- fails -->\n```sh\ntrue\n```\n", "status is 0"),
            (CHECKED + "<!-- background: false -->\n```sh\ntrue\n```\n", "have ended"),
            (CHECKED + "<!-- retry -->\n```shell\ntrue\n```\n", "does not apply"),
            (CHECKED + "<!-- expcet: hello -->", "unknown comment"),
            (CHECKED + "<!-- file: LICENSE -->\n```\nnot in there\n```\n", "LICENSE lacks"),
        ]:
            with self.subTest(page), self.assertRaisesRegex(Failure, reason):
                run(page)

    def test_sections_select_their_steps(self):
        page = f"# a\n{CHECKED}## b\n{CHECKED}## c\n{CHECKED}"
        self.assertEqual([step.line for step in read(page, ["a", "c"])], [2, 16])
        with self.assertRaisesRegex(Failure, "no heading 'd'"):
            read(page, ["a", "d"])

    def test_a_retry_has_a_deadline(self):
        with self.assertRaisesRegex(Failure, "after 1 s|within 1 s"):
            run(CHECKED + "<!-- retry -->\n```sh\nfalse\n```\n", deadline=1)

    def test_variables_and_files_carry_over(self):
        run(
            "1. Save:\n\n   <!-- save: a/b.txt -->\n   ```text\n   saved\n   ```\n"
            "<!-- run: n=0; cd a -->\n<!-- retry -->\n```sh\nn=$((n + 1))\n[ $n = 3 ]\n```\n"
            "```sh\necho $n $(cat b.txt)\n```\n```output\n3 saved\n```\n"
        )

    def test_background_blocks_are_stopped(self):
        with tempfile.TemporaryDirectory() as folder:
            server = "<!-- background: test -s {0} -->\n```sh\nsh -c 'echo $$ >{0}; exec cat'\n```\n"
            first, second = Path(folder, "first"), Path(folder, "second")
            stop = f"<!-- run: stop; kill -0 $(cat {first}); test ! -e /proc/$(cat {second}) -->"
            run(CHECKED + server.format(first) + server.format(second) + stop)
            process = f"/proc/{int(first.read_text())}/exe"
            wait(lambda: "the first block still runs" if os.path.exists(process) else None, 90)

    def test_lines_match_whole_and_in_order(self):
        output = "KEY   STATE\n2251799813685251  ACTIVE  2026-01-02 10:00:00\ntook 12 ms\n"
        self.assertIsNone(first_missing(["4503599627370497 ACTIVE 2027-03-04 11:22:33", "...", "took 1.5s"], output))
        self.assertIsNone(first_missing(["… ACTIVE ..."], output))
        self.assertEqual(first_missing(["KEY"], output), "KEY")
        self.assertEqual(first_missing(["took 1 ms", "KEY STATE"], output), "KEY STATE")


class Loopback(unittest.TestCase):
    def check(self, *sockets):
        """Runs loopback.py on a process group that has only these sockets."""
        descriptors = [each.fileno() for each in sockets]
        with subprocess.Popen(["cat"], stdin=subprocess.PIPE, pass_fds=descriptors, start_new_session=True) as owner:
            line = [sys.executable, Path(__file__).with_name("loopback.py"), str(owner.pid)]
            done = subprocess.run(line, capture_output=True, text=True)
        return done.returncode, done.stdout

    def listen(self, kind, host):
        listener = socket.socket(socket.AF_INET, kind)
        self.addCleanup(listener.close)
        listener.bind((host, 0))
        if kind == socket.SOCK_STREAM:
            listener.listen()
        return listener

    def test_one_listener_outside_loopback_fails(self):
        for protocol, kind in [("tcp", socket.SOCK_STREAM), ("udp", socket.SOCK_DGRAM)]:
            with self.subTest(protocol):
                local = self.listen(kind, "127.0.0.1")
                wildcard = self.listen(kind, "0.0.0.0")
                self.assertEqual(self.check(local), (0, f"{protocol} 127.0.0.1 {local.getsockname()[1]}\n"))
                status, output = self.check(local, wildcard)
                self.assertEqual(status, 1)
                self.assertIn(f"{protocol} 0.0.0.0 {wildcard.getsockname()[1]}\n  is not on loopback", output)

    def test_a_group_without_listeners_fails(self):
        self.assertEqual(self.check(), (1, "the group has no listener\n"))


if __name__ == "__main__":
    unittest.main()
