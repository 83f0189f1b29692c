"""Logins with DIGEST-MD5, and the flags that say who may do what. sasl_test.py has Kerberos and real clients."""

import base64
import hashlib

import wire
from ensemble import DIGEST_MODULE, Member, ZooKeeperCase
from harness import eventually, read, run, write

PRINCIPALS = {"db/h1@OWN": "svc-db", "ann@OWN": "ann", "ann@FOREIGN": "ann@FOREIGN", "web/h1@OTHER": "web/h1@OTHER"}
JAAS = f"""\ufeff// A comment; it has "quotes".\r
QuorumServer {{ {DIGEST_MODULE} user_peer="${{secret}}"; }};\r
Server {{ /* users */ {DIGEST_MODULE}\r
  user_app="s3cret" user_super=pw user_admin='p\\'w' user_jürgen="größe" {" ".join(f'"user_{name}"=pw' for name in PRINCIPALS)};\r
}};"""


class LoginsTest(ZooKeeperCase):
    def secured(self, *flags):
        write("jaas", JAAS)
        return self.member("--zookeeper-jaas-file=jaas", *flags)

    def logged_in(self, member, *login, **changes):
        client = self.client(member)
        self.assertRegex(client.sasl(*login, **changes).value, b"^rspauth=")
        return client

    def test_acls_name_logins(self):
        member = self.secured("--zookeeper-super-users=admin", "--audit-log=audit")
        app = self.logged_in(member, "app", "s3cret", authzid="super")
        app.create("/sasl", acl=[(31, "auth", "")])
        app.create("/digest", acl=[(31, "digest", wire.DIGEST)])
        self.assertEqual(app.must(wire.GET_ACL, "/sasl")[0], [(31, "sasl", "app")])
        self.assertEqual([app.ask(*wire.create("/", flags=2, acl=[(31, "sasl", name)])).error for name in ("a/h@R", "a@b@c", "a/b/c@R")], [0, -114, -114])
        for login, paths in [(("jürgen", "größe"), []), (("jürgen", "größe", "utf-8"), []), (("super", "pw"), ["/sasl"]), (("admin", "p'w"), ["/sasl", "/digest"])]:
            client = self.logged_in(member, *login)
            for request in (wire.GET, False), (wire.SET, b"", -1):
                self.assertEqual([path for path in ("/sasl", "/digest") if client.ask(request[0], path, *request[1:]).error == 0], paths, login)
        self.assertEqual(self.client(member, of=app).ask(wire.GET, "/sasl", False).error, wire.NO_AUTH)
        member.stop()
        self.assertRegex(member.do("audit", "audit", "--by=sasl:app"), "(?s) login .*nodes//sasl")
        self.assertNotIn("s3cret", read("audit") + member.log())

    def test_bad_logins_fail_with_a_null_token(self):
        member = self.secured()
        bystander = self.logged_in(member, "app", "s3cret")
        attempts = [lambda client: client.sasl("app", "wrong"), lambda client: client.sasl("peer", ""), lambda client: client.sasl("app", "s3cret", nonce="old"),
                    lambda client: client.sasl("app", "s3cret", qop="auth-conf"), lambda client: client.ask(wire.SASL, 100), lambda client: client.ask(wire.SASL, b"\x60"),
                    lambda client: client.pipeline([(wire.SASL, None), (wire.SASL, bytes(100_000))])[1], lambda client: client.pipeline([(wire.SASL, b""), (wire.SASL, 'a="')])[1],
                    lambda client: client.sasl("app", "s3cret") and client.ask(wire.SASL, b""), lambda client: client.sasl("app", "s3cret") and client.ask(wire.AUTH, 0, "sasl", "app")]
        for attempt in attempts * 5:
            client = self.client(member)
            self.assertEqual((*attempt(client)[2:], client.is_closed(), bystander.is_closed()), (wire.AUTH_FAILED, None, True, False))
        self.assertEqual(member.metric("keel_zookeeper_failed_logins_total"), 50)
        eventually(lambda: "the password of app is wrong" in member.log())

    def test_logins_can_be_required_or_may_fail(self):
        strict, lax = self.secured("--zookeeper-required-logins=sasl", "--zookeeper-allow-failed-sasl"), self.secured("--zookeeper-allow-failed-sasl")
        for request in wire.create("/a"), (wire.GET, "/", False), (wire.SET_WATCHES, wire.Long(0), ["/"], [], []):
            client = self.client(strict).log_in()
            self.assertEqual((client.ask(*request).error, client.is_closed()), (wire.LOGIN_REQUIRED, True))
        self.logged_in(strict, "app", "s3cret").create("/a")
        self.assertEqual(self.client(strict).sasl("app", "wrong").error, wire.AUTH_FAILED)
        client = self.client(lax)
        self.assertEqual((client.sasl("app", "wrong")[2:], client.must(wire.WHO_AM_I)), ((0, None), [("ip", "127.0.0.1")]))

    def test_rules_shorten_only_the_names_that_they_match(self):
        member = self.secured("--zookeeper-auth-to-local=RULE:[2:$1@$0](.*@OWN)s/(.*)@.*/svc-$1/\n RULE:[1:$1@$0](.*@OWN)s/@.*//",
                              "--zookeeper-remove-principal-host", "--zookeeper-remove-principal-realm")
        self.assertEqual({name: dict(self.logged_in(member, name, "pw").must(wire.WHO_AM_I))["sasl"] for name in PRINCIPALS}, PRINCIPALS)

    def test_new_acls_wait_for_the_cluster_version(self):
        member = self.secured()
        app = self.logged_in(member, "app", "s3cret")
        app.create("/a", acl=[(31, "sasl", "app")])
        member.do("downgrade", "enable", "0.3")
        self.assertEqual([app.ask(*wire.create("/a/b", acl=acl)).error for acl in ([(31, "sasl", "app")], [(31, "auth", "")], wire.OPEN)], [-114, -114, 0])

    def test_other_digests_and_skipped_acls(self):
        member = self.member("--zookeeper-digest-algorithm=SHA-256", "--zookeeper-super-digest=", "--zookeeper-skip-acls")
        self.client(member).log_in().create("/a", acl=[(31, "auth", "")])
        self.assertEqual(self.client(member).must(wire.GET_ACL, "/a")[0], [(31, "digest", "u:" + base64.b64encode(hashlib.sha256(b"u:p").digest()).decode())])

    def test_bad_settings_are_explained(self):
        for text, flag, said in [(JAAS, "jaas-file=absent", "No such file"), (JAAS, "keytab=absent", "nonexistent or empty"), (JAAS, "keytab=jaas", "--zookeeper-keytab"),
                                 (JAAS, "jaas-section=Other", "no section Other"), (JAAS, "jaas-section=QuorumServer", "line 2: Keel has no Java properties"),
                                 (JAAS, "auth-to-local=RULE:[1:$2]", "neither DEFAULT"), (JAAS, "required-logins=kerberos", "no client could"), (JAAS, "digest-algorithm=x", "such as SHA1"),
                                 ('Server {\n M required user_a="s3cret;\n};', "user=", "line 2: a quote is not closed"), ("Server { M required user_a=s3cret }", "user=", "or ';'"),
                                 ("Server { M required username=a; };", "user=", "neither an option user_NAME nor keyTab")]:
            write("jaas", text)
            done = run(*Member(self, "--zookeeper-jaas-file=jaas", "--zookeeper-" + flag).argv(), "--check")
            self.assert_refused(done, said)
            self.assertNotIn("s3cret", done.text)
