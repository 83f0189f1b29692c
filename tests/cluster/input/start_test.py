"""keeld with the settings, disks and packages that people have."""

import glob
import json
import os
import re
import shutil
import socket

from harness import (
    AUTHORITY,
    KEELCTL,
    LOOPBACK,
    SOURCE,
    Case,
    Server,
    b64,
    certify,
    eventually,
    introduce,
    must,
    read,
    run,
    serving,
    write,
)


class Start(Case):
    def test_an_idle_member_on_two_processors_has_at_most_twenty_threads(self):
        servers = introduce([Server(self) for _ in range(3)])
        processors = ",".join(map(str, sorted(os.sched_getaffinity(0))[:2]))
        for server in servers:
            server.launch("taskset", "-c", processors)
        for server in servers:
            eventually(lambda server=server: "ready to serve" in server.log())
            server.do("lock", "l", "true")
            eventually(lambda server=server: len(os.listdir(f"/proc/{server.process.pid}/task")) <= 20)

    def test_the_log_moves_to_a_wal_dir(self):
        server = self.started()
        server.do("put", "a", "first")
        server.stop()
        server.set("--wal-dir=wal")
        self.assertFalse(server.start())
        self.assertIn("move all files", server.log())
        must("sh", "-c", f"mkdir wal && mv {server.name}/log/* wal")
        self.assertTrue(server.start(), server.log())
        server.do("put", "b", "second")
        server.process.kill()
        server.process.wait()
        self.assertIn("second", "".join(map(read, glob.glob("wal/*.log"))))
        self.assertFalse(Server(self, "--wal-dir=wal").start())
        self.assertTrue(server.start(), server.log())
        self.assertEqual(server.do("get", "a", "c").split(), ["a", "first", "b", "second"])
        server.stop()
        shutil.rmtree("wal")
        server.launch()
        server.set(eventually(lambda: re.search(r"mount the log.*(--accept-data-loss=\S+)", server.log()))[1])
        server.stop()
        self.assertTrue(server.start(), server.log())

    def test_log_rotation(self):
        write("k.log", "x" * (2**20 - 100))
        write("k.1.log", "ancient")
        os.utime("k.1.log", (0, 0))
        self.started("--log-outputs=k.log", "--enable-log-rotation", '--log-rotation-config-json={"maxsize":1,"maxage":9}')
        self.assertEqual(sorted(glob.glob("k.*")), ["k.1.log", "k.log"])
        self.assertIn("starting a member", read("k.log"))

    def test_a_url_for_http_and_none_for_the_gateway(self):
        port = self.port()
        server = self.started(f"--listen-client-http-urls=http://127.0.0.1:{port}", "--enable-grpc-gateway=false")
        self.assertEqual(server.get("/health", port=port)[0], 200)
        self.assertEqual(server.send("kv/put", body={"key": b64("a")}).getresponse().status, 404)

    def test_check_refuses_what_cannot_start(self):
        running = self.started()
        must(*running.argv(), "--check")
        write("file", "")
        for flag in (
            "--audit-log=missing/audit", "--audit-log=.", "--log-outputs=file/log", "--data-dir=file", "--wal-dir=file",
            "--listen-metrics-urls=http://localhost:{client}", "--listen-client-urls=" + running.url,
            "--listen-client-urls=unix://missing/socket", "--wal-dir={name}/state/incoming",
        ):
            server = Server(self, flag)
            self.assertEqual(run(*server.argv(), "--check").returncode, 1, flag)
            self.assertFalse(server.start(), flag)

    def test_check_names_settings_that_do_not_work_as_written(self):
        server = Server(self)
        lines = [f"{name}: {server.fill(value)}" for name, value in server.settings.items()]
        write("keel.yaml", "\n".join([*lines, "archive-retention: 0", "archive-retention: 1h", "scrub-interval: 24", "quota-backend-bytes: 8"]))
        text = run(server.argv()[0], "--config-file=keel.yaml", "--archive-retention=0", "--check").text
        for warning in "archive-retention is set more than once", "scrub-interval is only 24ns", "bytes is only 8", "--archive-retention is ignored":
            self.assertIn(warning, text)

    def test_check_refuses_a_mistyped_variable_that_puts_data_at_risk(self):
        check = (*Server(self).argv(), "--check")
        for name in "ETCD_ARCHIVE_RETENSION", "KEEL_ARCHIVE_RETENTION":
            self.assertIn(f"would ignore {name}; write ETCD_ARCHIVE_RETENTION", run(*check, env={name: "0"}).text)
        must(*check, env={"KEEL_DATA_DIR": "passed on as a flag", "KEEL_METRICS": "1", "ETCD_VERSION": "3"})

    def test_a_tiny_limit_on_requests_holds_only_clients_back(self):
        self.assertIn("request is too large", Server(self).up("--max-request-bytes=10").ctl("put", "key", "value").text)

    def test_check_knows_what_peers_demand(self):
        certify("ca", AUTHORITY, by="ca")
        server = Server(self, *serving("x", "peer-"), peer_scheme="https")
        server.settings["initial-cluster"] += f",other=https://127.0.0.1:{self.port()}"
        for usage, verdict in ("serverAuth", "lacks clientAuth"), ("clientAuth", "lacks serverAuth"), ("serverAuth,clientAuth", "nothing speaks"):
            certify("x", LOOPBACK, "extendedKeyUsage=" + usage)
            self.assertIn(verdict, run(*server.argv(), "--check").text)

    def test_probes_are_answered_before_the_data_is_open(self):
        # A new member contacts its peers before it opens its data. A peer that never answers holds it in that phase.
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        server = Server(self, "--election-timeout=50000")
        server.settings["initial-cluster"] += f",other=http://127.0.0.1:{silent.getsockname()[1]}"
        server.launch()
        with silent, silent.accept()[0]:
            self.assertEqual([server.probe("/livez"), server.get("/livez")[0], server.probe("/readyz")], [200, 200, 503])
            waiting = server.connect()
            waiting.request("GET", "/version")
            self.assertFalse(os.path.exists(server.name))
        self.assertEqual(waiting.getresponse().status, 200)

    def test_a_login_that_meets_the_stop_gets_no_text_that_ends_a_watch(self):
        server = Server(self, "--election-timeout=50000")
        server.settings["initial-cluster"] += f",other=http://127.0.0.1:{self.port()}"
        server.launch()
        eventually(lambda: server.probe("/metrics") == 200)
        login = server.send("auth/authenticate", body={"name": "a", "password": "b"})
        eventually(lambda: re.search(r'started_total.*"Authenticate".* 1\n', server.get("/metrics")[1]))
        server.stop()
        answer = json.load(login.getresponse())
        self.assertEqual((answer["code"], answer["error"]), (14, "etcdserver: server stopped; try to log in again"))

    def test_the_container_keeps_its_urls_and_its_health(self):
        server = Server(self)
        recipe = read(SOURCE / "Containerfile").replace("0.0.0.0", "127.0.0.1").replace("2379", str(server.client))
        del server.settings["listen-client-urls"], server.settings["advertise-client-urls"]
        env = dict(re.findall(r"^ENV (KEEL\w+)=(.*)", recipe, re.MULTILINE))
        self.assertEqual(len(env), 2)
        self.assertTrue(server.start(env=env))
        server.enable_auth()
        check = [KEELCTL, "--endpoints", server.url, *json.loads(re.search(r"HEALTHCHECK CMD (.*)", recipe).group(1))[1:]]
        must(*check)
        other = Server(self)
        self.assertTrue(other.start(env=env), "flags overrule the defaults")
        server.stop()
        self.assertEqual(run(*check).returncode, 1)
