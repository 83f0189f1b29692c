"""The routes below /v3/config/."""

import json

from config_case import ConfigCase
from harness import b64, eventually


class HttpApi(ConfigCase):
    def ask(self, query="", token=""):
        connection = self.server.connect()
        connection.request("GET", "/v3/config/release?prefix=/c/" + query, headers={"Authorization": token})
        return connection

    def answer(self, connection, status=200):
        response = connection.getresponse()
        body = response.read()
        self.assertEqual(response.status, status, body)
        return body and json.loads(body)

    def test_a_request_waits_for_the_next_release_of_its_instance(self):
        self.answer(self.ask(), 404)
        self.apply({"a": "1", "b": b"\xff"})
        first = self.answer(self.ask())
        self.assertEqual(first, {"id": first["id"], "release": 1, "staged": False, "files": {"a": "1"}, "binary_files": {"b": "/w=="}})
        known = "&known=" + first["id"]
        self.answer(self.ask(known + "&wait=50ms"), 304)
        canary, other = self.ask(known + "&label=zone=a"), self.ask(known + "&label=zone=b")
        self.apply({"a": "2"}, "--label=zone=a")
        staged = self.answer(canary)
        self.assertEqual((staged["release"], staged["staged"], staged["files"], staged["binary_files"]), (2, True, {"a": "2"}, {}))
        canary = self.ask(f"&known={staged['id']}&label=zone=a")
        self.config("promote")
        self.assertEqual(self.answer(other), {**staged, "staged": False})
        self.config("rollback")
        self.assertEqual(self.answer(canary), {**first, "release": 3})
        for bad in "&known=1", "&wait=soon", "&wait=11m", "&label=zone", "&labels=zone=a":
            self.answer(self.ask(bad), 400)
        self.ask(known + "&wait=10m")
        self.answer(self.ask())
        self.server.process.terminate()
        self.assertIn(self.server.process.wait(60), (0, -15))

    def test_a_report_is_renewed_without_a_write_and_expires(self):
        self.apply({"a": "1"})
        report = {"prefix": "/c/", "instance": "i", "running": self.answer(self.ask())["id"], "ttl": 600}
        for _ in range(3):
            self.assertEqual(self.server.call("config/report", **report), {"ttl": 600})
        self.assertEqual(self.server.call("kv/range", key=b64("/keel/config/instances//c/i"))["kvs"][0]["version"], "1")
        self.await_status("i | | release 1 | accepted")
        for bad in {"instance": "a/b"}, {"running": "1"}, {"healthy": 0}, {"helthy": False}, {"ttl": -1}, {"prefix": ""}, {"reason": "x" * 9000}:
            self.answer(self.server.send("config/report", body={**report, **bad}), 400)
        self.server.call("config/report", **report, healthy=False, reason="no\ndatabase")
        self.assertIn("i: unhealthy: no database\n", self.config("status"))
        self.server.call("config/report", **{**report, "ttl": 1})
        eventually(lambda: "INSTANCE" not in self.config("status"))

    def test_every_route_has_the_rights_of_its_caller(self):
        server = self.server
        self.apply({"a": "secret"})
        server.enable_auth()

        def grant(access, *prefixes):
            for prefix in prefixes:
                server.do("--user=root:pw", "role", "grant-permission", "ann", access, prefix, "--prefix")

        grant("read", "/c/", "/keel/config/staged//c/")
        root, ann, bob = map(server.login, ("root", "ann", "bob"))
        self.assertEqual(self.answer(self.ask(token="Bearer " + root))["release"], 1)
        offer = self.answer(self.ask(token=ann))
        self.assertEqual((offer["release"], offer["files"]), (0, {"a": "secret"}))
        self.assertIn("accepted files " + offer["id"], self.config("pull", "--dir=d", "--user=ann:pw"))
        self.refused("needs read on", "pull", "/c/", "--dir=e", "--watch", "--user=bob:pw")
        self.answer(self.ask(token=bob), 403)
        self.answer(self.ask(), 400)

        report, about = {"prefix": "/c/", "instance": "i"}, {"prefix": b64("/c/")}
        grant("write", "/keel/config/instances//c/")
        for token, status in (ann, 200), (ann, 200), (bob, 403):
            self.answer(server.send("config/report", token, report), status)
        for route in "state", "files", "difference", "change":
            self.answer(server.send("config/console/" + route, bob, about), 403)
        self.assertEqual(server.call("config/console/list", bob)["configs"], [])
        self.assertEqual(server.call("config/console/check", bob, key=b64("/c/a"))["releases"], [])
        self.assertIn("user name is empty", server.call("config/console/check", key=b64("a.json"), value="")["message"])
        grant("read", "/keel/config/previous//c/")
        seen = server.call("config/console/files", ann, **about)["fingerprint"]
        edit = {**about, "action": "edit", "fingerprint": seen, "edits": [{"name": b64("a"), "value": b64("newer")}]}
        self.answer(server.send("config/console/change", ann, edit), 403)

        waiting = self.ask("&known=" + offer["id"], ann)
        server.do("--user=root:pw", "user", "revoke-role", "ann", "ann")
        self.answer(server.send("config/console/change", root, edit))
        self.answer(waiting, 403)
        self.apply({"a": "3"}, "--user=root:pw")
        self.assertRegex(self.config("log", "--user=root:pw"), "^release 3 .* root\nrelease 2 .* root\n")

    def test_the_routes_of_the_console_go_with_the_console(self):
        server = self.started("--console=false")
        self.assertEqual(server.send("config/console/list").getresponse().status, 404)
        self.assertEqual(server.call("config/report", prefix="/c/", instance="i"), {"ttl": 30})
