"""--certs-dir, root's first password, and keelctl's contexts."""

import os
import re

from harness import KEELCTL, Server, certify, must, read, run, write
from members import JoinCase


class SecureTest(JoinCase):
    def ctl(self, *words, **env):
        return run(KEELCTL, "--command-timeout=30s", *words, env={"KEELCTL_CONFIG": self.contexts, **env})

    def setUp(self):
        super().setUp()
        self.contexts = os.path.abspath("config/contexts.json")

    def test_keelctl_does_not_blame_tls_for_a_member_that_waits(self):
        self.ctl("cert", "init", "--certs-dir=.")
        for scheme, flags in ("http", []), ("https", ["--certs-dir=."]):
            url = scheme + "://127.0.0.1:{client}"
            member = self.members(3, "--join-secret-file=", "--certs-dir=.", f"--listen-client-urls={url}", f"--advertise-client-urls={url}")[0]
            member.launch()
            self.says(member, "waiting to form")
            for words in ["get a"] if flags else ["endpoint health", "endpoint status"]:
                text = self.ctl(f"--endpoints={member.fill(url)}", *flags, *words.split()).text
                self.assertIn("is waiting to form or join a cluster", text)
                self.assertNotRegex(text, "TLS|want https")

    def test_three_commands_make_a_secure_cluster_that_takes_new_members(self):
        password = re.search(r"with the password (\w+)", self.ctl("cert", "init", "--certs-dir=.").text)[1]
        self.assertIn(read("root.crt").encode(), must("openssl", "pkcs12", "-in", "root.p12", "-nodes", "-passin", f"pass:{password}"))
        self.assertEqual(os.stat("root.p12").st_mode & 0o777, 0o600)
        write("password", " p w \r\n")
        flags = "--join-secret-file=", "--certs-dir=.", "--root-password-file=password"
        a, b = self.members(2, *flags, "--listen-client-urls=https://127.0.0.1:{client}", size=1)
        for member in a, b:
            del member.settings["advertise-client-urls"]
        self.launch(a)
        self.assertIn("prod is in use", self.ctl("context", "add", "prod", f"--endpoints=127.0.0.1:{a.client}", "--certs-dir=.").text)
        self.assertIn("Authentication Status: true", self.ctl("auth", "status").text)
        self.assertEqual(self.ctl("put", "k", "v").text, "OK\n")
        self.assertEqual(self.ctl("--user=root", "--password= p w ", "get", "k").text, "k\nv\n")
        self.assertIn("permission denied", self.ctl("--cert=member.crt", "--key=member.key", "get", "k").text)
        self.assertEqual(a.metric("keel_peer_port_open"), 0)

        certify("hostless")  # It has no mark and no key usage that would show it to be a client's.
        for client in "root", "hostless":
            refusals = a.log().count("is a client's, not a member's")
            a.get("/", certificate=client, port=a.peer)
            self.wait(lambda before=refusals: a.log().count("is a client's, not a member's") > before)
        self.ctl("cert", "member", "n10")
        os.remove("member.key")  # The newcomer has to use its own pair.
        self.launch(b)

    def test_the_first_password_is_set_before_any_request_and_only_once(self):
        write("password", "first\n")
        server = Server(self, "--root-password-file=password")
        server.launch()
        self.wait(lambda: server.get("/livez")[0] == 200)
        self.assertIn("user name is empty", server.call("kv/put", key="aw==")["message"])
        server.do("--user=root", "--password-file=password", "auth", "disable")
        server.stop()
        os.rename("password", "deleted")
        self.launch(server)
        server.stop()
        os.remove(server.name + "/JOIN")
        self.assertFalse(server.start())
        os.rename("deleted", "password")
        self.launch(server)
        server.do("put", "k", "v")
        self.assertIn("has no effect", server.log())

    def test_contexts_choose_the_cluster_and_keep_their_credentials_to_it(self):
        write("password", "hidden-word\n")
        one, two = self.started("--root-password-file=password"), self.started()
        self.ctl("context", "add", "one", f"--endpoints={one.url}", "--user=root", "--password-file=password")
        self.ctl("context", "add", "two", f"--endpoints={two.url}")
        os.chdir("config")
        self.assertEqual(self.ctl("put", "k", "one").text + self.ctl("--context=two", "put", "k", "two").text, "OK\nOK\n")
        self.assertEqual(self.ctl("get", "k", KEELCTL_ENDPOINTS=two.url).text, "k\ntwo\n")
        self.assertEqual(self.ctl("--context=one", "get", "k", KEELCTL_ENDPOINTS=two.url).text, "k\none\n")
        self.assertIn("user name is empty", self.ctl(f"--endpoints={one.url}", "get", "k").text)
        self.ctl("context", "use", "two")
        self.assertEqual(self.ctl("get", "k").text, "k\ntwo\n")
        self.assertIn("choose one of one, two", self.ctl("context", "use", "three").text)
        self.assertRegex(self.ctl("context", "list").text, r"\* \| +two")
        self.assertIn("--replace", self.ctl("context", "add", "two", f"--endpoints={one.url}").text)
        self.assertIn("keeps no password", self.ctl("context", "add", "x", f"--endpoints={one.url}", "--user=root:hidden-word").text)
        self.assertNotIn("hidden-word", read(self.contexts))
        self.assertIn("No context is in use", self.ctl("context", "remove", "two").text)
        write(self.contexts, "{")
        self.assertIn("correct or remove it", self.ctl("get", "k").text)
