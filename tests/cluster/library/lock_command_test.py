"""`keelctl lock` names holders, and bounds its wait."""

import json
import os
import pwd
import socket
import time

from harness import KEELCTL, Case, eventually, read


class LockCommandTest(Case):
    def setUp(self):
        super().setUp()
        self.server = self.started()

    def shown(self):
        return json.loads(self.server.do("lock", "--show", "l", "-w", "json"))

    def start(self, role, *words, program=KEELCTL):
        process = self.spawn(role, program, f"--endpoints={self.server.url}", "lock", "--ttl=60", "l", *words)
        eventually(lambda: self.shown()[role])
        return process

    def test_the_holder_is_recorded_and_named(self):
        self.assertEqual(self.server.do("lock", "--show", "l"), "nobody holds l\n")
        pid = self.start("holders", "--note=nightly").pid
        [holder] = self.shown()["holders"]
        host, user = socket.gethostname(), pwd.getpwuid(os.geteuid()).pw_name
        record = f'{{"keel_holder":1,"host":"{host}","pid":{pid},"program":"keelctl","user":"{user}","note":"nightly"}}'
        self.assertEqual(self.server.do("get", holder["key"], "--print-value-only"), record + "\n")
        eventually(lambda: read("holders") == holder["key"] + "\n\n")
        who = f'{user}@{host}, keelctl[{pid}]: "nightly" (lease {holder["lease"]})'
        for flag, seconds in ("--try", 0), ("--timeout=0", 0), ("--timeout=500ms", 0.5):
            began = time.monotonic()
            done = self.server.ctl("lock", flag, "l", "--", "echo", "ran")
            self.assertEqual((done.returncode, done.text), (75, f"Error: the lock l is held by {who}\n"))
            self.assertGreaterEqual(time.monotonic() - began, seconds)
        self.assertEqual(self.server.do("lock", "--show", "l"), f"holds  {who}, token {holder['token']}\n")

    def test_a_free_lock_is_taken_however_short_the_wait(self):
        for flag in "--try", "--timeout=1ns":
            self.assertEqual(self.server.do("lock", flag, "l", "--", "echo", "ran"), "ran\n")

    def test_a_waiter_follows_etcdctl(self):
        holder = self.start("holders", program="etcdctl")
        self.assertIn('held by the key "l/', self.server.ctl("lock", "--try", "l").text)
        waiter = self.start("waiters", "--timeout=2m", "--anonymous", "--", "echo", "ran")
        self.assertEqual(set(self.shown()["waiters"][0]), {"key", "lease"})
        eventually(lambda: read("holders"))
        holder.terminate()
        self.assertEqual((waiter.wait(), read("waiters")), (0, "ran\n"))

    def test_a_holder_ends_when_its_key_is_deleted(self):
        for log, words in {
            "plain": ["lock", "l"],
            "command": ["lock", "l", "--", "sh", "-c", "echo running; exec sleep 600"],
            "leader": ["elect", "l", "me"],
        }.items():
            holder = self.spawn(log, KEELCTL, f"--endpoints={self.server.url}", *words)
            eventually(lambda log=log: read(log))
            self.server.do("del", "--prefix", "l/")
            self.assertEqual(holder.wait(timeout=60), 1)
            self.assertIn("its key was deleted", read(log))

    def test_a_record_cannot_add_lines(self):
        self.server.do("put", "l/1", r'{"keel_holder":1,"host":"a\nholds","note":"\u001b[2J\n"}')
        [line] = self.server.do("lock", "--show", "l").splitlines()
        self.assertTrue(line.isprintable(), line)
        self.assertIn("no lease", line)

    def test_errors_are_not_reported_as_a_busy_lock(self):
        for words in "--timeout=soon", "--timeout=-1s", "--try --timeout=1s", "--show", "--note=" + "x" * 1025:
            done = self.server.ctl("lock", *words.split(), "l", "true")
            self.assertNotIn(done.returncode, (0, 75), words)
            self.assertIn(words[:5], done.text)
        self.server.stop()
        self.assertNotIn(self.server.ctl("lock", "--try", "l", "true").returncode, (0, 75))
