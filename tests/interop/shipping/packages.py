"""Installs the packages of `cargo xtask package` outside the checkout, and runs the README's first process.

    python3 tests/interop/shipping/packages.py FOLDER

The Debian package is installed, upgraded, removed and purged in a copy of this machine that is then
discarded (see service.py). That part needs root.
"""

import hashlib
import json
import os
import re
import sys
import tarfile
import tempfile
import zlib
from pathlib import Path

import image
import projects
from service import Machine
from tap import finish, missing, report, run, skip

ROOT = Path(__file__).resolve().parents[3]
FIRST_PROCESS = ["--empty", "--section", "Run a process"]
LINUX = sys.platform == "linux"
CONTENTS = """beegate LICENSE NOTICE THIRD-PARTY-LICENSES README.md config.toml systemd/beegate.service
systemd/config.toml completions/beegate.bash completions/_beegate completions/beegate.fish man/beegate.1
man/beegate-dev.1 manual/index.html docs/concepts/tls.md""".split()
INSTALLED = """/usr/bin/beegate /etc/beegate/config.toml /usr/lib/systemd/system/beegate.service
/usr/share/doc/beegate/copyright /usr/share/doc/beegate/THIRD-PARTY-LICENSES /usr/share/man/man1/beegate.1.gz
/usr/share/bash-completion/completions/beegate /usr/share/zsh/vendor-completions/_beegate
/usr/share/fish/vendor_completions.d/beegate.fish /usr/share/doc/beegate/manual/index.html
/usr/share/doc/beegate/docs/concepts/tls.md""".split()
CONFIGURATION = "[grpc]\nport = 26510\n"


def checksums(folder: Path) -> list[Path]:
    """Verifies SHA256SUMS, and returns the files that it lists."""
    files = []
    for line in (folder / "SHA256SUMS").read_text().splitlines():
        digest, name = line.split("  ")
        report(hashlib.sha256((folder / name).read_bytes()).hexdigest() == digest, f"the checksum of {name} matches")
        files.append(folder / name)
    expected = [".gz", ".deb", ".whl", ".tgz"] if LINUX else [".gz", ".whl", ".tgz"]
    report([file.suffix for file in files] == expected, "every package has a checksum", str(files))
    return files


def listed_crates(binary: Path) -> set[str]:
    """The names in the section that `cargo auditable` writes, and that scanners read."""
    with tempfile.TemporaryDirectory() as folder:
        section = Path(folder, "section")
        run(["objcopy", f"--dump-section=.dep-v0={section}", binary, Path(folder, "copy")])
        if not section.exists():
            return set()
        packages = json.loads(zlib.decompress(section.read_bytes()))["packages"]
    return {package["name"] for package in packages}


def archive(file: Path, folder: Path) -> None:
    """Unpacks the archive, and checks its contents and its binary."""
    with tarfile.open(file) as tar:
        odd = [one.name for one in tar if one.uid or one.gid or one.mode not in (0o644, 0o755)]
    report(not odd, "the archive's files belong to root, and everyone can read them", str(odd))
    code, _, error = run(["tar", "-xzf", file, "-C", folder])
    home = folder / file.name.removesuffix(".tar.gz")
    report(code == 0 and list(folder.iterdir()) == [home], "it unpacks into one folder", error)
    for_image = re.findall(re.escape(image.UNPACKED) + r"(\S+)", (ROOT / "Dockerfile").read_text())
    absent = [name for name in CONTENTS + for_image if not (home / name).is_file()]
    report(not absent, "it has the binary, licences, completions, man pages and manual", str(absent))

    licences = (home / "THIRD-PARTY-LICENSES").read_text()
    # A crate, the C code that two crates bundle, and the C library.
    names = ["Tokio Contributors", "Daan Leijen", "BoringSSL", *(["Rich Felker"] if LINUX else [])]
    absent = [name for name in names if name not in licences]
    report(not absent and "\nproptest " not in licences, "it has the licences of the linked code only", str(absent))

    binary = home / "beegate"
    if LINUX:
        code, headers, error = run(["readelf", "--program-headers", "--dynamic", binary])
        report(code == 0 and not re.search("INTERP|NEEDED", headers), "the binary is static", headers + error)
        absent = {"beegate", "actix-http", "h2", "rustls"} - listed_crates(binary)
        report(not absent, "the binary lists its crates for scanners", str(absent))
    version = run([binary, "--version"])[1]
    code, commit, _ = run(["git", "-C", ROOT, "rev-parse", "HEAD"])
    if code == 0:
        commit = os.environ.get("BUILD_BEEGATE_COMMIT") or commit
        report(version.endswith(f" ({commit[:9]})\n"), "--version names the commit", version)
    report(file.name.startswith(f"beegate-{version.split()[1]}-"), "the archive is named after the version", version)

    runner = [sys.executable, ROOT / "tests/guides/run.py", *FIRST_PROCESS, home / "README.md"]
    code, out, error = run(runner, env={**os.environ, "TEST_BINARY": str(binary)})
    report(code == 0, "the README's first process runs on the archive's binary", out + error)
    projects.script(file, folder)


