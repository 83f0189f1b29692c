"""A private network of hosts, with a name server. It has no route to any other network."""

import contextlib
import ctypes
import ipaddress
import itertools
import os
import pathlib
import shlex
import shutil
import socket
import struct
import threading
import unittest

from harness import KEELCTL, KEELD, must

GATEWAY = "10.77.0.1"
HOSTS = ipaddress.ip_network("10.77.1.0/24")
USER = 10001
A, SRV = 1, 33


class Network:
    """Moves this process into network and mount namespaces of its own. `records` maps (name, type) to a list."""

    def __init__(self):
        new_mounts, new_network = 0x20000, 0x40000000
        if ctypes.CDLL(None).unshare(new_mounts | new_network) != 0:
            raise unittest.SkipTest("a private network needs root")
        self.records = {}
        self.numbers = itertools.count(1)
        resolver = pathlib.Path("/etc/resolv.conf").resolve()
        must("mount", "--make-rprivate", "/")
        must("mount", "-t", "tmpfs", "tmpfs", "/run")
        pathlib.Path("/run/resolver").write_text(f"nameserver {GATEWAY}\nsearch default.svc.cluster.local\n")
        if resolver.is_relative_to("/run"):
            resolver.parent.mkdir(parents=True, exist_ok=True)
            resolver.touch()
        must("mount", "--bind", "/run/resolver", resolver)
        os.mkdir("/run/bin")
        for program in KEELD, KEELCTL:  # The members' user may be unable to enter the build directory.
            shutil.copy(program, "/run/bin")
        # A bridge without an address of its own would change it whenever a host leaves.
        bridge = f"link add name hub address 02:00:00:00:00:01 up type bridge\naddress add {GATEWAY}/16 dev hub"
        must("ip", "-batch", "-", stdin=f"link set lo up\n{bridge}\n".encode())
        self.server = socket.socket(type=socket.SOCK_DGRAM)
        self.server.bind((GATEWAY, 53))
        threading.Thread(target=self.serve_names, daemon=True).start()

    def serve_names(self):
        while True:
            query, client = self.server.recvfrom(512)
            labels, end = [], 12
            while query[end]:
                labels.append(query[end + 1 : end + 1 + query[end]].decode())
                end += query[end] + 1
            name, kind, records = ".".join(labels), query[end + 2], dict(self.records)
            values = [socket.inet_aton(each) if kind == A else srv_record(*each) for each in records.get((name, kind), [])]
            flags = 0x8580 if (name, A) in records or values else 0x8583  # The second says that the name does not exist.
            answers = b"".join(struct.pack("!HHHIH", 0xC00C, kind, 1, 0, len(value)) + value for value in values)
            with contextlib.suppress(OSError):
                self.server.sendto(query[:2] + struct.pack("!5H", flags, 1, len(values), 0, 0) + query[12 : end + 5] + answers, client)


def srv_record(target, port):
    return struct.pack("!3H", 0, 0, port) + b"".join(bytes([len(label)]) + label.encode() for label in [*target.split("."), ""])


class Host:
    """A network namespace with an address that no earlier host had."""

    def __init__(self, network, name):
        number = next(network.numbers)
        self.name, self.space, self.address = name, f"h{number}", str(HOSTS[number])
        must("ip", "netns", "add", self.space)
        must("ip", "link", "add", self.space, "up", "master", "hub", "type", "veth", "peer", "eth0", "netns", self.space)
        self.ip(f"link set lo up\nlink set eth0 up\naddress add {self.address}/16 dev eth0")

    def ip(self, commands):
        must("ip", "-n", self.space, "-batch", "-", stdin=f"{commands}\n".encode())

    def cut_off(self, is_cut):
        """Separates this host from the others. It still reaches the name server and the test."""
        self.ip(f"route {'add' if is_cut else 'del'} blackhole {HOSTS}")

    def remove(self):
        must("ip", "link", "del", self.space)

    def command(self, mounts, *argv):
        """Returns a command that runs `argv` here as the image does. `mounts` maps paths to the test's directories."""
        steps = [["hostname", self.name], ["mount", "-t", "tmpfs", "tmpfs", "/var/lib"]]
        for path in sorted(mounts, key=lambda path: path == "/tmp"):  # The other sources are below /tmp.
            steps += [["mkdir", "-p", path], ["mount", "--bind", os.path.abspath(mounts[path]), path]]
        # No container sees the volume notes of another, or their spares.
        steps += [["mount", "-t", "tmpfs", "tmpfs", path] for path in ("/var/tmp", "/tmp") if path not in mounts]
        user = ["setpriv", f"--reuid={USER}", f"--regid={USER}", "--clear-groups", "--pdeathsig=KILL"]
        steps += [["cd", "/var/lib/keel"], ["exec", *user, "env", "-i", "PATH=/run/bin", *argv]]
        return ["ip", "netns", "exec", self.space, "unshare", "--uts", "sh", "-ec", "\n".join(map(shlex.join, steps))]


def volume(path):
    os.makedirs(path, exist_ok=True)
    os.chown(path, USER, USER)
    return path
