"""Takes the Helm chart through a cluster's life under a writer, and checks every acknowledged write after each step."""

import contextlib
import http.client
import itertools
import json
import os
import re
import socket
import ssl
import subprocess
import threading
import time

import yaml
from harness import KEELCTL, SOURCE, b64, must, read, run, tool, write
from hosts import Network
from kubelet import CORE, ControlPlane, Kubelet
from members import SECRET, JoinCase

CHART = str(SOURCE / "packaging/helm")
APIS = {"v1": CORE, "apps/v1": "/apis/apps/v1/namespaces/default/", "policy/v1": "/apis/policy/v1/namespaces/default/"}
PROTOCOLS = "zookeeper.enabled=true,zookeeper.user=root,consul.enabled=true,eureka.enabled=true,eureka.tls=false,dns.enabled=true,dns.user=root"
FAILURES = (OSError, KeyError, ValueError, http.client.HTTPException)


class Writer:
    """Puts new keys at the ready pods in turn. `acknowledged` maps the keys to their revisions."""

    def __init__(self, kubelet):
        self.kubelet, self.acknowledged, self.failed_at, self.tokens = kubelet, {}, [], {}
        with kubelet.lock:
            certs = kubelet.project("secrets/keel-root-tls", 0o400)
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.tls.load_verify_locations(certs + "/ca.crt")
        self.tls.load_cert_chain(certs + "/tls.crt", certs + "/tls.key")
        self.paused, self.stopping = threading.Lock(), threading.Event()
        self.thread = threading.Thread(target=self.work)
        self.thread.start()

    def stop(self):
        self.stopping.set()
        self.thread.join()

    def post(self, pod, method, token, **body):
        connection = http.client.HTTPSConnection(f"{pod.name}.keel-peers.default.svc.cluster.local", 2379, context=self.tls, timeout=10)
        with contextlib.closing(connection):
            connection.request("POST", "/v3/" + method, json.dumps(body), {"Authorization": token})
            return json.load(connection.getresponse())

    def login(self, pod):
        return self.post(pod, "auth/authenticate", "", name="root", password=read("secrets/keel-root/password"))["token"]

    def work(self):
        for number in itertools.takewhile(lambda _: not self.stopping.wait(0.1), itertools.count()):
            with self.paused:
                ready = [pod for pod in self.kubelet.pods().values() if pod.is_ready]
                if not ready:
                    continue
                pod, key = ready[number % len(ready)], b64(f"w/{number}")
                try:
                    token = self.tokens.pop(pod, None) or self.login(pod)
                    self.acknowledged[key] = self.post(pod, "kv/put", token, key=key, value=key)["header"]["revision"]
                    self.tokens[pod] = token
                except FAILURES:
                    self.failed_at.append(pod.name)

    def stored(self, pod):
        with contextlib.suppress(*FAILURES):
            pairs = self.post(pod, "kv/range", self.login(pod), key=b64("w/"), range_end=b64("w0"))["kvs"]
            return {pair["key"]: pair["mod_revision"] for pair in pairs if pair["value"] == pair["key"]}
        return None


