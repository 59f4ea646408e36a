"""The first process of a container: sets up mounts, waits for the network and drops all privileges.

Started by node.py in new namespaces, with a settings file.
"""

import ctypes
import json
import os
import subprocess
import sys

PR_CAPBSET_DROP = 24
PR_SET_NO_NEW_PRIVS = 38
DEVICES = ("null", "zero", "full", "random", "urandom")


def mount(*arguments):
    subprocess.run(["mount", *arguments], check=True)


def furnish(root, mounts, read_only):
    """The root folder with what a container runtime mounts into it."""
    mount("--bind", root, root)
    mount("-t", "proc", "proc", f"{root}/proc")
    mount("-t", "tmpfs", "-o", "mode=755", "dev", f"{root}/dev")
    for name in DEVICES:
        open(f"{root}/dev/{name}", "w").close()
        mount("--bind", f"/dev/{name}", f"{root}/dev/{name}")
    for one in mounts:
        mount("--bind", one["source"], root + one["target"])
        if one["read_only"]:
            mount("-o", "remount,bind,ro", root + one["target"])
    if read_only:
        mount("-o", "remount,bind,ro", root)


def confine(wanted):
    """Drops root privileges. The order matters: each step needs a privilege that a later one drops.
    """
    control = ctypes.CDLL(None, use_errno=True).prctl
    if wanted["no_capabilities"]:
        capability = 0
        while control(PR_CAPBSET_DROP, capability, 0, 0, 0) == 0:
            capability += 1
    os.setgroups(wanted["groups"])
    os.setresgid(*[wanted["group"]] * 3)
    os.setresuid(*[wanted["user"]] * 3)
    if wanted["no_new_privileges"] and control(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0:
        raise OSError(ctypes.get_errno(), "no new privileges")


def main():
    with open(sys.argv[1], encoding="utf-8") as file:
        wanted = json.load(file)
    furnish(wanted["root"], wanted["mounts"], wanted["read_only"])
    sys.stdin.readline()
    os.chroot(wanted["root"])
    os.chdir(wanted["folder"])
    confine(wanted)
    os.execve(wanted["command"][0], wanted["command"], wanted["environment"])


if __name__ == "__main__":
    main()
