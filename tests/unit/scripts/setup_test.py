"""The scripts install only what they need, and leave the machine's services as they were. A script stands in for apt-get."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPTS = Path(__file__).resolve().parents[3] / "scripts"
WANTS = "etc/systemd/system/multi-user.target.wants"
# This does what the package of a server does: it enables the service, and starts it unless the policy forbids that.
APT_GET = f"""[ "$1" = install ] || exit 0
    cd "$DPKG_ROOT"
    echo "$@" >>asked
    ln -sf /lib/systemd/system/etcd.service {WANTS}/
    ln -sf /lib/systemd/system/etcd.service etc/systemd/system/etcd2.service
    ln -sf ../init.d/etcd etc/rc2.d/S01etcd
    usr/sbin/policy-rc.d etcd start
    [ $? = 101 ] || touch started
    """
PIPX = 'echo "$@" >>"$DPKG_ROOT/asked"'


class SetupTest(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for folder in "bin", "usr/sbin", "etc/rc2.d", WANTS:
            (self.root / folder).mkdir(parents=True)
        (self.root / WANTS / "ssh.service").symlink_to("/lib/systemd/system/ssh.service")
        for name, script in {"apt-get": APT_GET, "dpkg-query": "echo ' installed=mold '", "sudo": 'exec "$@"', "pipx": PIPX}.items():
            self.program(f"bin/{name}", script)
        self.toolchain("16", "4.4.0")

    def toolchain(self, compiler, cmake):
        self.program("bin/c++", f"echo {compiler}")
        self.program("bin/cmake", f"echo cmake version {cmake}; exit 1")

    def program(self, path, script):
        (self.root / path).write_text(f"#!/bin/sh\n{script}\n")
        (self.root / path).chmod(0o755)

    def status_of(self, script, *words, conda=""):
        env = os.environ | {"CONDA_PREFIX": conda, "DPKG_ROOT": str(self.root), "PATH": f"{self.root}/bin:{os.environ['PATH']}"}
        done = subprocess.run([SCRIPTS / script, *words], env=env, capture_output=True, text=True, check=False)
        self.said = done.stderr
        return done.returncode

    def asked(self):
        return set((self.root / "asked").read_text().split())

    def assert_no_new_service(self):
        self.assertEqual(os.listdir(self.root / WANTS), ["ssh.service"])
        self.assertFalse((self.root / "etc/systemd/system/etcd2.service").is_symlink())
        self.assertEqual(os.listdir(self.root / "etc/rc2.d"), ["K01etcd"])
        self.assertFalse((self.root / "started").exists())

    def test_no_service_is_left_however_the_installation_ends(self):
        for ending, status in ("", 0), ("exit 100", 100), ("kill $PPID", 130):
            with self.subTest(ending):
                self.program("bin/apt-get", APT_GET + ending)
                self.assertEqual(self.status_of("setup"), status)
                self.assert_no_new_service()
                self.assertEqual(os.listdir(self.root / "usr/sbin"), [])

    def test_the_policy_of_the_machine_is_suspended_and_restored(self):
        self.program("usr/sbin/policy-rc.d", "exit 0")
        self.assertEqual(self.status_of("setup"), 0)
        self.assert_no_new_service()
        self.assertEqual([file.read_text() for file in (self.root / "usr/sbin").iterdir()], ["#!/bin/sh\nexit 0\n"])

    def test_another_system_is_pointed_to_conda_whose_libraries_then_suffice(self):
        (self.root / "include/rocksdb").mkdir(parents=True)
        for codename in "noble", "trixie":
            (self.root / "etc/os-release").write_text(f"VERSION_CODENAME={codename}\n")
            self.assertEqual(self.status_of("setup", "@test-build", conda=str(self.root)), 0)
            self.assertFalse((self.root / "asked").exists())
            self.status_of("setup")
            self.assertEqual("environment.yml" in self.said, codename == "noble")
            (self.root / "asked").unlink()

    def test_each_command_asks_only_for_its_own_packages(self):
        known = {"mold", "g++", "libgtest-dev", "etcd-server", "chromium"}
        for command, wanted in (["demo"], {"g++"}), (["test"], known - {"mold", "chromium"}), (["test", "--all"], known - {"mold"}):
            self.assertEqual(self.status_of(*command), 1, "the stand-in for cmake ends the command")
            self.assertEqual(self.asked() & known, wanted, command)

    def test_only_an_old_toolchain_is_replaced(self):
        new_cmake = {"pipx", "cmake>=4.4"}
        for compiler, cmake, wanted in ("16.2.0", "4.10.1", set()), ("12", "4.4.0", {"clang-22"}), ("17", "3.31.6", new_cmake):
            self.toolchain(compiler, cmake)
            self.assertEqual(self.status_of("setup", "@build"), 0)
            self.assertEqual(self.asked() & {"clang-22", *new_cmake}, wanted, (compiler, cmake))
            (self.root / "asked").unlink()

    def test_a_slip_installs_nothing(self):
        for command in "setup @tests", "demo --kep", "build keeld", "test rafts", "test -R Vote raft", "test base -R", "soak ten":
            self.assertEqual(self.status_of(*command.split()), 2, command)
        self.assertFalse((self.root / "asked").exists())


if __name__ == "__main__":
    unittest.main()
