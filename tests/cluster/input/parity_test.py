"""Gives the same certificates, PEM files, URLs and settings to etcd and keeld, and to etcdctl and keelctl.

Both must accept or refuse alike, unless a case states why they differ. ETCD_DIR names a directory with other builds of etcd
and etcdctl than those in PATH. A case that is newer than those builds is checked against Keel alone, and says so.
"""

import os
import re

from harness import (
    AUTHORITY,
    KEELCTL,
    KEELD,
    LOOPBACK,
    Case,
    Server,
    certify,
    must,
    read,
    run,
    serving,
    showing,
    write,
)

_DIR = os.environ.pop("ETCD_DIR", "")
ETCD, ETCDCTL = os.path.join(_DIR, "etcd"), os.path.join(_DIR, "etcdctl")
ETCD_MINOR = int(re.search(rb"Version: 3\.(\d+)", must(ETCD, "--version")).group(1))
NO_KEY_IDS = ["subjectKeyIdentifier=none", "authorityKeyIdentifier=none"]


class Parity(Case):
    def compare(self, what, flags=(), client=(), works=True, differs="", since=4, scheme="http", env=None, file=None):
        """`works` is Keel's outcome: the server starts, and the command line can put a key."""
        for program, own, other in (KEELD, KEELCTL, ETCDCTL), (ETCD, ETCDCTL, KEELCTL):
            if program == ETCD and ETCD_MINOR < since:
                print(f"not given to etcd 3.{ETCD_MINOR}: {what}")
                continue
            expected = works if program == KEELD or not differs else not works
            with self.subTest(what, server=program):
                server = Server(self, "--heartbeat-interval=10", "--election-timeout=100", *flags, scheme=scheme, program=program)
                if file is not None:
                    write("file.yaml", "".join(f"{name}: {value}\n" for name, value in server.settings.items()) + file)
                    server.settings = {"config-file": "file.yaml"}
                if not server.start(env=env):
                    self.assertFalse(expected, server.log()[-600:])
                    continue
                words = [server.fill(word) for word in client]
                if not any(word.startswith("--endpoints") for word in words):
                    words.append(f"--endpoints={server.url}")
                # Use short timeouts where a failure is expected, because etcdctl retries every error until its timeout.
                words += [f"--{limit}-timeout={'30s' if expected else '500ms'}" for limit in ("command", "dial")]
                for ctl in [own, other] if works and not differs and ETCD_MINOR >= since else [own]:
                    done = run(ctl, *words, "put", "a", "1")
                    self.assertEqual(done.returncode == 0, expected, f"{ctl}: {done.text[-600:]}\n{server.log()[-2000:]}")
                if expected and program == KEELD:
                    must(KEELCTL, *words, "endpoint", "health", "--http")
                server.process.kill()


class Certificates(Parity):
    def setUp(self):
        super().setUp()
        certify("ca", AUTHORITY, by="ca")
        certify("good", LOOPBACK)

    def tls(self, what, server="x", client="x", flags=(), **expectation):
        self.compare(what, [*serving(server), *flags], showing(client), scheme="https", **expectation)

    def refused_on_both_sides(self, what, **expectation):
        self.tls(what + ", of the client", server="good", works=False, **expectation)
        self.tls(what + ", of the server", client="good", works=False, **expectation)

    def test_keys(self):
        for key in "P-384", "P-521", "rsa:2048", "ed25519":
            certify("x", LOOPBACK, key=key)
            self.tls(key)
            self.tls(key + " under TLS 1.2", flags=["--tls-max-version=TLS1.2"], since=5)
        certify("x", LOOPBACK, key="rsa:1024")
        self.refused_on_both_sides("RSA 1024", differs="the system's OpenSSL demands 2048 bits")
        certify("x", LOOPBACK, digest="sha1")
        self.refused_on_both_sides("SHA-1")

    def test_usages(self):
        for usage in "keyUsage=keyEncipherment", "keyUsage=nonRepudiation", "extendedKeyUsage=anyExtendedKeyUsage", "nsCertType=email", AUTHORITY:
            certify("x", LOOPBACK, usage, key="rsa:2048")
            self.tls(usage)
        for usage in "extendedKeyUsage=codeSigning", "1.2.3.4=critical,ASN1:NULL":
            certify("x", LOOPBACK, usage)
            self.refused_on_both_sides(usage)

    def test_names_and_times(self):
        certify("x", "subjectAltName=critical,IP:127.0.0.1", subject="/")
        self.tls("no subject")
        certify("x", "subjectAltName=IP:127.0.0.2", subject="/CN=127.0.0.1")
        self.tls("a server for another address", works=False)
        certify("x", LOOPBACK, days=-1)
        self.refused_on_both_sides("expired")

    def test_the_subject_of_its_authority(self):
        certify("x", LOOPBACK, *NO_KEY_IDS, subject="/CN=ca")
        self.tls("signed by the authority")
        certify("x", LOOPBACK, *NO_KEY_IDS, subject="/CN=ca", by="x")
        self.refused_on_both_sides("signed by itself")
        certify("x", LOOPBACK, *NO_KEY_IDS, subject="/CN=ca", days=-1)
        self.refused_on_both_sides("expired")

    def test_authorities_of_one_name(self):
        for name in "old", "new", "untrusted":
            certify(name, AUTHORITY, *NO_KEY_IDS, by=name, subject="/CN=twin")
        write("ca.crt", read("old.crt") + read("new.crt") + read("ca.crt"))
        for name in "old", "new":
            certify("x", LOOPBACK, *NO_KEY_IDS, by=name)
            self.tls(name)
        certify("x", LOOPBACK, *NO_KEY_IDS, by="untrusted")
        self.refused_on_both_sides("a third one")

    def test_intermediates(self):
        def chain(*extensions):
            certify("middle", *extensions)
            certify("x", LOOPBACK, by="middle", subject="/CN=first.last")
            write("x.crt", read("x.crt") + read("middle.crt"))

        chain(AUTHORITY, "nameConstraints=critical,permitted;DNS:a.example,permitted;IP:127.0.0.0/255.0.0.0")
        self.tls("within name constraints")
        for extensions in (
            ["basicConstraints=CA:false"],
            ["keyUsage=keyCertSign"],
            [AUTHORITY, "keyUsage=digitalSignature"],
            [AUTHORITY, "extendedKeyUsage=codeSigning"],
            [AUTHORITY, "nameConstraints=critical,permitted;IP:10.0.0.0/255.0.0.0"],
        ):
            chain(*extensions)
            self.refused_on_both_sides(extensions[-1])

    def test_pem_files(self):
        originals = {"x.crt": read("good.crt"), "x.key": read("good.key"), "ca.crt": read("ca.crt")}
        sec1 = must("openssl", "ec", "-in", "good.key").decode()
        curve = must("openssl", "ecparam", "-name", "prime256v1").decode()
        for what, change in {
            "CR LF": lambda text: text.replace("\n", "\r\n"),
            "empty lines": lambda text: text.replace("\n", "\n\n"),
            "blanks at the ends of lines": lambda text: text.replace("\n", " \n"),
            "one long line": lambda text: re.sub(r"(?<!-)\n(?!-)", "", text),
            "no last line end": str.strip,
            "text around": lambda text: "Bag Attributes\n  name: x\n" + text + "end\n",
            "Talos' label": lambda text: text.replace("PRIVATE", "ED25519 PRIVATE"),
            "SEC 1 under the label of PKCS 8": lambda text: sec1.replace("EC P", "P") if "PRIVATE" in text else text,
            "parameters first": lambda text: curve + sec1 if "PRIVATE" in text else text,
            "one file for both": lambda text: text if text == originals["ca.crt"] else sec1 + originals["x.crt"],
        }.items():
            for name, text in originals.items():
                write(name, change(text))
            self.tls(what)

    def test_one_port_for_both(self):
        flags = [*serving("good"), "--listen-client-urls=http://127.0.0.1:{client},https://127.0.0.1:{client}"]
        # etcd 3.4 has a race at its start, after which it may answer plain gRPC with a TLS handshake.
        self.compare("plain", flags, since=5)
        self.compare("TLS", flags, showing("good"), scheme="https")


