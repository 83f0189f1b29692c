"""The DNS port, as dig and raw sockets see it."""

import json
import re
import socket
import struct

from harness import (
    AUTHORITY,
    KEELCTL,
    KEELD,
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
    start_cluster,
)

QUERY = b"id\1\0\0\1\0\0\0\0\0\0\3web\7service\6consul\0\0\1\0\1"


def framed(message):
    return struct.pack("!H", len(message)) + message


def register(server, service, *addresses, **fields):
    puts = [{"request_put": {"key": b64(f"/keel/services/{service}/{each}"), "value": b64(json.dumps(fields))}} for each in addresses]
    for first in range(0, len(puts), 100):
        assert server.call("kv/txn", success=puts[first : first + 100])["succeeded"]


def dig(server, *words, at="127.0.0.1"):
    return must("dig", "-r", f"@{at}", "-p", str(server.dns), "+time=30", *words).decode()


def records(server, *words, **options):
    return sorted(dig(server, "+short", *words, **options).splitlines())


def status(server, *words):
    return re.search(r"status: (\w+)", dig(server, *words))[1]


class DnsCase(Case):
    def member(self, *flags, host="127.0.0.1"):
        server = Server(self, *flags)
        server.dns = self.port()
        server.set(f"--listen-dns-addresses={host}:{server.dns}")
        return server

    def serving(self, *flags, **options):
        server = self.member(*flags, **options)
        self.assertTrue(server.start(), server.log())
        return server

    def connect(self, server, kind=socket.SOCK_STREAM, source="127.0.0.1"):
        client = self.enterContext(socket.socket(type=kind))
        client.settimeout(60)
        client.bind((source, 0))
        client.connect(("127.0.0.1", server.dns))
        return client


