"""Nobody gets in who should not."""

import base64
import datetime
import hmac
import json
import os
import shutil
import socket
import ssl
from concurrent.futures import ThreadPoolExecutor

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
    read,
    run,
    serving,
    showing,
    write,
)


class Certificates(Case):
    def test_keels_own_methods_have_routes_metrics_and_rules(self):
        server = self.started()
        server.call("keel/namespace/set", definition={"prefix": b64("a/")})
        self.assertEqual(len(server.call("keel/namespace/list")["namespaces"]), 1)
        self.assertGreater(int(server.call("keel/scrub")["bytes_read"]), 0)
        self.assertRegex(str(server.get("/metrics")), r'handled_total.grpc_code="OK",grpc_method="NamespaceSet"\S* 1')
        server.enable_auth()
        for route in ["member/replace", "observer/add", "upgrade/status", "scrub", "namespace/set", "namespace/remove"]:
            self.assertIn("user name is empty", str(server.call(f"keel/{route}")), route)

    def setUp(self):
        super().setUp()
        certify("ca", AUTHORITY, by="ca")
        certify("server", LOOPBACK)

    def test_the_last_common_name_counts_in_any_encoding(self):
        server = self.started(*serving("server"), "--client-cert-auth", "--client-cert-allowed-cn=server,ann", scheme="https")
        server.enable_auth(*showing("server"))
        for strings in "utf8only", "MASK:0x800", "MASK:0x4":  # The masks select BMPString and T61String.
            certify("x", subject="/CN=root/CN=ann", strings=strings)
            server.do(*showing("x"), "put", "ann/a", "1")
            self.assertIn("permission denied", server.ctl(*showing("x"), "put", "bob/a", "1").text)
        certify("x", subject="/CN=ann/CN=eve")
        self.assertEqual(server.get("/version", certificate="x")[0], 0)

    def test_a_json_client_with_a_named_certificate_is_who_it_logs_in_as(self):
        certify("root")
        server = self.started(*serving("server"), "--client-cert-auth", scheme="https")
        server.enable_auth(*showing("root"))
        login = server.send("auth/authenticate", body={"name": "ann", "password": "pw"}, certificate="root")
        ann = json.load(login.getresponse())["token"]
        for token, key, status in (ann, "ann/a", 200), (ann, "bob/a", 403), ("", "ann/a", 400), ("Bearer ", "bob/a", 401):
            self.assertEqual(server.send("kv/put", token, {"key": b64(key)}, certificate="root").getresponse().status, status)

    def sign_with_database(self, *words):
        write("ca.cnf", "[ca]\ndefault_ca=d\n[d]\ndatabase=index\nnew_certs_dir=.\nrand_serial=yes\npolicy=p\n[p]\nCN=supplied")
        open("index", "a").close()
        must(*["openssl", "ca", "-batch", "-config", "ca.cnf", "-cert", "ca.crt", "-keyfile", "ca.key", "-md", "sha256"], *words)

    def test_connections_end_with_their_certificates(self):
        for name in "revoked", "expiring", "sound":
            certify(name)
        self.sign_with_database("-gencrl", "-crldays", "1", "-out", "crl")
        flags = [*serving("server"), "--client-crl-file=crl"]
        server = self.started(*flags, scheme="https")
        lax = self.started(*flags, "--tls-keep-connections", scheme="https")
        end = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=10)
        must("openssl", "req", "-new", "-key", "expiring.key", "-subj", "/CN=expiring", "-out", "csr")
        self.sign_with_database("-in", "csr", "-enddate", f"{end:%y%m%d%H%M%SZ}", "-out", "expiring.crt")
        ending = [server.connect("expiring"), server.connect("revoked")]
        lasting = [lax.connect("expiring"), lax.connect("revoked"), server.connect("sound")]
        self.assertEqual({server.get("/version", over=each)[0] for each in ending + lasting}, {200})
        watch = server.send("watch", body={"create_request": {"key": b64("a")}}, certificate="revoked").getresponse()
        self.assertIn(b"created", watch.readline())

        self.sign_with_database("-revoke", "revoked.crt")
        self.sign_with_database("-gencrl", "-crldays", "1", "-out", "crl")
        # After a write to a closed connection, Python 3.15 reports that error for the thread's other TLS connections too.
        for each in ending:
            with ThreadPoolExecutor() as thread:
                thread.submit(eventually, lambda each=each: server.get("/version", over=each)[0] == 0).result()
        self.assertEqual({server.get("/version", over=each)[0] for each in lasting}, {200})
        server.do(*showing("sound"), "put", "a", "secret")
        self.assertNotIn(b"events", watch.fp.read())

    def test_only_suites_of_tls_13_leave_none_for_tls_12(self):
        server = self.started(*serving("server")[:2], "--cipher-suites=TLS_AES_256_GCM_SHA384", scheme="https")
        self.assertEqual(server.get("/version", certificate="server")[0], 200)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations("ca.crt")
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        with self.assertRaises(ssl.SSLError), socket.create_connection(("127.0.0.1", server.client)) as plain:
            context.wrap_socket(plain, server_hostname="127.0.0.1")