class Settings(Parity):
    def test_flags(self):
        for flags, since in (
            ("--wal-dir={name}.wal", 4),
            ("--wal-dir={name}/wal", 4),
            ("--pre-vote=false --enable-grpc-gateway=false --unsafe-no-fsync --enable-pprof", 4),
            ("--host-whitelist= --wal-dir= --auto-compaction-retention=", 4),
            ("--snapshot-count=0x10 --auto-compaction-retention=1h --metrics=extensive --max-txn-ops=1_000", 4),
            ("--socket-reuse-port --socket-reuse-address", 5),
            (f"--listen-client-http-urls=http://127.0.0.1:{self.port()} --socket-reuse-port", 5),
            ('--enable-log-rotation --log-outputs={name}.out --log-rotation-config-json={"compress":true}', 5),
        ):
            self.compare(flags, flags.split(), since=since)
        for flag in "--election-timeout=20", "--initial-cluster-state=old", "--name=other", "--no-such-flag":
            self.compare(flag, [flag], works=False)

    def test_variables(self):
        for name, value in ("ENABLE_V2", "true"), ("UNKNOWN", "1"), ("QUOTA_BACKEND_BYTES", ""):
            self.compare(name, env={"ETCD_" + name: value})
        self.compare("a variable beside its flag", env={"ETCD_NAME": "x"}, works=False)

    def test_files(self):
        for text in "unknown: 1\n", "max-wals: 1\nmax-wals: 2\n", "log-outputs: [\n  stderr,\n]\n", "---\n", "socket-options: {reuse-port: true}\n":
            self.compare(text, file=text)
        for text in 'cors: "*\nmax-wals: 1\n', "max-wals:1\n", "\tmax-wals: 1\n":
            self.compare(text, file=text, works=False)
        for text in "---\nmax-wals: 1\n", "client-transport-security: {trusted_ca_file: x}\n":
            self.compare(text, file=text, works=False, differs="etcd drops the setting without a word")

    def test_listen_urls(self):
        for url in "HTTP://127.0.0.1:{client}", "http://localhost:{client}", " http://127.0.0.1:{client}", "http://[::ffff:127.0.0.1]:{client}", "http://127.0.0.1:{client},http://127.0.0.1:{client}":
            self.compare(url, ["--listen-client-urls=" + url])
        for url in "127.0.0.1:{client}", "http://127.0.0.1", "tcp://127.0.0.1:{client}", "http://127.0.0.1:{client}/v3":
            self.compare(url, ["--listen-client-urls=" + url], works=False)
        self.compare("a last slash", ["--listen-client-urls=http://127.0.0.1:{client}/"], differs="it can mean only one thing")

    def test_endpoints(self):
        for endpoint in "127.0.0.1:{client}", "localhost:{client}", "http://127.0.0.1:{client}/", "http://127.0.0.1:{client}/v3", ":{client}":
            self.compare(endpoint, client=["--endpoints=" + endpoint])
        self.compare("dns", client=["--endpoints=dns:///127.0.0.1:{client}"], works=False, since=5)
        for scheme in "unix://", "unix:":
            for path in "{name}:1", os.getcwd() + "/{name}:1":
                self.compare(scheme + path, ["--listen-client-urls=unix://{name}:1"], [f"--endpoints={scheme}{path}"], since=5)
