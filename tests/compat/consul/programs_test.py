"""Unmodified programs use a follower while the leader is killed. `run_programs` runs this suite."""

import contextlib
import glob
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import urllib.request

from browser import Browser
from discovery import Agent, Api, DiscoveryCase, Instance, dig
from eureka_test import STATUS_STORY, status_after
from harness import KEELCTL, SOURCE, eventually, must, read, run, tool, write

CLIENTS = SOURCE / "tests/compat/consul/clients"
OFFLINE = {"CHECKPOINT_DISABLE": "1"}


def build(client, *command):
    shutil.copytree(CLIENTS / client, client)
    subprocess.run(command, cwd=client, check=True)


def install(*packages, python="python3"):
    """Returns the environment in which Python finds the packages."""
    must(python, "-m", "pip", "install", "--quiet", "--no-compile", "--target=packages", *packages)
    return {"PYTHONPATH": os.path.abspath("packages")}


class ProgramsTest(DiscoveryCase):
    def setUp(self):
        super().setUp()
        self.leader, self.follower, _ = self.cluster()
        self.api = self.follower.consul

    def kill_leader(self):
        self.assertTrue(self.leader.peer_url.endswith(self.api.get("status/leader")))
        self.leader.process.kill()
        self.leader.process.wait()
        eventually(lambda: self.api.ask("PUT", "kv/failed-over").status == 200)

    def await_output(self, holds, log, seconds=60):
        try:
            return eventually(holds, seconds)
        except AssertionError:
            self.fail(read(log)[-6000:])

    def test_command_line(self):
        program, env = tool("consul=1.7.3", "consul"), {"CONSUL_HTTP_ADDR": self.api.address, **OFFLINE}

        def consul(words, **options):
            return must(program, *words.split(), env=env, **options).decode()

        consul("kv put -flags=7 app/a one")
        consul("services register -name=web -port=80 -tag=blue")
        self.spawn("watch.log", program, "watch", "-type=service", "-service=web", "cat", env=env)
        holder = self.spawn("lock.log", program, "lock", "job", "echo first; until [ -e end ]; do sleep 0.1; done; echo ends", env=env)
        eventually(lambda: "first" in read("lock.log") and "blue" in read("watch.log"))
        rival = self.spawn("lock.log", program, "lock", "job", "echo second", env=env)
        self.follower.await_waiters(3)
        self.kill_leader()
        consul("maint -enable -service=web -reason=painting")
        eventually(lambda: "painting" in read("watch.log"))
        write("end", "")
        self.assertEqual((holder.wait(), rival.wait(), read("lock.log").split()), (0, 0, ["first", "ends", "second"]))
        exported = consul("kv export app/")
        consul("kv delete -recurse app")
        consul("kv import -", stdin=exported.encode())
        self.assertRegex(consul("kv get -detailed app/a"), r"(?s)Flags\s+7.*Value\s+one")
        self.assertRegex(consul("catalog services -tags"), r"web\s+blue")
        self.assertEqual(consul("operator raft list-peers").count("follower"), 2)
        consul("services deregister -id=web")
        self.assertEqual(consul("catalog services"), "consul\n")

    def follow_story(self, *command):
        """The program locks and registers, waits for the key "go", and then checks and undoes both."""
        story = self.spawn("story.log", *command, str(self.api.port))
        self.await_output(lambda: "ready" in read("story.log"), "story.log")
        self.assertIn("Session", self.api.get("kv/lock")[0])
        self.assertEqual(self.follower.do("service", "resolve", "story"), "127.0.0.1:80\n")
        self.kill_leader()
        self.api.put("kv/go", "on")
        self.assertEqual(story.wait(60), 0, read("story.log"))
        self.assertEqual(("Session" in self.api.get("kv/lock")[0], self.api.get("agent/services")), (False, {}))

    def test_go(self):
        build("go", "go", "build", "-o", "story")
        self.follow_story("go/story", self.follower.url)

    def test_node(self):
        build("node", "npm", "install", "--silent", "--no-audit")
        self.follow_story("node", "node/story.js")

    def test_python(self):
        build("python", "python3", "-m", "pip", "install", "--quiet", "--target=.", "py-consul==1.9.0")
        self.follow_story("python3", "python/story.py")

    def test_consul_template(self):
        subprocess.run(["go", "install", "github.com/hashicorp/consul-template@v0.41.1"], env=os.environ | {"GOBIN": os.getcwd()}, check=True)
        agent, first, second = Agent(self, [self.leader, self.follower], 2), Instance(self, "127.0.0.2"), Instance(self, "127.0.0.3")
        first.register(agent, "web", Tags=["blue"])
        agent.put("kv/app/a", "one")
        write("in", '{{datacenters}} {{with node}}{{.Node.Node}}{{end}} {{len nodes}} {{range services}}{{.Name}} {{end}}{{key "app/a"}} '
                    '{{keyOrDefault "app/b" "none"}} {{len (ls "app")}} {{len (tree "absent")}} {{range service "blue.web"}}{{.Address}}{{end}}')
        write("out", "")
        self.spawn("template.log", "./consul-template", f"-consul-addr={agent.address}", "-template=in:out")
        self.await_output(lambda: read("out") == "[dc1] host2 2 consul web one none 1 0 127.0.0.2", "template.log")
        self.kill_leader()
        first.status = 503
        second.register(agent, "web", Tags=["blue"])
        self.api.put("kv/app/b", "two")
        self.await_output(lambda: read("out") == "[dc1] host2 2 consul web one two 2 0 127.0.0.3", "template.log")

    def follow_proxy(self, proxy, *command):
        """The proxy must move to a new instance when the first one fails under the next leader."""
        first, second = Instance(self, "127.0.0.2"), Instance(self, "127.0.0.3")
        first.register(self.api, "web")
        self.spawn("proxy.log", *command)
        self.await_output(lambda: first.host in (proxy.poll("") or ""), "proxy.log")
        self.kill_leader()
        first.status = 503
        second.register(self.api, "web")
        self.await_output(lambda: all(second.host in (proxy.poll("") or "") for _ in range(20)), "proxy.log")

    def test_traefik(self):
        proxy = Api(self.port(), "/", headers={"Host": "web"})
        self.follow_proxy(proxy, tool("traefik", "traefik"), "--global.checkNewVersion=false", f"--entrypoints.web.address={proxy.address}",
                          f"--providers.consulcatalog.endpoint.address={self.api.address}", "--providers.consulcatalog.watch")

    def test_haproxy(self):
        proxy = Api(self.port(), "/")
        write("haproxy.cfg", f"""resolvers keel
            nameserver member 127.0.0.1:{self.follower.dns}
            accepted_payload_size 8192
            hold obsolete 1s
        listen web
            mode http
            bind {proxy.address}
            server-template web 4 _web._tcp.service.consul resolvers keel init-addr none\n""")
        self.follow_proxy(proxy, "/usr/sbin/haproxy", "-db", "-f", "haproxy.cfg")

    def test_opentofu(self):
        tofu = tool("opentofu", "tofu")
        write("main.tf.json", json.dumps({
            "terraform": {"backend": {"consul": {"address": self.api.address, "path": "state"}}},
            "resource": {"terraform_data": {"slow": {"provisioner": {"local-exec": {"command": "touch began; until [ -e end ]; do sleep 0.1; done"}}}}},
            "output": {"large": {"value": "x" * 700000}},
        }))
        must(tofu, "init", env=OFFLINE)
        applying = self.spawn("tofu.log", tofu, "apply", "-auto-approve", env=OFFLINE)
        self.await_output(lambda: os.path.exists("began"), "tofu.log")
        self.kill_leader()
        self.assertIn("Error acquiring the state lock", run(tofu, "plan", env=OFFLINE).text)
        write("end", "")
        self.assertEqual(applying.wait(60), 0, read("tofu.log")[-3000:])
        self.assertEqual(len(must(tofu, "output", "-raw", "large", env=OFFLINE)), 700000)
        must(tofu, "plan", "-detailed-exitcode", env=OFFLINE)

    def patroni(self, api, host, env):
        """Starts a database, and returns a function that kills it as the loss of its host would."""
        name, rest, database = f"{api.port}-{host}", f"{host}:{self.port()}", f"{host}:{self.port()}"
        write(name + ".yml", json.dumps({
            "scope": "db", "name": host, "consul": {"host": api.address, "register_service": True}, "bootstrap": {"dcs": {}, "initdb": ["no-sync"]},
            "restapi": {"listen": rest, "connect_address": rest}, "watchdog": {"mode": "off"},
            "postgresql": {"listen": database, "connect_address": database, "data_dir": os.path.abspath(name), "pgpass": os.path.abspath(name + ".pass"),
                           "bin_dir": max(glob.glob("/usr/lib/postgresql/*/bin")), "parameters": {"unix_socket_directories": ""},
                           "pg_hba": [f"host {what} all 127.0.0.0/8 trust" for what in ("all", "replication")],
                           "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "replicator"}}},
        }))
        unprivileged = ["setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups"] if os.getuid() == 0 else []
        process = self.spawn("patroni.log", *unprivileged, sys.executable, "-m", "patroni", name + ".yml", env=env)

        def kill():
            process.kill()
            with contextlib.suppress(OSError):
                os.kill(int(read(name + "/postmaster.pid").split()[0]), signal.SIGQUIT)
            eventually(lambda: not os.path.exists(name + "/postmaster.pid"))

        self.addCleanup(kill)
        return kill

    def test_patroni_fails_over_as_with_consul(self):
        env, consul = install("patroni[consul]==4.1.6", "psycopg2-binary", python=sys.executable), self.real_consul()
        os.chmod(".", 0o777)
        ports = self.follower.dns, consul.dns

        def await_both(tag, *hosts):
            self.await_output(lambda: all(dig(port, f"{tag}.db.service.consul") == list(hosts) for port in ports), "patroni.log", 180)

        def wal_of(api, host):
            rest = json.loads(read(f"{api.port}-{host}.yml"))["restapi"]["listen"]
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{rest}/patroni", timeout=60) as answer:
                return json.load(answer)["xlog"]

        kills = [self.patroni(api, "127.0.0.2", env) for api in (self.api, consul)]
        await_both("primary", "127.0.0.2")
        kills += [self.patroni(api, host, env) for host in ("127.0.0.3", "127.0.0.4") for api in (self.api, consul)]
        await_both("replica", "127.0.0.3", "127.0.0.4")
        # Patroni promotes no replica that lags.
        eventually(lambda: all(wal_of(api, "127.0.0.4")["replayed_location"] >= wal_of(api, "127.0.0.2")["location"] for api in (self.api, consul)))
        self.kill_leader()
        stories = {port: [["127.0.0.2"]] for port in ports}
        for kill in kills[:4]:
            kill()

        def has_failed_over():
            for port, story in stories.items():
                if (seen := dig(port, "primary.db.service.consul")) != story[-1]:
                    story.append(seen)
            return all("127.0.0.4" in story[-1] for story in stories.values())

        self.await_output(has_failed_over, "patroni.log", 180)
        self.assertEqual(list(stories.values()), [[["127.0.0.2"], [], ["127.0.0.4"]]] * 2)

    def test_vault_fails_over_when_its_host_dies(self):
        hosts, key = [], None
        for number in 2, 3:
            agent, vault = Agent(self, [self.leader, self.follower], number), Api(self.port())
            write(f"vault{number}.json", json.dumps({
                "storage": {"consul": {"address": agent.address}}, "disable_mlock": True, "api_addr": f"http://{vault.address}",
                "cluster_addr": f"https://{(peers := f'127.0.0.1:{self.port()}')}",
                "listener": {"tcp": {"address": vault.address, "cluster_address": peers, "tls_disable": True}},
            }))
            hosts.append((vault, agent.process, self.spawn("vault.log", tool("vault", "vault"), "server", f"-config=vault{number}.json", env=OFFLINE)))
            self.await_output(lambda vault=vault: vault.poll("sys/seal-status"), "vault.log")
            key = key or vault.put("sys/init", {"secret_shares": 1, "secret_threshold": 1})["keys"][0]
            vault.put("sys/unseal", {"key": key})
            self.await_output(lambda: len(self.follower.dig("vault.service.consul", "SRV")) == len(hosts) and hosts[0][0].poll("sys/health"), "vault.log")
        self.kill_leader()
        for process in hosts[0][1:]:
            process.kill()
        self.await_output(lambda: hosts[1][0].poll("sys/health"), "vault.log", 120)
        active = eventually(lambda: self.follower.dig("active.vault.service.consul", "SRV"))
        self.assertEqual([int(line.split()[2]) for line in active], [hosts[1][0].port])

    def follow_registry(self, *command, env=None):
        """The program registers, and keeps printing the addresses of "web". It must see one replace another."""
        self.api.but("127.0.0.2").register("web", Port=80)
        self.spawn("story.log", *command, f"http://{self.follower.eureka.address}/eureka", env=env)
        self.await_output(lambda: "[127.0.0.2]" in read("story.log") and self.follower.dig("story.service.consul"), "story.log")
        self.kill_leader()
        self.api.but("127.0.0.3").register("web", Port=80)
        self.api.but("127.0.0.2").put("agent/service/deregister/web")
        self.await_output(lambda: "[127.0.0.3]" in read("story.log"), "story.log", 90)

    def test_py_eureka_client(self):
        self.follow_registry("python3", CLIENTS / "python/eureka_story.py", env=install("py-eureka-client==0.13.3"))

    def test_fargo(self):
        build("fargo", "go", "build", "-o", "story")
        self.follow_registry("fargo/story")

    def test_eurekas_server_gives_the_same_statuses(self):
        build("eureka", "mvn", "-q", "-B", "package")
        eureka = Api(self.port(), "/eureka/", headers={"Accept": "application/json"})
        self.spawn("eureka.log", "java", "-XX:TieredStopAtLevel=1", "-jar", "eureka/target/registry.jar", "--server.address=127.0.0.1",
                   f"--server.port={eureka.port}", "--eureka.client.register-with-eureka=false", "--eureka.client.fetch-registry=false",
                   "--eureka.instance.hostname=127.0.0.1", f"--eureka.client.service-url.defaultZone=http://{eureka.address}/eureka/",
                   "--spring.cloud.inetutils.ignored-interfaces=.*")
        self.await_output(lambda: eureka.poll("apps"), "eureka.log", 180)
        self.assertEqual(*([status_after(api, step) for step, _ in STATUS_STORY] for api in (self.follower.eureka, eureka)))

    def spring(self, starter, *settings):
        build("spring", "mvn", "-q", "-B", f"-Dstarter={starter}", "package")
        app = Api(self.port(), "/")
        process = self.spawn("spring.log", "java", "-XX:TieredStopAtLevel=1", "-jar", "spring/target/shop.jar", "--spring.application.name=shop",
                             "--server.address=127.0.0.1", f"--server.port={app.port}", "--spring.cloud.inetutils.ignored-interfaces=.*", *settings)
        self.await_output(lambda: app.poll("find/shop") == [f"http://{app.address}"], "spring.log", 180)
        return app, process

    def test_the_spring_page(self):
        page = read(SOURCE / "docs/config-instances.md").split("## In Spring Boot")[1].replace("127.0.0.1:8500", self.api.address)
        java, settings, *steps = re.findall(r"```\w+\n(.*?)```", page, re.DOTALL)
        self.assertIn(java, read(CLIENTS / "spring/src/main/java/demo/Banner.java"))
        write("application.properties", settings)
        env = {"PATH": f"{os.path.dirname(KEELCTL)}:{os.environ['PATH']}", "KEELCTL_ENDPOINTS": self.follower.url}
        app = None
        for step in steps:
            must("sh", "-ec", step, env=env)
            app = app or self.spring("consul-discovery", "--spring.cloud.consul.discovery.hostname=127.0.0.1")[0]
            self.await_output(lambda app=app, step=step: app.poll("banner") == step.split()[-1], "spring.log")
        self.assertEqual((len(steps), read("spring.log").count("Started Shop")), (3, 1))

    def test_spring_cloud_consul(self):
        self.api.put("kv/config/shop/greeting", "hello")
        app, process = self.spring("consul-discovery", f"--spring.config.import=consul:{self.api.address}",
                                   *(f"--spring.cloud.consul.discovery.{each}" for each in ("hostname=127.0.0.1", "health-check-interval=1s", "query-passing=true")))
        self.assertEqual(app.get("greeting"), "hello")
        self.kill_leader()
        self.api.put("kv/config/shop/greeting", "again")
        self.await_output(lambda: app.poll("greeting") == "again" and app.poll("find/shop"), "spring.log", 120)
        process.terminate()
        eventually(lambda: self.api.get("catalog/service/shop") == [])

    def test_a_spring_service_from_eureka_reaches_prometheus_dig_and_the_console_until_it_fails(self):
        urls = ",".join(f"http://{member.eureka.address}/eureka/" for member in (self.leader, self.follower))
        app, process = self.spring("netflix-eureka-client", "--spring.cloud.consul.enabled=false", f"--eureka.client.service-url.defaultZone={urls}",
                                   "--eureka.client.registry-fetch-interval-seconds=1",
                                   *(f"--eureka.instance.{each}" for each in ("ip-address=127.0.0.1", "prefer-ip-address=true",
                                     "lease-renewal-interval-in-seconds=1", "lease-expiration-duration-in-seconds=10")))
        prometheus = Api(self.port(), "/api/v1/")
        jobs = [{"job_name": kind, "scrape_interval": "1s", f"{kind}_sd_configs": [{"server": server, "refresh_interval": "1s"}]}
                for kind, server in (("consul", self.api.address), ("eureka", f"http://{self.follower.eureka.address}/eureka"))]
        write("prometheus.yml", json.dumps({"scrape_configs": jobs}))
        self.spawn("prometheus.log", tool("prometheus", "prometheus"), f"--web.listen-address={prometheus.address}")

        def targets():
            found = (prometheus.poll("targets") or {}).get("data", {}).get("activeTargets", [])
            return {each["scrapePool"]: each["health"] for each in found if app.address in each["scrapeUrl"]}

        self.await_output(lambda: targets() == {"consul": "up", "eureka": "up"}, "prometheus.log")
        self.kill_leader()
        other = Instance(self, "127.0.0.2")
        other.register(self.api, "web")
        self.await_output(lambda: app.poll("find/web") == [other.url], "spring.log")
        self.assertEqual(self.follower.dig("shop.service.consul", "SRV"), [f"1 1 {app.port} 7f000001.addr.dc1.consul."])
        page = self.enterContext(contextlib.closing(Browser()))
        page.open(self.follower.url, "services")
        page.click("shop")
        page.row(app.address, "passing")
        page.screenshot("eureka")
        self.assertEqual(targets(), {"consul": "up", "eureka": "up"})
        process.kill()
        eventually(lambda: targets() == {} and self.follower.dig("shop.service.consul") == [])
        page.see_no(app.address)