class PeerPort(Case):
    def setUp(self):
        super().setUp()
        for words in "ca", "member n1", "member n2", "client alice":
            must(KEELCTL, "cert", *words.split())
        certify("caller", "extendedKeyUsage=clientAuth")

    def member(self, *flags):
        return self.started(*serving("n1"), *serving("n1", "peer-"), *flags, scheme="https", peer_scheme="https")

    def ask(self, server, name, method="List"):
        files = [part for flag in showing(name) for part in flag.split("=")]
        grpc = ["--http2", "-H", "content-type: application/grpc", "--data-binary", "@-", "--noproxy", "*"]
        return run("curl", *files, *grpc, f"{server.peer_url}/keel.peer.Members/{method}", stdin=bytes(5)).text

    def test_who_is_admitted(self):
        for flags, admitted in (
            ("", ["n1"]),
            ("--peer-client-cert-file=caller.crt --peer-client-key-file=caller.key", ["n1", "caller"]),
            ("--peer-cert-allowed-cn=n1,caller,alice", ["n1", "caller"]),
            ("--peer-accept-client-certificates", ["n1", "caller", "alice"]),
        ):
            server = self.member(*flags.split())
            self.assertEqual([each for each in ("n1", "caller", "alice") if server.peer_url in self.ask(server, each)], admitted)
            for report in server.log(), server.ctl(*showing("alice"), "doctor").text:
                self.assertEqual("that are no members" in report, "allowed-cn" not in flags, report)

    def test_a_change_is_audited(self):
        self.ask(self.member("--audit-log=audit"), "n2", "Change")
        line = json.loads(eventually(lambda: read("audit")))
        self.assertEqual((line["user"], line["rpc"]), ("n2", "keel.peer.Members/Change"))

    def test_a_refused_joiner_hears_about_its_certificate(self):
        first = self.member("--peer-cert-allowed-cn=n1")
        joiner = Server(self, *serving("n2", "peer-"), "--initial-cluster-state=existing", peer_scheme="https")
        joiner.settings["initial-cluster"] += "," + first.settings["initial-cluster"]
        self.assertFalse(joiner.start())
        self.assertIn("refuses a certificate", joiner.log())


