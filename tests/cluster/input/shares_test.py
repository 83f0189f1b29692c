"""One client does not stop the others."""

import json
import os
from concurrent.futures import ThreadPoolExecutor

from harness import Case, b64, eventually, read


def watch(key):
    return {"create_request": {"key": b64(key)}}


class Shares(Case):
    def begin(self, *flags):
        self.server = self.started(*flags)
        self.server.enable_auth()
        self.ann, self.bob = self.server.login("ann"), self.server.login("bob")
        return self.server

    def await_held(self, things, count):
        eventually(lambda: self.server.metric("keel_client_" + things) == count)

    def test_streams(self):
        server = self.begin("--max-streams=8")
        streams = [server.send("watch", "", watch("ann/a")) for _ in range(6)]
        self.assertEqual(sum(b"too many streams" in each.getresponse().readline() for each in streams), 2)
        self.assertIn(b'"created":true}', server.send("watch", self.bob, watch("bob/a")).getresponse().readline())
        for each in streams:
            each.close()
        self.await_held("streams", 1)

    def test_watchers(self):
        server = self.begin("--max-watchers=8")
        requests = [watch("ann/" + "x" * 9000)] + [watch("ann/a")] * 5 + [{"cancel_request": {"watch_id": 1}}, watch("ann/a")]
        stream = server.send("watch", self.ann, requests).getresponse()
        self.assertEqual([i for i in range(8) if b"too many watchers: user ann" in stream.readline()], [0, 5])
        self.assertNotIn(b"cancel", server.send("watch", self.bob, watch("bob/a")).getresponse().readline())

    def test_leases(self):
        server = self.begin("--max-leases=8")
        leases = [server.call("lease/grant", self.ann, TTL=600)["ID"] for _ in range(4)]
        self.assertIn("too many leases", server.call("lease/grant", self.ann, TTL=600)["error"])
        self.assertIn("too many leases", server.call("lock/lock", self.ann, name=b64("ann/x"))["error"])
        self.assertIn("ID", server.call("lease/grant", self.bob, TTL=600))
        server.call("lease/revoke", self.ann, ID=leases[0])
        eventually(lambda: "ID" in server.call("lease/grant", self.ann, TTL=600))
        server.stop()
        self.assertTrue(server.start())
        self.await_held("leases", 5)

    def test_waiters(self):
        server = self.begin("--max-waiters=4")
        server.call("lock/lock", self.ann, name=b64("ann/x"))
        self.await_held("waiters", 0)
        waiting = [server.send("lock/lock", self.ann, {"name": b64("ann/x")}) for _ in range(2)]
        self.await_held("waiters", 2)
        self.assertIn("too many waiters", server.call("election/campaign", self.ann, name=b64("ann/y"))["error"])
        self.assertIn("key", server.call("lock/lock", self.bob, name=b64("bob/x")))
        waiting[0].close()
        self.await_held("waiters", 1)

    def test_connections(self):
        server = self.server = self.started("--max-connections=8")
        held = [server.connect(source="127.0.0.2") for _ in range(5)]
        self.assertEqual([server.get("/version", over=each)[0] for each in held], [200] * 4 + [0])
        self.assertIn("too many connections: address 127.0.0.2", server.log())
        server.do("put", "a", "1")
        self.await_held("connections", 4)

    def test_history(self):
        server = self.begin("--quota-backend-bytes=16000000")
        for prefix in "ann/", "bob/":
            server.do("--user=root:pw", "namespace", "set", prefix, "--max-bytes=1MB")

        def put(_=None):
            return server.call("kv/put", self.ann, key=b64("ann/a"), value=b64(os.urandom(400000))).get("error", "")

        with ThreadPoolExecutor(30) as pool:
            errors = [error for error in pool.map(put, range(60)) if error]
        errors.append(eventually(put))
        self.assertTrue(all("more history than" in error for error in errors), errors)
        revision = server.call("kv/put", self.bob, key=b64("bob/a"), value=b64("x" * 400000))["header"]["revision"]
        self.assertIn("ann/ refuses writes: its history", server.ctl("--user=root:pw", "doctor").text)
        self.assertEqual(server.call("kv/deleterange", self.ann, key=b64("ann/a"))["deleted"], "1")
        server.do("--user=root:pw", "compaction", revision)
        eventually(lambda: not put())

    def test_doctor_and_console_name_a_full_namespace(self):
        server = self.started()
        server.do("namespace", "set", "a/", "--max-bytes=100")
        server.do("put", "a/1", "x" * 80)
        self.assertNotEqual(server.ctl("put", "a/2", "x" * 80).returncode, 0)
        for report in server.ctl("doctor").text, server.get("/ui/api/overview")[1]:
            self.assertIn("a/ refuses writes: it has reached its limit of bytes", report)
        server.do("namespace", "set", "a/", "--max-bytes=1000")
        self.assertNotIn("refuses", server.ctl("doctor").text)

    def test_audit_lines_are_short(self):
        server = self.begin("--audit-log=audit")
        key = b64(b"ann/" + bytes(1000000))
        self.assertIn("error", server.call("kv/put", self.bob, key=key, value=b64("x"), ignore_value=True))
        self.assertIn("error", server.call("kv/txn", self.ann, success=[{"request_put": {"key": key[:400]}}] * 2000))
        self.assertNotIn("error", server.call("kv/deleterange", self.ann, key=key))
        server.stop()
        for line in read("audit").splitlines()[-3:]:
            self.assertLess(len(line), 32768)
            self.assertTrue(json.loads(line)["truncated"])