def shell(machine: Machine, what: str, script: str) -> None:
    """Reports whether every command of a script succeeds in the machine."""
    code, output = machine.inside("bash", "-euxo", "pipefail", "-c", script)
    report(code == 0, what, output)


def install(machine: Machine, package: str) -> None:
    """Installs the package, and uses the binary and the service."""
    # Images of containers tell dpkg to leave out documentation.
    shell(machine, "the Debian package installs", f"rm -f /etc/dpkg/dpkg.cfg.d/*; dpkg --install {package}")
    shell(machine, "it has the unit, licences, completions, man pages and manual", f"ls {' '.join(INSTALLED)}")
    shell(machine, "its files match their checksums", 'test -z "$(dpkg --verify beegate)"')
    state = "systemctl show beegate --value --property"
    off = f'test "$({state} UnitFileState)" = disabled; test "$({state} ActiveState)" = inactive'
    shell(machine, "the service is neither enabled nor started", off)
    secured = "beegate --config /etc/beegate/config.toml --print-config | grep '^mode = \"cluster\"'"
    shell(machine, "its configuration requires credentials", secured)
    runner = ["python3", "/mnt/files/guides/run.py", *FIRST_PROCESS, "/usr/share/doc/beegate/README.md"]
    code, output = machine.inside("env", "TEST_BINARY=/usr/bin/beegate", *runner)
    report(code == 0, "the README's first process runs on the installed binary", output)
    shell(machine, "an upgrade does not start a stopped service", f"dpkg --install {package}; {off}")
    machine.configure(CONFIGURATION)
    shell(machine, "the service starts", "systemctl enable --now beegate; touch /var/lib/beegate/data")


def upgrade(machine: Machine, package: str) -> None:
    """Installs a later version, whose configuration file is the same."""
    script = f"""
        before=$(systemctl show beegate --value --property MainPID)
        dpkg-deb --raw-extract {package} /tmp/later
        sed -i '/^Version:/s/$/+1/' /tmp/later/DEBIAN/control
        dpkg-deb -Znone --build /tmp/later /tmp/later.deb
        dpkg --install /tmp/later.deb
        systemctl is-active beegate
        test "$(systemctl show beegate --value --property MainPID)" != "$before"
    """
    shell(machine, "an upgrade restarts a running service", script)
    kept = machine.inside("cat", "/etc/beegate/config.toml")[1]
    report(kept == CONFIGURATION, "it keeps a changed configuration", kept)


def remove(machine: Machine) -> None:
    """Removes and then purges the package."""
    script = """
        dpkg --remove beegate
        test "$(systemctl show beegate --value --property ActiveState)" = inactive
        test ! -e /usr/bin/beegate
        ls /etc/beegate/config.toml /var/lib/beegate/data
    """
    shell(machine, "removal stops the service, and keeps configuration and data", script)
    left = "find /etc /var/lib/systemd /var/lib/private /usr/share/doc /usr/share/man -name '*beegate*'"
    script = f'dpkg --purge beegate; test ! -L /var/lib/beegate; test -z "$({left})"'
    shell(machine, "a purge leaves nothing", script)


def debian(file: Path, folder: Path) -> None:
    """Takes the Debian package through its life."""
    if os.geteuid() != 0:
        skip("only root can install the Debian package")
    elif not missing("systemctl", "unshare", "nsenter", "pivot_root", "ip"):
        try:
            with Machine([file, ROOT / "tests/guides"], folder) as machine:
                machine.wait_for_boot()
                install(machine, f"/mnt/files/{file.name}")
                upgrade(machine, f"/mnt/files/{file.name}")
                remove(machine)
        except OSError as error:
            skip(str(error))


def main() -> None:
    tests = {".gz": archive, ".deb": debian, ".whl": projects.wheel, ".tgz": projects.npm}
    for file in checksums(Path(sys.argv[1])):
        with tempfile.TemporaryDirectory(prefix="beegate-package-") as folder:
            tests[file.suffix](file, Path(folder))
    finish()


if __name__ == "__main__":
    main()