class WebPages(Case):
    def test_origins(self):
        origins = ["https://good.example", "https://evil.example", "null", "http://127.0.0.1:1"]
        for flags, admitted in ([], []), (["--cors=https://Good.example:443"], origins[:1]), (["--cors=*"], origins):
            server = self.started(*flags)
            for origin in [*origins, server.url]:
                expected = origin in [*admitted, server.url]
                server.send("kv/put", body={"key": b64(origin)}, headers={"Origin": origin}).getresponse().read()
                self.assertEqual("kvs" in server.call("kv/range", key=b64(origin)), expected, origin)
                self.assertEqual(server.get("/debug/vars", {"Origin": origin})[0], 200 if expected else 403)

    def test_hosts(self):
        server = self.started("--advertise-client-urls=http://store.example:{client}")
        for host in "localhost:1", "LOCALHOST.", "127.0.0.1", "[::1]:1", "store.example":
            self.assertEqual(server.get("/version", {"Host": host})[0], 200, host)
        for host in "evil.example", "127.0.0.1.evil.example", "localhost.evil.example:1":
            self.assertEqual(server.get("/version", {"Host": host})[0], 421, host)
        self.assertEqual(self.started("--host-whitelist=*").get("/version", {"Host": "evil.example"})[0], 200)


class Users(Case):
    JWT = "--auth-token=jwt,sign-method=HS256,priv-key=secret"

    def setUp(self):
        super().setUp()
        write("secret", "s" * 32)

    def test_a_waiter_that_has_lost_its_rights_is_passed_over(self):
        for method, loss in ("lock/lock", "user delete ann"), ("election/campaign", "user revoke-role ann ann"):
            server = self.started()
            server.enable_auth()
            root, leases, calls = server.login("root"), [], []
            for token in root, server.login("ann"), root:
                leases.append(server.call("lease/grant", token, TTL=600)["ID"])
                calls.append(server.send(method, token, {"name": b64("ann/x"), "lease": leases[-1]}))
                eventually(lambda s=server, c=calls: s.metric("etcd_debugging_mvcc_keys_total") == len(c))
            server.do("--user=root:pw", *loss.split())
            server.call("lease/revoke", root, ID=leases[0])
            self.assertEqual([call.getresponse().status == 200 for call in calls], [True, False, True])

    def test_tokens_end_with_a_restore(self):
        for flags in [], [self.JWT]:
            server = self.started(*flags)
            server.enable_auth()
            server.do("--user=root:pw", "snapshot", "save", "backup")
            server.do("--user=root:pw", "user", "add", "eve:pw")
            old = server.login("eve")
            server.stop()
            shutil.rmtree(server.name)
            names = "name", "data-dir", "initial-cluster", "initial-advertise-peer-urls"
            server.do("snapshot", "restore", "backup", *(f"--{name}={server.settings[name]}" for name in names))
            self.assertTrue(server.start())
            server.do("--user=root:pw", "user", "add", "eve:pw")
            self.assertIn("invalid auth token", str(server.call("lease/grant", old, TTL=60)))
            self.assertIn("ID", server.call("lease/grant", server.login("eve"), TTL=60))

    def test_a_jwt_of_a_future_revision(self):
        def encode(data):
            return base64.urlsafe_b64encode(data).rstrip(b"=")

        text = encode(b'{"alg":"HS256"}') + b"." + encode(b'{"username":"ann","revision":1000}')
        token = (text + b"." + encode(hmac.digest(b"s" * 32, text, "sha256"))).decode()
        for option, is_refused in ("", True), (",accept-foreign=true", False):
            server = self.started(self.JWT + option)
            server.enable_auth()
            self.assertEqual("error" in server.call("kv/range", token, key=b64("ann/a")), is_refused)

    def test_secrets_stay_private(self):
        self.addCleanup(os.umask, os.umask(0o022))
        os.chmod("secret", 0o644)
        server = self.started(self.JWT, "--archive-command=TOKEN=hunter2 true %p %f", "--audit-log=audit")
        self.assertIn("can read the key that signs tokens", server.log())
        self.assertNotIn("hunter2", server.get("/debug/vars")[1] + server.log())
        server.do("snapshot", "save", "backup")
        server.do("snapshot", "export-etcd", "backup", "exported")
        server.do("snapshot", "restore", "backup", "--data-dir=restored")
        self.started("--archive-dir=archive", "--wal-dir=wal")
        eventually(lambda: os.path.exists("archive"))
        for name in server.name, "audit", "backup", "exported", "restored", "archive", "wal":
            self.assertEqual(os.stat(name).st_mode & 0o077, 0, name)