class ChartTest(JoinCase):
    @classmethod
    def setUpClass(cls):
        cls.helm_program, cls.servers = tool("kubernetes-helm", "helm"), tool("kubernetes-server", "").rstrip("/")
        cls.network = Network()

    def helm(self, *words, fails=False):
        env = {"HOME": os.getcwd(), "KUBECONFIG": "kubeconfig"}
        done = subprocess.run([self.helm_program, *words], env=env, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode != 0, fails, done.stdout + done.stderr)
        return done.stderr if fails else done.stdout

    def upgrade(self, setting, *words, **options):
        return self.helm("upgrade", "keel", CHART, "--reuse-values", f"--set={setting}", *words, **options)

    def pod(self, number):
        return self.wait(lambda: self.kubelet.pods().get(f"keel-{number}"))

    def delete(self, *numbers, volumes=False):
        with self.kubelet.lock:
            for pod in filter(None, [self.kubelet.pods().get(f"keel-{number}") for number in numbers]):
                pod.is_stopping = True
                if volumes:
                    pod.process.kill()
                    self.api.call("DELETE", f"{CORE}persistentvolumeclaims/data-{pod.name}")
                else:
                    pod.process.terminate()
                self.api.call("DELETE", f"{CORE}pods/{pod.name}")

    def await_ready(self, size):
        self.wait(lambda: self.kubelet.faults or [pod.is_ready for pod in self.kubelet.pods().values()] == [True] * size)
        self.assertEqual(self.kubelet.faults, [])

    def check_writes(self):
        acknowledged = dict(self.writer.acknowledged)
        revisions = [int(revision) for revision in acknowledged.values()]
        self.assertEqual(revisions, sorted(set(revisions)))
        for pod in self.kubelet.pods().values():
            self.assertEqual(acknowledged.items() - self.wait(lambda pod=pod: self.writer.stored(pod)).items(), set())

    @contextlib.contextmanager
    def step(self, name, size=3):
        """Runs a step, after which the cluster must have `size` voters, take writes, and hold all earlier ones."""
        began = time.monotonic()
        yield
        self.await_ready(size)
        took, written = time.monotonic() - began, len(self.writer.acknowledged)
        self.wait(lambda: f"has {size} of {size} wanted voters" in (text := self.pod(0).ctl("doctor").text) and f"all {size} answer" in text)
        self.wait(lambda: len(self.writer.acknowledged) > written)
        self.check_writes()
        print(f"{name}: ready after {took:.1f} s; {written} writes acknowledged and {len(self.writer.failed_at)} failed so far", flush=True)

    def test_a_cluster_through_its_life(self):
        self.api = ControlPlane(self, self.servers)
        self.api.call("PATCH", CORE[:-1], {"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})
        self.kubelet = Kubelet(self, self.network, self.api)
        try:
            self.try_secrets_without_lookup()
            self.try_manifest()
            self.install()
            try:
                self.operate()
                self.recover()
            finally:
                self.writer.stop()
        finally:
            self.kubelet.stop()

    def rendered(self, kind, *words):
        return [each for each in yaml.safe_load_all(self.helm("template", "plain", CHART, *words)) if each and each["kind"] == kind]

    def try_secrets_without_lookup(self):
        first, second = self.rendered("Secret"), self.rendered("Secret")
        self.assertEqual(len(first), 4)
        for old, new in zip(first, second, strict=True):
            self.assertTrue(self.api.call("POST", CORE + "secrets", old))
            self.assertRaisesRegex(AssertionError, "immutable", self.api.call, "PATCH", CORE + "secrets/" + new["metadata"]["name"], new)

    def try_protocols(self):
        """Asks a pod at the ports to which the Services lead."""
        served = [port for name in ("keel", "keel-dns") for port in self.api.call("GET", CORE + "services/" + name)["spec"]["ports"]]
        ports, host = {port["name"]: port["targetPort"] for port in served}, "keel-0.keel-peers.default.svc.cluster.local"
        for name, question, answer in (
            ("zookeeper", b"ruok", b"imok"),
            ("consul", b"GET /v1/status/leader HTTP/1.1\r\nHost: keel\r\n\r\n", b"HTTP/1.1 200"),
            ("eureka", b"GET /eureka/apps HTTP/1.1\r\nHost: keel\r\n\r\n", b"HTTP/1.1 40[13]"),
        ):
            plain = socket.create_connection((host, ports[name]), timeout=60)
            with plain if name == "eureka" else self.writer.tls.wrap_socket(plain, server_hostname=host) as connection:
                connection.sendall(question)
                self.assertRegex(connection.recv(100), answer)
        for name, transport in ("dns", "+tcp"), ("dns-udp", "+notcp"):
            self.assertIn(b"NXDOMAIN", must("dig", f"@{self.pod(0).host.address}", "-p", str(ports[name]), transport, "web.service.consul"))
        rules = self.api.call("GET", "/apis/networking.k8s.io/v1/namespaces/default/networkpolicies/keel")["spec"]["ingress"]
        admitted = {(port["port"], port["protocol"]) for rule in rules[1:] for port in rule["ports"]}
        self.assertEqual(admitted, {(2381, "TCP"), *((port["targetPort"], port["protocol"]) for port in served)})

    def try_shrinking_without_lookup(self):
        path, one = APIS["apps/v1"] + "statefulsets/keel", {"spec": {"replicas": 1}}
        for way in path, path + "/scale":
            self.assertRaisesRegex(AssertionError, "would stop a majority", self.api.call, "PATCH", way, one)
            self.assertTrue(self.api.call("PATCH", way + "?dryRun=All", {"spec": {"replicas": 0}}))
        (resized,) = self.rendered("StatefulSet", "--set=size=1,resizedTo=1")
        self.assertTrue(self.api.call("PATCH", path + "?dryRun=All", {**one, "metadata": {"annotations": resized["metadata"]["annotations"]}}))

    def try_manifest(self):
        secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "keel-join"}, "stringData": {"secret": SECRET}}
        objects = {APIS[each["apiVersion"]] + each["kind"].lower() + "s": each for each in [secret, *yaml.safe_load_all(read(SOURCE / "packaging/kubernetes.yaml"))]}
        for path, each in objects.items():
            self.assertTrue(self.api.call("POST", path + "?fieldValidation=Strict", each))
        self.await_ready(3)
        self.assertEqual(self.pod(2).ctl("--command-timeout=30s", "put", "k", "v").text, "OK\n")
        for path, each in objects.items():
            self.api.call("DELETE", f"{path}/{each['metadata']['name']}")
        self.delete(0, 1, 2, volumes=True)
        self.wait(lambda: not self.kubelet.running)

    def install(self):
        claim = {"metadata": {"name": "archive"}, "spec": {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}}
        self.archive = "volumes/" + self.api.call("POST", CORE + "persistentvolumeclaims", claim)["metadata"]["uid"]
        self.kubelet.cut_off.add("keel-2")
        values = "archive.existingClaim=archive,minReadySeconds=1,monitoring.dashboard=true,extraArgs={--archive-interval=1s,--bcrypt-cost=4}"
        install = ["install", "keel", CHART, f"--set={values},{PROTOCOLS},networkPolicy.enabled=true", "--wait", "--kubeconfig=kubeconfig"]
        self.installing = self.spawn("helm.log", "env", "-i", f"HOME={os.getcwd()}", self.helm_program, *install)
        self.wait(lambda: f"{self.pod(2).host.address}:2380" in self.pod(0).log() and "waiting to form" in self.pod(2).log())
        self.writer = Writer(self.kubelet)

    def operate(self):
        with self.step("install, with a partition while forming"):
            self.assertFalse(any("founded" in pod.log() or pod.is_ready for pod in self.kubelet.pods().values()))
            self.kubelet.cut_off.clear()
            self.pod(2).host.cut_off(False)
            self.assertEqual(self.installing.wait(), 0, read("helm.log"))
        self.assertIn("survives the loss of any one zone", self.pod(0).ctl("doctor").text)
        self.try_protocols()
        self.try_shrinking_without_lookup()
        self.assertNotIn("immutable", self.api.call("GET", CORE + "secrets/keel-root"))
        members, first = self.pod(0).ctl("member", "list").text, set(self.kubelet.running)
        with self.step("rollout"):
            self.upgrade("podAnnotations.round=two", "--wait")
            self.wait(lambda: first.isdisjoint(list(self.kubelet.running)))
        with self.step("all pods deleted"):
            self.delete(0, 1, 2)
        self.assertEqual(self.pod(0).ctl("member", "list").text, members)

        statuses = [json.loads(self.pod(number).ctl("endpoint", "status", "-w=json").stdout)[0]["Status"] for number in range(2)]
        follower = next(number for number, status in enumerate(statuses) if status["leader"] != status["header"]["member_id"])
        failures = len(self.writer.failed_at)
        with self.step("one volume lost"):
            self.delete(follower, volumes=True)
        self.assertLessEqual(set(self.writer.failed_at[failures:]), {f"keel-{follower}"})

        first = set(self.kubelet.running)
        for size in 5, 3, 5, 3:
            with self.step(f"size {size}", size):
                self.upgrade(f"size={size}")
        self.assertLessEqual(first, set(self.kubelet.running), "resizing restarted a pod")
        self.assertIn("would stop a majority", self.upgrade("size=1", fails=True))

    def recover(self):
        # A write that only the lost volumes held cannot come back, so the writer rests until the survivor has them all.
        with self.step("two volumes lost"):
            with self.writer.paused:
                self.check_writes()
                self.delete(0, 1, volumes=True)
            advice = self.wait(lambda: re.search(r"keel-2 has the newest log.*\n.*--set (recover=[\w-]+)", self.pod(2).ctl("--command-timeout=2s", "doctor").text))
            self.assertFalse(self.pod(0).is_ready or self.pod(1).is_ready)
            self.upgrade(advice[1])

        with self.step("all volumes lost"):
            with self.writer.paused:
                last = [*self.writer.acknowledged.values()][-1]
                self.wait(lambda: f"revision {last} " in run(KEELCTL, "archive", "status", self.archive).text)
                self.delete(0, 1, 2, volumes=True)
            self.wait(lambda: "the archive holds an earlier cluster" in self.pod(0).log())
            self.upgrade("restore.from=archive")
            self.wait(lambda: (each := self.api.call("GET", APIS["apps/v1"] + "statefulsets/keel"))["status"]["observedGeneration"] == each["metadata"]["generation"])
            self.delete(0, 1, 2)

    def test_values_are_checked_and_the_optional_objects_render(self):
        self.helm("lint", CHART, "--strict")
        for setting in "size=4", "size=0", "replicas=3", "tls.mode=existing", "restore.from=archive", "archive.url=gs://bucket":
            self.assertIn(setting.split("=")[0].split(".")[-1], self.helm("template", CHART, f"--set={setting}", fails=True))
        self.assertIn("-a40-h-u-", self.helm("template", CHART, "--set=recover=loss-8822596e-17-a40-h-u-202701092230"))
        self.assertIn("dns.user", self.helm("template", CHART, "--set=dns.enabled=true", fails=True))
        self.assertEqual(*(self.helm("template", CHART, "--set=generateSecrets=false") for _ in range(2)))
        for way in "--set=assignedUserIds=true", "--api-versions=security.openshift.io/v1":
            self.assertNotIn("10001", str(self.rendered("StatefulSet", way)[0]))
        as_of_older_chart = ",".join(f"{name}=null" for name in ("zookeeper", "consul", "eureka", "dns", "networkPolicy", "generateSecrets"))
        self.assertEqual(len(self.rendered("Secret", f"--set={as_of_older_chart}")), 4)
        self.assertIn("--join-secret-file", self.helm("template", CHART, "--set=tls.mode=peers-only,auth.enabled=false"))
        text = self.helm("template", "db", CHART, "--set=tls.mode=cert-manager,monitoring.serviceMonitor=true,monitoring.alerts=true,monitoring.dashboard=true")
        self.assertNotIn("helm.sh/hook", text)
        objects = {(each["kind"], each["metadata"]["name"]): each for each in yaml.safe_load_all(text) if each}
        certificate, pod = objects["Certificate", "db-keel-member"]["spec"], objects["StatefulSet", "db-keel"]["spec"]["template"]["spec"]
        self.assertIn("--peer-cert-allowed-cn=" + certificate["commonName"], pod["containers"][0]["args"])
        further = self.rendered("Certificate", "--namespace=2024", "--set=tls.mode=cert-manager,tls.extraHosts={127.0.0.9,db}")[1]
        self.assertEqual((further["metadata"]["namespace"], further["spec"]["ipAddresses"][-1], further["spec"]["dnsNames"][-1]), ("2024", "127.0.0.9", "db"))
        self.assertIn(certificate["secretName"], str(pod["volumes"]))
        self.assertIn(("Issuer", certificate["issuerRef"]["name"]), objects)
        selected = objects["ServiceMonitor", "db-keel"]["spec"]["selector"]["matchLabels"]
        self.assertLessEqual(selected.items(), objects["Service", "db-keel-peers"]["metadata"]["labels"].items())
        write("rules.yaml", yaml.safe_dump(objects["PrometheusRule", "db-keel"]["spec"]))
        must("promtool", "check", "rules", "rules.yaml")
        self.assertIn("default/db-keel", read("rules.yaml"))
        self.assertTrue(json.loads(objects["ConfigMap", "db-keel-dashboard"]["data"]["keel.json"])["panels"])
