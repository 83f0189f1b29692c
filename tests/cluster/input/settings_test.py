"""Settings that have several spellings, and clients that use the wrong scheme."""

import os

from harness import (
    AUTHORITY,
    KEELCTL,
    LOOPBACK,
    Case,
    Server,
    certify,
    must,
    read,
    run,
    serving,
    start_cluster,
    write,
)

RETIRED = "TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA,TLS_RSA_WITH_RC4_128_SHA"


class Tls(Case):
    def setUp(self):
        super().setUp()
        certify("ca", AUTHORITY, by="ca")
        certify("server", LOOPBACK)

    def test_variables_name_the_authorities(self):
        server = self.started(*serving("server")[:2], scheme="https")
        certify("other", AUTHORITY, by="other")
        os.mkdir("trusted")
        write("trusted/ca.crt", read("ca.crt"))
        must("openssl", "rehash", "trusted")
        for own, grpcs in ("ca.crt", "other.crt"), ("other.crt", "ca.crt"):
            server.do("get", "a", env={"SSL_CERT_FILE": own, "GRPC_DEFAULT_SSL_ROOTS_FILE_PATH": grpcs})
        for words in ("get", "a"), ("endpoint", "health", "--http"):
            server.do(*words, env={"SSL_CERT_FILE": "ca.crt"})
            server.do(*words, env={"SSL_CERT_DIR": "trusted"})
            for flags, file in ([], "other.crt"), (["--cacert=other.crt"], "ca.crt"):
                self.assertIn("certificate", server.ctl(*flags, *words, env={"SSL_CERT_FILE": file}).text)

    def test_retired_suites_are_left_out(self):
        suites = f"--cipher-suites={RETIRED},TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"
        server = self.started(*serving("server"), suites, "--tls-max-version=TLS1.2", scheme="https")
        self.assertEqual(server.get("/version", certificate="server")[0], 200)
        self.assertIn("is not offered", server.log())
        for suites, reason in (RETIRED, "only retired"), ("TLS_RSA_WITH_RC5", "unexpected"):
            self.assertIn(reason, run(*Server(self, *serving("server"), f"--cipher-suites={suites}", scheme="https").argv()).text)
        unfit = Server(self, *serving("server"), "--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", scheme="https")
        for version, status in ("TLS1.2", 1), ("TLS1.3", 0):
            checked = run(*unfit.argv(), f"--tls-max-version={version}", "--check")
            self.assertEqual((checked.returncode, "fits the key" in checked.text), (status, True), checked.text)

    def test_a_list_revokes_short_numbers_of_its_own_issuer_only(self):
        long = "1122334455667788"
        for name in "mid", "sibling":
            certify(name, AUTHORITY)
        write("ca.cnf", "[ca]\ndefault_ca=it\n[it]\ndatabase=index\ndefault_md=sha256\n")
        write("index", "".join(f"R\t400101000000Z\t200101000000Z\t{number}\tunknown\t/CN={number}\n" for number in ("7F", long)))
        must("openssl", "ca", "-config", "ca.cnf", "-cert", "mid.crt", "-keyfile", "mid.key", "-gencrl", "-crldays", "1", "-out", "crl")
        server = self.started(*serving("server"), "--client-crl-file=crl", scheme="https")
        for issuer, number, status in ("mid", "7F", 0), ("mid", "7E", 200), ("sibling", "7F", 200), ("ca", "7F", 200), ("ca", long, 0):
            certify("x", LOOPBACK, "authorityKeyIdentifier=none", by="x")
            signed = must("openssl", "x509", "-in", "x.crt", "-CA", f"{issuer}.crt", "-CAkey", f"{issuer}.key", "-set_serial", "0x" + number)
            write("x.crt", signed.decode() + read(f"{issuer}.crt"))
            self.assertEqual(server.get("/version", certificate="x")[0], status, (issuer, number))

    def test_the_wrong_scheme_is_named(self):
        plain = self.port()
        server = self.started(*serving("server"), f"--listen-client-urls=https://127.0.0.1:{{client}},http://127.0.0.1:{plain}", scheme="https")
        for url, hint in (f"http://127.0.0.1:{server.client}", "(want|use) https"), (f"https://127.0.0.1:{plain}", "does not speak TLS"):
            for words in ("put", "a", "1"), ("endpoint", "health", "--http"):
                self.assertRegex(run(KEELCTL, f"--endpoints={url}", "--command-timeout=30s", *words).text, hint)


class Spellings(Case):
    def test_two_founders_at_one_address(self):
        server = Server(self, "--initial-cluster={name}=http://127.0.0.1:{peer},other=http://localhost:{peer}")
        self.assertIn("two members at one address", run(*server.argv(), "--check").text)

    def test_a_peer_address_at_founding_and_at_joining(self):
        other = "--initial-advertise-peer-urls=http://[::ffff:7f00:1]:{peer}"
        (first,) = start_cluster([Server(self, other)])
        second = Server(self, other, "--initial-cluster-state=existing")
        first.do("member", "add", second.name, "--learner", f"--peer-urls={second.peer_url}")
        second.up(f"--initial-cluster={first.name}=http://localhost:{first.peer},{second.name}=http://[::ffff:127.0.0.1]:{second.peer}")
        first.stop()
        self.assertNotIn("ffff", first.up().do("member", "list"))
        self.assertIn("but missing from", run(*Server(self, "--initial-advertise-peer-urls=http://127.0.0.2:{peer}").argv()).text)

    def test_durations_with_and_without_a_unit(self):
        server = self.started("--heartbeat-interval=50ms", "--election-timeout=0.5s", "--auth-token-ttl=5m")
        self.assertIn("[60000ms] is too long", run(*Server(self, "--election-timeout=1m").argv()).text)
        self.assertIn("TTL(120s)", server.do("lease", "grant", "2m"))
        for text in "20", "20s":
            server.do("lock", "job", *(f"--{flag}={text}" for flag in ("ttl", "timeout", "grace", "dial-timeout")), "--", "true")
        for words in "lease grant 1500ms", "lock job --timeout=1m5 true", "namespace set /team/ --history=24":
            self.assertRegex(server.ctl(*words.split()).text, "whole number|duration")

    def test_a_tree_in_the_past_and_for_the_user_of_a_prefix(self):
        server = self.started()
        for key, value in ("ann", "earlier"), ("ann", "later"), ("ann/rate", "7"):
            server.do("put", key, value)
        self.assertIn("earlier", server.do("get", "--tree", "ann", "--rev=2"))
        server.enable_auth()
        shown = server.do("--user=ann:pw", "get", "--tree", "ann")
        self.assertRegex(shown, "(?s)rate.*may not read ann")
        self.assertNotIn("later", shown)
        self.assertIn("permission denied", server.ctl("--user=bob:pw", "get", "--tree", "ann").text)
