"""The console's files and endpoints, without a browser."""

import base64
import json
import os
import socket
import unittest
import urllib.parse

from members import PATIENCE_SECONDS, Cluster, fetch, until


class ConsoleTest(unittest.TestCase):
    def start(self, size=1, flags=()):
        self.cluster = Cluster(size, flags)
        self.addCleanup(self.cluster.close)

    def api(self, name, token=None, **parameters):
        url = f"{self.cluster.url}/ui/api/{name}?{urllib.parse.urlencode(parameters, doseq=True)}"
        status, _, body = fetch(url, headers={"Authorization": token} if token else {})
        return status, json.loads(body)

    def test_files_have_their_types_a_strict_policy_and_validators(self):
        self.start(flags=["--listen-metrics-urls={spare}"])
        url, metrics = self.cluster.url, self.cluster.spare
        for path, kind in (("", "text/html"), ("/", "text/html"), ("/views/keys.js", "text/javascript"),
                           ("/console.css", "text/css"), ("/icon.svg", "image/svg+xml")):
            status, headers, _ = fetch(f"{url}/ui{path}")
            self.assertEqual((status, headers.get_content_type()), (200, kind))
            self.assertEqual(headers["X-Content-Type-Options"], "nosniff")
            self.assertRegex(headers["Content-Security-Policy"], "default-src 'none'.*frame-ancestors 'none'")
            self.assertNotIn("unsafe", headers["Content-Security-Policy"])
        _, headers, body = fetch(f"{url}/ui/app.js")
        with open(os.path.join(os.path.dirname(__file__), "../../../server/frontend/console/web/app.js"), "rb") as source:
            self.assertEqual(body, source.read())
        self.assertEqual(fetch(f"{url}/ui/app.js", headers={"If-None-Match": headers["ETag"]})[::2], (304, b""))
        self.assertEqual(fetch(f"{url}/ui/api.js", headers={"If-None-Match": headers["ETag"]})[0], 200)
        self.assertEqual(fetch(f"{url}/ui/", method="HEAD")[::2], (200, b""))
        self.assertEqual(fetch(f"{url}/ui/", b"")[0], 405)
        for missing in (f"{url}/ui/none.js", f"{url}/ui/api/none", f"{url}/uix", f"{metrics}/ui/", f"{metrics}/ui/api/overview"):
            self.assertEqual(fetch(missing)[0], 404, missing)

    def test_it_is_switched_off_by_flag_environment_or_file(self):
        self.start()
        member = self.cluster.members[0]
        settings = os.path.join(self.cluster.folder, "keeld.yaml")
        with open(settings, "w") as file:
            file.write(f"console: false\nname: {member.name}\nlisten-client-urls: {member.url}\n"
                       f"advertise-client-urls: {member.url}\nlisten-peer-urls: {member.peer_url}\n")
        for flags, environment in ((["--console=false"], {}), ([], {"ETCD_CONSOLE": "false"}), ([f"--config-file={settings}"], {})):
            member.process.terminate()
            self.assertIn(member.process.wait(PATIENCE_SECONDS), (0, -15))
            member.flags = flags
            member.launch(env=environment)
            member.await_ready()
            for path in ("/ui", "/ui/", "/ui/api/overview"):
                self.assertEqual(fetch(member.url + path)[0], 404, (flags, environment))

    def test_the_endpoints_need_the_rights_of_what_they_reveal(self):
        self.start()
        lease = self.cluster.grant()
        self.cluster.put(f"/secret/lock/{lease:x}", lease=lease)
        self.cluster.put("/billing/rate")
        self.cluster.enable_auth()
        alice = self.cluster.sign_in("alice", "alice-secret")
        own = {"key": "/billing/", "range_end": "/billing0", "text": "RATE"}
        for name, parameters in (("overview", {}), ("ages", {"revision": 1}), ("search", own)):
            self.assertEqual(self.api(name, **parameters)[1]["message"], "etcdserver: user name is empty")
            self.assertEqual(self.api(name, "wrong", **parameters)[0], 401)
        self.assertEqual(self.api("overview", alice)[0], 200)
        self.assertEqual(len(self.api("search", alice, **own)[1]["kvs"]), 1)
        self.assertEqual(self.api("search", alice, key="/billing/", range_end="\0", text="lock")[0], 403)

    def test_a_search_goes_on_where_it_stopped_and_bad_input_is_refused(self):
        self.start()
        keys = [b"a/\xff%03d" % i for i in range(250)]
        self.cluster.put_all([*keys, "a/other"])
        found, start = [], b"a/"
        while start:
            answer = self.api("search", key=start, range_end="a0", text=b"\xff")[1]
            self.assertLessEqual(len(answer["kvs"]), 100)
            found += [base64.b64decode(pair["key"]) for pair in answer["kvs"]]
            start = base64.b64decode(answer.get("next", ""))
        self.assertEqual(found, keys)
        self.assertEqual(self.api("search", key="a/", range_end="a0", text="a/", skip=2)[1], {"examined": 251, "kvs": []})
        self.assertEqual(self.api("search", key="a/", range_end="a0", text="a", skip=10**6)[1]["kvs"], [])
        for name, parameters in (("search", {}), ("search", {"key": "a", "skip": -1}), ("ages", {"revision": b"\xff"}),
                                 ("ages", {"revision": range(501)})):
            self.assertEqual(self.api(name, **parameters)[0], 400, parameters)

    def test_a_revision_from_before_the_start_has_no_upper_bound(self):
        self.start()
        old = self.cluster.put("a")
        member = self.cluster.members[0]
        member.kill()
        member.launch()
        member.await_ready()
        ages = until(lambda: self.api("ages", revision=old)[1], lambda: "no sample of the revision")
        self.assertEqual(list(ages[str(old)]), ["min"])
        new = self.cluster.put("a")
        self.assertEqual(sorted(self.api("ages", revision=new)[1][str(new)]), ["max", "min"])

    def test_only_the_console_s_own_origin_needs_no_entry_in_cors(self):
        self.start(flags=["--cors=http://pages.example:80"])
        address = urllib.parse.urlsplit(self.cluster.url)
        for origin, reply in ((self.cluster.url, b'"created":true'), ("http://elsewhere.example", b"not in --cors"),
                              ("http://127.0.0.1:1", b"not in --cors")):
            with socket.create_connection((address.hostname, address.port)) as connection, connection.makefile("rb") as answer:
                connection.sendall(
                    f"GET /v3/watch HTTP/1.1\r\nHost: {address.netloc}\r\nOrigin: {origin}\r\nUpgrade: websocket\r\n"
                    "Connection: Upgrade\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n".encode())
                while answer.readline().strip():
                    pass
                request = b'{"create_request":{"key":"YQ=="}}'
                connection.sendall(bytes([0x81, 0x80 | len(request), 0, 0, 0, 0]) + request)  # One text frame, mask 0.
                length = answer.read(2)[1]
                self.assertIn(reply, answer.read(int.from_bytes(answer.read(2), "big") if length == 126 else length), origin)


if __name__ == "__main__":
    unittest.main()