class AnswerTest(DnsCase):
    def test_a_program_is_found_while_its_check_passes(self):
        server = self.serving()
        self.spawn("service.log", KEELCTL, f"--endpoints={server.url}", "service", "run", "web", "--port=8080", "--tag=zone=a",
                   "--check-command=test ! -e broken", "--interval=100ms")
        eventually(lambda: records(server, "zone-a.web.keel.internal", "SRV") == ["1 100 8080 7f000001.addr.keel.internal."])
        must("touch", "broken")
        eventually(lambda: status(server, "web.service.consul") == "NXDOMAIN")

    def test_over_tls_with_a_client_certificate(self):
        certify("ca", AUTHORITY, by="ca")
        certify("both", LOOPBACK)
        server = self.serving(*serving("both"), host="tls://127.0.0.1")
        register(server, "web", "10.0.0.1:80")
        question = ("web.service.consul", "+tls-ca=ca.crt", "+tries=1")
        self.assertEqual(records(server, *question, "+tls-certfile=both.crt", "+tls-keyfile=both.key"), ["10.0.0.1"])
        self.assertRaises(AssertionError, records, server, *question)
        self.assertRaises(AssertionError, records, server, "web.service.consul", "+tcp", "+tries=1")
        server.stop()
        self.assertIn("stopped", server.log().splitlines()[-1])

    def test_every_form_of_name(self):
        server = self.serving("--datacenter=west", "--dns-domain=Sd.Example.")
        register(server, "web", "10.0.0.1:80", "10.0.0.1:81", metadata={"zone": "A", "canary": ""}, weight=0.5)
        register(server, "web", "10.0.0.2:80", "[fd00::2]:80", "no port", "a b:1", retained=True)
        register(server, "web", "10.0.0.3:80", health="leaving")
        register(server, "web2", "10.0.0.4:80")
        register(server, "db", "DB.example:5432")
        server.do("put", "/keel/services/web/10.0.0.5:80", "no JSON")
        tagged = [f"1 50 {port} 0a000001.addr.west.consul." for port in (80, 81)]
        for question, expected in {
            "web.service.consul": ["10.0.0.1", "10.0.0.2"],
            "wEb.Service.WEST.consul +tcp": ["10.0.0.1", "10.0.0.2"],
            "web.sd.example AAAA": ["fd00::2"],
            "web.sd.example ANY": ["10.0.0.1", "10.0.0.2", "fd00::2"],
            "canary.web.service.consul SRV": tagged,
            "_web._zone-a.service.consul SRV": tagged,
            "_db._tcp.consul SRV": ["1 100 5432 db.example."],
            "db.sd.example": ["db.example."],
            "0a000001.addr.west.consul": ["10.0.0.1"],
            f"fd{'0' * 29}2.addr.sd.example AAAA": ["fd00::2"],
            "consul SOA": ["ns.consul. hostmaster.consul. 1 3600 600 86400 0"],
        }.items():
            self.assertEqual(records(server, *question.split()), expected, question)
        answer = dig(server, "canary.wEb.service.consul", "SRV")
        self.assertIn("flags: qr aa rd; QUERY: 1, ANSWER: 2, AUTHORITY: 0, ADDITIONAL: 2", answer)
        self.assertRegex(answer, r"(?s)\n;canary.wEb.*\n0a000001.addr.west.consul.\s+0\s+IN\s+A\s+10.0.0.1")
        for expected, questions in {
            "NOERROR": ["web2.service.consul AAAA", "web.sd.example MX", "service.west.consul", "_tcp.sd.example", "addr.sd.example"],
            "NXDOMAIN": ["we.service.consul", "zone-b.web.sd.example", "web.consul", "0a.addr.consul"],
        }.items():
            for question in questions:
                self.assertRegex(dig(server, *question.split()), rf"(?s)status: {expected}.*ANSWER: 0, AUTHORITY: 1.*\s0\s+IN\s+SOA")
        for question in "other.example", "web.keel.internal", "web.service.consul TXT CH", ". NS":
            self.assertEqual(status(server, *question.split()), "REFUSED", question)
        self.assertEqual(status(server, "web.service.east.consul"), "SERVFAIL")
        self.assertIn("Transfer failed", dig(server, "consul", "AXFR"))
        self.assertEqual(status(server, "consul", "+edns=1", "+noednsnegotiation"), "BADVERS")

    def test_a_long_answer_fills_its_limit_and_is_shuffled(self):
        server = self.serving()
        register(server, "web", *(f"10.0.{i // 250}.{i % 250}:80" for i in range(600)))
        for option, limit in ("+noedns", 512), ("+bufsize=100", 512), ("+bufsize=1232", 1232):
            answer = dig(server, "web.service.consul", "+ignore", option)
            self.assertIn("qr aa tc", answer)
            self.assertIn(int(re.search(r"rcvd: (\d+)", answer)[1]), range(limit - 15, limit + 1))
        self.assertNotEqual(*(records(server, "web.service.consul", "+ignore") for _ in range(2)))
        whole = dig(server, "web.service.consul", "SRV")  # dig asks again over TCP.
        self.assertIn("qr aa rd; QUERY: 1, ANSWER: 600,", whole)
        self.assertEqual(len(set(re.findall(r"^0a00\w+\.addr\.dc1\.consul\.\s", whole, re.MULTILINE))), 600)
        register(server, "web", *(f"10.1.0.1:{port}" for port in range(1, 1500)))
        self.assertIn("qr aa tc", dig(server, "web.service.consul", "SRV", "+tcp"))

    def test_a_reply_comes_from_the_address_that_was_asked(self):
        server = self.serving(host="0.0.0.0")
        self.assertEqual(records(server, "0a000001.addr.consul", at="127.0.0.7"), ["10.0.0.1"])

    def test_a_member_answers_without_a_quorum_but_not_from_an_unchecked_past(self):
        a, b, c = start_cluster([self.member() for _ in range(3)])
        register(a, "web", "10.0.0.1:80")
        b.stop()
        c.stop()
        eventually(lambda: a.metric("etcd_server_has_leader") == 0)
        self.assertEqual(records(a, "web.service.consul"), ["10.0.0.1"])
        a.stop()
        a.launch()
        eventually(lambda: a.log().count("serving DNS") == 2)
        self.assertEqual(status(a, "web.service.consul"), "SERVFAIL")
        b.launch()
        eventually(lambda: records(a, "web.service.consul") == ["10.0.0.1"])


