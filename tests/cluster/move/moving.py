"""Clusters, a load balancer and a background load for the tests of this folder."""

import concurrent.futures
import contextlib
import itertools
import json
import os
import shutil
import socket
import threading
import unittest

from harness import (
    KEELCTL,
    KEELD,
    SOURCE,
    Case,
    Server,
    b64,
    eventually,
    read,
    run,
    start_cluster,
)

# scripts/bench builds the newest etcd. That takes minutes, so the tests use the installed one where it is missing.
ETCD = os.environ.get("ETCD") or shutil.which(SOURCE / "build/newest-etcd/etcd") or shutil.which("etcd")


def fill(server, prefix, count, value="v"):
    for first in range(0, count, 128):
        puts = [{"request_put": {"key": b64(f"{prefix}{i:07}"), "value": b64(value)}} for i in range(first, min(first + 128, count))]
        assert server.call("kv/txn", success=puts).get("succeeded")


def do_all(server, commands):
    for command in commands.split(";"):
        server.do(*command.split())


def revision(server):
    return int(server.call("kv/range", key=b64("x"))["header"]["revision"])


def urls(servers):
    return ",".join(server.url for server in servers)


def leader(servers):
    return next(server for server in servers if server.leads())


@contextlib.contextmanager
def repeating(step):
    """Calls step(0), step(1) and so on in the background, until the block ends."""
    ended = threading.Event()

    def repeat():
        for number in itertools.count():
            step(number)
            if ended.wait(0.005):
                return

    with concurrent.futures.ThreadPoolExecutor() as pool:
        running = pool.submit(repeat)
        try:
            yield
        finally:
            ended.set()
        running.result()


class Etcd(Server):
    def send(self, method, token="", body=None):
        """Leaves out the empty Authorization header, which etcd 3.4 takes for an invalid token."""
        connection = self.connect()
        connection.request("POST", "/v3/" + method, json.dumps(body))
        return connection


class Balancer:
    """Forwards TCP connections to a server. It drops a connection when passes(data, is_request) returns False."""

    def __init__(self, case, server, passes=lambda data, is_request: True):
        self.server, self.passes, self.sockets = server, passes, []
        self.listener = case.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.url = f"http://127.0.0.1:{self.listener.getsockname()[1]}"
        case.addCleanup(self.listener.shutdown, socket.SHUT_RDWR)
        threading.Thread(target=self.accept, daemon=True).start()

    def switch(self, server):
        self.server = server
        for connection in list(self.sockets):
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                near = self.listener.accept()[0]
                self.sockets.append(near)
                threading.Thread(target=self.serve, args=(near,), daemon=True).start()

    def serve(self, near):
        with contextlib.suppress(OSError), near, socket.create_connection(("127.0.0.1", self.server.client)) as far:
            answers = threading.Thread(target=self.copy, args=(far, near, False), daemon=True)
            answers.start()
            self.copy(near, far, True)
            answers.join()

    def copy(self, source, sink, is_request):
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while (data := source.recv(65536)) and self.passes(data, is_request):
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)


@unittest.skipUnless(ETCD, "no etcd is installed")
class MoveCase(Case):
    def cluster(self, size, *flags, program=KEELD):
        return start_cluster([(Etcd if program == ETCD else Server)(self, *flags, program=program) for _ in range(size)])

    def begin(self, etcds=1, keels=1, keel_flags=()):
        """Starts both clusters, and returns a member of each."""
        self.etcds = self.cluster(etcds, program=ETCD)
        self.keels = self.cluster(keels, *keel_flags)
        self.login = []
        return self.etcds[0], self.keels[0]

    def argv(self, *words, via=None):
        return [KEELCTL, f"--endpoints={urls([via] if via else self.keels)}", "migrate", *words, f"--from={urls(self.etcds)}", *self.login]

    def migrate(self, *words, code=0, **options):
        done = run(*self.argv(*words, **options))
        self.assertEqual(done.returncode, code, done.text)
        return done.text

    def status(self):
        return json.loads(self.migrate("status", "-w=json"))

    def follow(self, log="follower.log"):
        process = self.spawn(log, *self.argv("start"))
        eventually(lambda: process.poll() is not None or "ready for" in read(log))
        self.assertIsNone(process.poll(), read(log))
        return process
