"""Members that run with --join on loopback."""

import glob
import os
import shutil
import sys
import time

from harness import Case, Server, eventually, read, write

SECRET = "0123456789abcdef0123"


class JoinCase(Case):
    def setUp(self):
        super().setUp()
        write("secret", SECRET + "\n")

    def members(self, count, *flags, size=3, first=9):
        """Returns members that are not started yet. The first `size` of them are the addresses of --join."""
        members = [Server(self, peer_scheme="https") for _ in range(count)]
        addresses = ",".join(member.peer_url for member in members[:size])
        for number, member in enumerate(members, first):
            del member.settings["initial-cluster"]
            member.set(f"--name=n{number}", f"--join={addresses}", f"--cluster-size={size}", "--join-secret-file=secret")
            member.set("--stabilization-time=2s", *flags)
        return members

    def wait(self, holds, describe=None):
        """Waits for a condition. If it never holds, the end of each log is shown."""
        try:
            return eventually(lambda: holds() or time.sleep(0.1), seconds=120, describe=describe)
        except AssertionError:
            for log in sorted(glob.glob("*.log")):
                print(f"--- {log}", *read(log).splitlines()[-12:], sep="\n", file=sys.stderr)
            raise

    def ready(self, *members):
        self.wait(lambda: all(member.probe("/readyz") == 200 for member in members))

    def launch(self, *members):
        for member in members:
            member.launch()
        self.ready(*members)
        return members

    def says(self, member, text):
        """Waits until the member has logged `text`, and is up without being ready. A running one logs before it stops."""
        self.wait(lambda: text in member.log() and member.probe("/readyz?exclude=linearizable_read") != 200 and member.probe("/livez") == 200)


def copy_tree(source, target, **options):
    """Copies like shutil.copytree(), but allocates a member's reserve. Writing its 64 MiB would slow all tests' syncs."""

    def copy_file(file, to):
        if os.path.basename(file) != "RESERVE" or (size := os.path.getsize(file)) == 0:
            return shutil.copy2(file, to)
        with open(to, "wb") as reserve:
            os.posix_fallocate(reserve.fileno(), 0, size)
        return shutil.copystat(file, to)

    options.setdefault("ignore", shutil.ignore_patterns("*.partial"))  # A running member renames these in its archive.
    shutil.copytree(source, target, copy_function=copy_file, **options)


def lose(*members):
    for member in members:
        member.process.kill()
        member.process.wait()
        shutil.rmtree(member.name)


def listed(member):
    """Maps the names in the member's list to their entries."""
    return {each.get("name"): each for each in member.call("cluster/member/list").get("members", [])}