class GuardTest(DnsCase):
    def test_queries_have_the_rights_of_the_dns_user(self):
        server = self.serving("--audit-log=audit")
        register(server, "web", "10.0.0.1:80")
        register(server, "vault", "10.0.0.2:80")
        self.assertEqual(status(server, "web.service.consul"), "NOERROR")
        server.enable_auth()
        self.assertEqual(status(server, "web.service.consul"), "REFUSED")
        eventually(lambda: "--dns-user must" in server.log())
        server.stop()
        server.set("--dns-user=ann")
        self.assertTrue(server.start())
        server.do("--user=root:pw", "role", "grant-permission", "ann", "read", "/keel/services/web/", "--prefix")
        statuses = [status(server, f"{name}.service.consul") for name in ("web", "vault", "absent")]
        self.assertEqual(statuses, ["NOERROR", "REFUSED", "REFUSED"])
        eventually(lambda: re.search(r'"ann".*/keel/services/vault/', read("audit")))
        server.do("--user=root:pw", "user", "delete", "ann")
        self.assertEqual(status(server, "web.service.consul"), "REFUSED")
        self.assertEqual([server.metric(f"keel_dns_{name}_total") for name in ("queries", "refusals")], [4, 3])

    def test_a_service_beyond_its_limits_affects_no_other(self):
        server = self.serving()
        register(server, "db", "10.0.0.1:80")
        for port in range(17):
            register(server, "huge", f"10.0.0.2:{port}", output="x" * (1 << 20))
        self.assertEqual(status(server, "huge.service.consul"), "SERVFAIL")
        server.do("namespace", "set", "/keel/services/web/", "--requests-per-second=1")
        client = self.connect(server, socket.SOCK_DGRAM)
        eventually(lambda: client.send(QUERY) and client.recv(512)[3] == 5)
        self.assertEqual(records(server, "db.service.consul"), ["10.0.0.1"])

    def test_bad_packets_get_an_error_or_nothing(self):
        server = self.serving()
        client = self.connect(server, socket.SOCK_DGRAM)
        for ignored in b"", QUERY[:11], b"no\x81" + QUERY[3:]:
            client.send(ignored)
        name_that_points_at_itself = QUERY[:12] + b"\xc0\x0c\0\1\0\1"
        for packet, rcode in (QUERY[:-1], 1), (name_that_points_at_itself, 1), (b"id\1\0" + b"\xff" * 9000, 1), (b"id\x78" + QUERY[3:], 4):
            client.send(packet)
            self.assertEqual(client.recv(512), b"id" + bytes([packet[2] | 0x80, rcode]) + bytes(8))

    def test_connections_are_bounded_in_number_and_time(self):
        server = self.serving()
        greedy = [self.connect(server, source="127.0.0.2") for _ in range(520)]
        greedy[0].send(framed(QUERY)[:9])
        self.assertEqual(greedy[-1].recv(1), b"")
        client = self.connect(server)
        client.sendall(framed(QUERY) * 3 + b"\xff\xff")
        with client.makefile("rb") as replies:
            self.assertEqual(replies.read().count(b"id\x85\3"), 3)
        greedy[1].send(framed(QUERY))  # So the last one was closed for its number, and not for its age.
        self.assertIn(b"id\x85\3", greedy[1].recv(512))
        self.assertEqual(greedy[0].recv(1), b"")
        self.connect(server)
        server.stop()
        self.assertIn('"stopped"', server.log())

    def test_bad_flags_and_a_taken_port_are_named(self):
        for flag, text in {
            "--listen-dns-addresses=8600": "such as 127.0.0.1:8600",
            "--listen-dns-addresses=udp://127.0.0.1:8600": "such as 127.0.0.1:8600",
            "--listen-dns-addresses=tls://127.0.0.1:853": "--cert-file",
            "--dns-domain=a..b": "such as keel.internal",
            "--dns-domain=consul": "always served",
            "--datacenter=eu.west": "one lower-case DNS label",
        }.items():
            self.assertIn(text, run(KEELD, "--check", flag).text)
        server = self.member()
        self.enterContext(socket.socket(type=socket.SOCK_DGRAM)).bind(("127.0.0.1", server.dns))
        self.assertFalse(server.start())
        self.assertIn(f"listen udp 127.0.0.1:{server.dns}", server.log())
