"""Runs the systemd unit under a separate systemd instance.

That instance sees a copy of this machine's files, in which all changes are discarded, and runs in
namespaces and a control group that are removed when it exits. It starts only our unit and its
dependencies.
"""

import os
import re
import subprocess
import time
from pathlib import Path

SYSTEMD = Path("/lib/systemd/systemd")
# Longer than anything here takes, on a busy machine.
TIMEOUT = 30
BOOT = """
echo $$ > "$GROUP/cgroup.procs"
exec unshare --mount --pid --net --uts --ipc --cgroup --fork --kill-child sh -ec '
    mount -t tmpfs tmpfs "$COPY"
    mkdir "$COPY/changes" "$COPY/work" "$COPY/root"
    mount -t overlay overlay "$COPY/root" \
        -o "lowerdir=/,upperdir=$COPY/changes,workdir=$COPY/work"
    cd "$COPY/root"
    rm -rf etc/systemd/system/* usr/lib/systemd/system/*.target.wants
    # Images of containers have this file so that packages start and stop no services.
    rm -f usr/sbin/policy-rc.d
    mkdir -p mnt/before mnt/files
    cp -R "$@" mnt/files
    mount -t proc proc proc
    # Its settings apply to the whole machine.
    mount --bind proc/sys proc/sys
    mount -o remount,bind,ro proc/sys
    mount -t sysfs -o ro sysfs sys
    mount -t cgroup2 cgroup2 sys/fs/cgroup
    for folder in dev run tmp; do mount -t tmpfs -o mode=755 tmpfs $folder; done
    chmod 1777 tmp
    mkdir dev/pts dev/shm
    mount -t devpts -o newinstance,ptmxmode=0666 devpts dev/pts
    ln -s pts/ptmx dev/ptmx
    for device in null zero full random urandom tty; do
        touch dev/$device
        mount --bind /dev/$device dev/$device
    done
    ip link set lo up
    pivot_root . mnt/before
    cd /
    umount -l mnt/before
    exec env -i PATH="$PATH" container=other /lib/systemd/systemd --unit=basic.target \
        --log-target=journal --show-status=no
' sh "$@"
"""


class Machine:
    """A running systemd, with copies of these files and folders in /mnt/files."""

    def __init__(self, files: list[Path], folder: Path) -> None:
        copy = folder / "machine"
        copy.mkdir()
        self.group = unified() / f"beegate-shipping-{os.getpid()}"
        self.group.mkdir()
        names = {"GROUP": self.group, "COPY": copy}
        environment = {**os.environ, **{name: str(path) for name, path in names.items()}}
        self.log = folder / "machine.log"
        with self.log.open("w") as log:
            streams = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log}
            self.process = subprocess.Popen(["sh", "-ec", BOOT, "sh", *files], env=environment, **streams)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        # Control groups can be removed once their last process has exited, innermost first.
        end = time.monotonic() + TIMEOUT
        while self.group.exists() and time.monotonic() < end:
            for folder, _, _ in os.walk(self.group, topdown=False):
                try:
                    os.rmdir(folder)
                except OSError:
                    time.sleep(0.05)

    def inside(self, *command, text=None):
        """Runs a command inside, and returns its exit code and output."""
        try:
            children = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children")
            first = children.read_text().strip()
        except OSError:
            first = ""
        if not first:
            return 1, ""
        enter = ["nsenter", "-t", first, "-m", "-u", "-i", "-n", "-p", "-C", "--root", "--wd"]
        done = subprocess.run([*enter, *command], input=text, capture_output=True, text=True)
        return done.returncode, done.stdout + done.stderr

    def until(self, wanted, *command):
        """Repeats a command until its output matches, and returns whether it did."""
        end = time.monotonic() + TIMEOUT
        while time.monotonic() < end and self.process.poll() is None:
            if re.search(wanted, self.inside(*command)[1]):
                return True
            time.sleep(0.1)
        return False

    def wait_for_boot(self) -> None:
        """Raises OSError where no systemd can be started."""
        if not self.until("running|degraded", "systemctl", "is-system-running"):
            raise OSError(f"no systemd can be started here: {self.log.read_text()}")
        self.inside("systemctl", "start", "systemd-journald")

    def configure(self, text):
        self.inside("sh", "-c", "cat > /etc/beegate/config.toml", text=text)

    def state(self):
        wanted = "ActiveState,SubState,Result,ExecMainStatus,NRestarts"
        output = self.inside("systemctl", "show", "beegate", "-p", wanted)[1]
        return dict(line.split("=", 1) for line in output.splitlines() if "=" in line)

    def journal(self):
        return self.inside("journalctl", "--no-pager")[1]


def unified():
    """The mount point of cgroup v2."""
    for line in Path("/proc/mounts").read_text().splitlines():
        _, mount_point, kind, *_ = line.split()
        if kind == "cgroup2":
            return Path(mount_point)
    raise OSError("there are no control groups of version 2")


def run(report, binary, unit, folder):
    """Starts, reloads and stops the unit; raises OSError where no systemd can be started."""
    with Machine([binary, unit], folder) as machine:
        machine.wait_for_boot()
        machine.inside("install", "-D", f"/mnt/files/{binary.name}", "/usr/local/bin/beegate")
        machine.inside("install", "-m", "644", f"/mnt/files/{unit.name}", "/etc/systemd/system")
        machine.inside("mkdir", "-p", "/etc/beegate")
        machine.configure("[grpc]\nprot = 26500\n")
        code, _ = machine.inside("systemctl", "start", "beegate")
        report(code != 0, "systemctl start fails if the configuration is invalid")
        machine.until("=(failed|auto-restart)", "systemctl", "show", "beegate", "-p", "SubState")
        state = machine.state()
        final = [state[name] for name in ("SubState", "ExecMainStatus", "NRestarts")]
        what = "it is not restarted if the configuration is invalid"
        report(final == ["failed", "78", "0"], what, str(state))
        machine.configure("[grpc]\nport = 26500\n")
        code, output = machine.inside("systemctl", "start", "beegate")
        report(code == 0, "it signals readiness", f"{output}\n{machine.journal()}")
        healthy = machine.until("^0$", "sh", "-c", "beegate health >/dev/null 2>&1; echo $?")
        report(healthy, "as a service it is ready", f"{machine.state()}\n{machine.journal()}")
        code, output = machine.inside("systemctl", "reload", "beegate")
        reloaded = machine.until("cause=SIGHUP", "journalctl", "--no-pager")
        report(code == 0 and reloaded, "it reloads its configuration", output + machine.journal())
        machine.inside("systemctl", "stop", "beegate")
        state = machine.state()
        ended = (state["Result"], state["ExecMainStatus"]) == ("success", "0")
        report(ended, "it stops cleanly", f"{state}\n{machine.journal()}")
