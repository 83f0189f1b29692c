"""keelctl with the keys, values, passwords and certificates that people have."""

import json
import os

from harness import (
    AUTHORITY,
    KEELCTL,
    LOOPBACK,
    Case,
    Server,
    b64,
    certify,
    eventually,
    must,
    on_terminal,
    read,
    serving,
    write,
)

HOSTILE = "\x1b]0;title\x07\u009b2J\x08"


class Keelctl(Case):
    def test_a_plain_endpoint_needs_none_of_the_systems_authorities(self):
        os.mkfifo("authorities")  # Opening it would block.
        self.started().do("put", "a", "1", env={"SSL_CERT_FILE": "authorities"})

    def test_a_terminal_gets_no_control_characters_of_users(self):
        server = self.started("--audit-log=audit")
        lease = server.do("lease", "grant", "600").split()[1]
        for value in "first", "second":
            server.do("put", "c/v", f"{HOSTILE}\n{value}{HOSTILE}")
        server.do("put", "c/" + HOSTILE, "1")
        server.do("put", "d" + HOSTILE, "1", "--lease", lease)
        server.do("put", "/keel/services/web/h:1", json.dumps({"health": "failing", "output": HOSTILE}))
        server.do("user", "add", HOSTILE + ":pw")
        os.mkdir("conf")
        write("conf/v", "x")
        eventually(lambda: "UserAdd" in read("audit"))
        for command in (
            "diff c/v@2 c/v", f"diff {HOSTILE} c/v", "config apply conf c/ --dry-run", "get --tree c/", "history c/v",
            "history c/v -w json", "service list web", "audit audit", "user list", f"lease timetolive {lease} --keys",
            "watch c/v --rev=1 --exec=false", "watch c/v --rev=1 --human --exec=false", "del c/ --prefix --prev-kv",
        ):
            shown = on_terminal(server, *command.split())
            self.assertIn("title", shown, command)
            self.assertNotRegex(shown, "\x1b]|[\x07\x08\u009b]", command)
        self.assertIn(HOSTILE, on_terminal(server, "get", "d", "--prefix"))

    def test_every_shape_as_a_user_with_one_prefix(self):
        server = self.started()
        server.enable_auth()
        ann = server.login("ann")
        shapes = [b"", bytes(range(256)), "é\n ".encode(), b"/" * 700000, b"a/" * 70000, b"\xff" * 40000, b"1\n" * 350000]
        for shape in shapes:
            for key in b"ann/k/" + shape, b"ann/v":
                self.assertNotIn("error", server.call("kv/put", ann, key=b64(key), value=b64(shape)))
        commands = [f"get ann/ --prefix -w {form}" for form in ("simple", "json", "fields", "protobuf")]
        commands += ["get ann/ --prefix --stream", "get ann/ --prefix --hex", "get --tree ann/", "get --tree ann/k"]
        commands += ["history ann/v", "history ann/v -w json", "lock ann/l true", "endpoint health", "lease list"]
        for command in commands:
            with self.subTest(command):
                self.assertLess(len(server.do("--user=ann:pw", *command.split())), 30_000_000)
        for revision in range(3, 15, 2):
            self.assertEqual(server.ctl("--user=ann:pw", "diff", f"ann/v@{revision}", "ann/v").returncode, 1)

        handler = 'cat "$KEEL_WATCH_KEY_FILE" "$KEEL_WATCH_VALUE_FILE" >>seen; [ "$KEEL_WATCH_REVISION" != 14 ]'
        done = server.ctl("--user=ann:pw", "watch", "ann/k/", "--prefix", "--rev=1", "--exec", handler)
        self.assertIn(b"KEEL_WATCH_VALUE is not set", done.stderr)
        self.assertEqual(must("cat", "seen"), b"".join(b"ann/k/" + shape + shape for shape in shapes))

        copy = self.started()
        self.spawn("mirror", KEELCTL, f"--endpoints={server.url}", "--user=ann:pw", "make-mirror", "--prefix=ann/", copy.url)
        eventually(lambda: copy.metric("etcd_debugging_mvcc_keys_total") == len(shapes) + 1 or "Error" in read("mirror"))
        self.assertNotIn("Error", read("mirror"))

    def test_passwords(self):
        server = self.started()
        self.assertIn("is empty", server.ctl("user", "add", "eve:").text)
        server.do("user", "add", "eve:", "--allow-empty-password")
        server.do("user", "add", 'odd: "pw" ')
        server.enable_auth()
        for user, password in ("odd", ' "pw" '), ('odd: "pw" ', ""), ("ann", '"pw"'), ("'ann:pw'", ""):
            server.do("lease", "grant", "5", env={"ETCDCTL_USER": user, "ETCDCTL_PASSWORD": password})

    def test_an_expired_certificate_is_named_and_the_exit_is_clean(self):
        certify("ca", AUTHORITY, by="ca")
        certify("old", LOOPBACK, days=-1)
        server = self.started(*serving("old")[:2], scheme="https")
        write("bundle", read("ca.crt") * 150)
        self.assertIn("has expired on", server.ctl("--cacert=bundle", "doctor", "--command-timeout=5s").text)
        for _ in range(20):
            done = server.ctl("--cacert=bundle", f"--endpoints={server.url},https://127.0.0.1:{self.port()}", "get", "a")
            self.assertIn("has expired on", done.text)
            self.assertEqual(done.returncode, 1)

    def test_a_backup_comes_from_the_first_healthy_endpoint(self):
        server, gone = self.started(), f"127.0.0.1:{self.port()}"
        self.assertIn("no endpoint is healthy", server.ctl(f"--endpoints={gone},{gone}", "snapshot", "save", "b").text)
        self.assertIn("saving from " + server.url, server.do(f"--endpoints={gone},{server.url}", "snapshot", "save", "b"))
        server.do("snapshot", "status", "b")

    def test_scripts_of_both_releases_can_source_what_member_add_prints(self):
        for flags in ("listen-client-urls", "advertise-client-urls", "listen-peer-urls"), ():
            first = self.started("--name=$(touch x)", "--initial-cluster=$(touch x)=http://127.0.0.1:{peer}")
            joiner = Server(self)
            printed = first.do("member", "add", "second", "--peer-urls", joiner.peer_url).splitlines()
            lines = [line for line in printed if line.startswith("ETCD_")]
            write("env", "\n".join([*lines, "ETCD_LISTEN_CLIENT_URLS=" + joiner.url]))  # The suggested port is not reserved.
            joiner.settings = {name: joiner.settings[name] for name in ("data-dir", "listen-metrics-urls", *flags)}
            self.assertTrue(joiner.start("sh", "-ac", '. ./env; exec "$0" "$@"'), joiner.log())
            self.assertFalse(os.path.exists("x"))
