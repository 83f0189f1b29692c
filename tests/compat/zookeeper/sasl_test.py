"""Java's client and kazoo log in with both mechanisms, at Keel and at ZooKeeper. The KDC is on loopback."""

import base64
import os
import time
import unittest.mock

import kerberos
import wire
from ensemble import (
    CLIENTS,
    DIGEST_MODULE,
    SASL_PROVIDER,
    RealZooKeeper,
    ZooKeeperCase,
    java,
)
from harness import eventually, must, run, write
from kazoo.client import KazooClient
from kazoo.exceptions import BadArgumentsError
from kazoo.security import CREATOR_ALL_ACL

SERVICE = "zookeeper/127.0.0.1@KEEL.TEST"
PROPERTIES = "java.security.auth.login.config=jaas", "java.security.krb5.conf=krb5.conf", "zookeeper.fips-mode=false", f"zookeeper.server.principal={SERVICE}"


def by_keytab(section, principal, keytab):
    return f'{section} {{ com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true principal="{principal}" keyTab="{keytab}"; }};\n'


class SaslTest(ZooKeeperCase):
    def java_ids(self, *logins):
        return must(*java(), *(f"-D{each}" for each in PROPERTIES), CLIENTS / "Login.java",
                    *(f"{section}@127.0.0.1:{server.zookeeper}" for section, server in logins)).decode().split()

    def kazoo(self, server, **sasl):
        client = KazooClient(f"127.0.0.1:{server.zookeeper}", timeout=60, sasl_options=sasl or None)
        self.addCleanup(client.close)
        self.addCleanup(client.stop)
        client.start(60)
        return client

    def kazoo_id(self, server, **sasl):
        client = self.kazoo(server, **sasl)
        return client.get_acls(client.create("/own", acl=CREATOR_ALL_ACL, sequence=True))[0][0].id.id

    def start_kdc(self):
        here, address = os.getcwd(), f"127.0.0.1:{self.port()}"
        write("krb5.conf", f"""[libdefaults]\ndefault_realm = KEEL.TEST\ndns_lookup_kdc = false\ndns_lookup_realm = false\ndns_canonicalize_hostname = false\nrdns = false
udp_preference_limit = 1\n[realms]\nKEEL.TEST = {{\nkdc = {address}\nkdc_listen = {address}\nkdc_tcp_listen = {address}
database_name = {here}/principals\nkey_stash_file = {here}/stash\n}}\n[logging]\ndefault = STDERR\n""")
        self.enterContext(unittest.mock.patch.dict(os.environ, KRB5_CONFIG=f"{here}/krb5.conf", KRB5_KDC_PROFILE=f"{here}/krb5.conf", KRB5CCNAME=f"{here}/tickets",
                                                   KRB5RCACHEDIR=here, PATH=os.environ["PATH"] + ":/usr/sbin"))
        must("kdb5_util", "create", "-s", "-P", "master")
        for principal, keytab in (SERVICE, "server.keytab"), ("app/h1", "app.keytab"):
            must("kadmin.local", "addprinc", "-randkey", principal)
            must("kadmin.local", "ktadd", "-k", keytab, principal)
        self.spawn("kdc.log", "krb5kdc", "-n")
        eventually(lambda: run("kinit", "-kt", "app.keytab", "app/h1").returncode == 0)

    def test_passwords(self):
        write("jaas", f"""Server {{ {DIGEST_MODULE} user_app="pw"; }};
              Right {{ {DIGEST_MODULE} username="app" password="pw"; }}; Wrong {{ {DIGEST_MODULE} username="app" password="no"; }};""")
        servers = self.member("--zookeeper-jaas-file=jaas"), RealZooKeeper(self, SASL_PROVIDER, *PROPERTIES)
        logins = [(section, server) for section in ("Right", "Wrong") for server in servers]
        self.assertEqual(self.java_ids(*logins, ("Right", self.member())), ["app"] * 2 + ["AuthFailed"] * 3)
        for server in servers:
            self.assertEqual(self.kazoo_id(server, mechanism="DIGEST-MD5", username="app", password="pw"), "app")
            self.assertEqual(self.client(server).sasl("app", "no")[1:], (0, wire.AUTH_FAILED, None))

    def test_kerberos(self):
        self.start_kdc()
        write("jaas", by_keytab("Server", SERVICE, "server.keytab") + by_keytab("Client", "app/h1", "app.keytab"))
        servers = {self.member("--zookeeper-keytab=server.keytab"): "app/h1@KEEL.TEST",
                   self.member("--zookeeper-jaas-file=jaas", "--zookeeper-remove-principal-host"): "app@KEEL.TEST",
                   RealZooKeeper(self, SASL_PROVIDER, *PROPERTIES, "zookeeper.kerberos.removeHostFromPrincipal=true"): "app@KEEL.TEST"}
        stranger = self.member("--zookeeper-keytab=app.keytab")
        self.assertEqual(self.java_ids(*(("Client", server) for server in (*servers, stranger))), [*servers.values(), "AuthFailed"])
        self.assertEqual({server: self.kazoo_id(server, mechanism="GSSAPI") for server in servers}, servers)
        self.assertIn("not found in keytab", stranger.log())

    def test_bad_tickets(self):
        def token():
            _, context = kerberos.authGSSClientInit("zookeeper@127.0.0.1")
            kerberos.authGSSClientStep(context, "")
            return base64.b64decode(kerberos.authGSSClientResponse(context))

        def error_of(sent):
            return self.client(member).ask(wire.SASL, sent).error

        self.start_kdc()
        must("kinit", "-l", "8s", "-kt", "app.keytab", "app/h1")
        short_lived, expired_by = token(), time.time() + 10
        must("kinit", "-kt", "app.keytab", "app/h1")
        write("strict.conf", "[libdefaults]\nclockskew = 1\n")
        with unittest.mock.patch.dict(os.environ, KRB5_CONFIG="strict.conf:krb5.conf"):
            strict = self.member("--zookeeper-keytab=server.keytab")
        member = self.member("--zookeeper-keytab=server.keytab")
        first = token()
        self.assertEqual([error_of(sent) for sent in (first, first, token()[:200])], [0, wire.AUTH_FAILED, wire.AUTH_FAILED])
        eventually(lambda: "replay" in member.log())
        os.rename("server.keytab", "away")
        eventually(lambda: error_of(token()) == wire.AUTH_FAILED and "nonexistent or empty" in member.log())
        os.rename("away", "server.keytab")
        eventually(lambda: time.time() > expired_by)
        self.assertEqual(self.client(strict).ask(wire.SASL, short_lived).error, wire.AUTH_FAILED)
        eventually(lambda: "Ticket expired" in strict.log())

    def test_kazoo_outlives_a_limit(self):
        member = self.member()
        client = self.kazoo(member)
        member.do("namespace", "set", "/keel/zookeeper/", "--max-keys=1", "--requests-per-second=2")
        self.assertRaises(BadArgumentsError, client.create_async("/a").get, timeout=30)
        self.assertEqual([client.get_children("/") for _ in range(3)], [["zookeeper"]] * 3)
