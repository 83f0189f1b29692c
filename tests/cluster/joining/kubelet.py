"""A real Kubernetes control plane that stores in Keel, and a stand-in for the scheduler, the kubelet and cluster DNS."""

import base64
import collections
import contextlib
import http.client
import json
import os
import pathlib
import re
import ssl
import threading
import time

from harness import LOOPBACK, SOURCE, certify, eventually, read, run, write
from hosts import USER, A, Host, volume

CORE = "/api/v1/namespaces/default/"
IMAGE_ENVIRONMENT = re.findall(r"^ENV (KEEL_.*)", read(SOURCE / "Containerfile"), re.MULTILINE)


class ControlPlane:
    def __init__(self, case, programs):
        store = case.started()
        certify("api", LOOPBACK, by="api")
        write("tokens", "test,admin,1,system:masters\n")
        cluster = {"server": "https://127.0.0.1:6443", "certificate-authority": "api.crt"}
        parts = {"cluster": cluster, "user": {"token": "test"}, "context": {"cluster": "it", "user": "it"}}
        write("kubeconfig", json.dumps({"current-context": "it", **{kind + "s": [{"name": "it", kind: part}] for kind, part in parts.items()}}))
        self.tls = ssl.create_default_context(cafile="api.crt")
        self.connections = threading.local()
        flags = f"""--etcd-servers={store.url} --bind-address=127.0.0.1 --advertise-address=10.77.0.1 --cert-dir=. --token-auth-file=tokens
            --tls-cert-file=api.crt --tls-private-key-file=api.key --service-account-key-file=api.crt --service-account-issuer=test
            --service-account-signing-key-file=api.key --service-cluster-ip-range=10.78.0.0/24 --enable-priority-and-fairness=false
            --disable-admission-plugins=ServiceAccount,StorageObjectInUseProtection"""
        case.spawn("apiserver.out", f"{programs}/kube-apiserver", *flags.split())
        eventually(self.is_up, seconds=300)
        flags = "--kubeconfig=kubeconfig --controllers=statefulset,disruption --leader-elect=false --secure-port=0"
        case.spawn("controllers.out", f"{programs}/kube-controller-manager", *flags.split())

    def is_up(self):
        try:
            return self.call("GET", CORE[:-1])
        except (OSError, AssertionError):
            self.connections.own.close()
            return False

    def call(self, method, path, body=None):
        """Returns the answer, or None if the object is gone or has been replaced."""
        if not hasattr(self.connections, "own"):
            self.connections.own = http.client.HTTPSConnection("127.0.0.1", 6443, context=self.tls, timeout=120)
        if threading.current_thread() is threading.main_thread():
            self.connections.own.close()  # The server may have closed it while the test was waiting.
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        self.connections.own.request(method, path, body and json.dumps(body), {"Authorization": "Bearer test", "Content-Type": kind})
        response = self.connections.own.getresponse()
        text = response.read()
        assert response.status < 300 or response.status in (404, 409), text
        return json.loads(text) if response.status < 300 else None


class Pod:
    """Runs a pod's container as a process, and its probes on a thread."""

    def __init__(self, kubelet, pod, mounts):
        self.name, self.spec, self.mounts = pod["metadata"]["name"], pod["spec"], mounts
        (self.container,) = self.spec["containers"]
        zone = "abc"[int(self.name.rsplit("-", 1)[1]) % 3]
        fields = {"metadata.name": self.name, "metadata.labels['topology.kubernetes.io/zone']": zone}
        self.env = {each["name"]: each.get("value") or fields[each["valueFrom"]["fieldRef"]["fieldPath"]] for each in self.container["env"]}
        self.host = Host(kubelet.network, self.name)
        if self.name in kubelet.cut_off:
            self.host.cut_off(True)
        self.is_ready = self.is_stopping = False
        self.reported = None
        self.faults = kubelet.faults
        args = [re.sub(r"\$\((\w+)\)", lambda found: self.env[found[1]], arg) for arg in self.container["args"]]
        self.output = f"{self.name}.{self.host.space}.log"
        self.process = kubelet.case.spawn(self.output, *self.command("keeld", *args))
        threading.Thread(target=self.watch, daemon=True).start()

    def command(self, *argv):
        return self.host.command(self.mounts, *IMAGE_ENVIRONMENT, *(f"{name}={value}" for name, value in self.env.items()), *argv)

    def ctl(self, *words):
        return run(*self.command("keelctl", *words))

    def log(self):
        return read(self.output)

    def passes(self, probe):
        port = next(each["containerPort"] for each in self.container["ports"] if each["name"] == probe["httpGet"]["port"])
        connection = http.client.HTTPConnection(self.host.address, port, timeout=probe["timeoutSeconds"])
        with contextlib.closing(connection), contextlib.suppress(OSError, http.client.HTTPException):
            connection.request("GET", probe["httpGet"]["path"])
            return connection.getresponse().status == 200
        return False

    def watch(self):
        probe, alive_at = self.container.get("startupProbe", self.container["livenessProbe"]), time.monotonic()
        while self.process.poll() is None:
            if self.passes(probe):
                probe, alive_at = self.container["livenessProbe"], time.monotonic()
                self.is_ready = self.passes(self.container["readinessProbe"])
            elif time.monotonic() - alive_at > probe["periodSeconds"] * probe["failureThreshold"]:
                self.process.kill()
            time.sleep(0.2)
        if not self.is_stopping:
            self.faults.append(f"{self.name} ended with {self.process.returncode}, and would have been restarted")


class Kubelet:
    """`faults` lists what a healthy cluster never does. New pods named in `cut_off` begin in a partition."""

    def __init__(self, case, network, api):
        self.case, self.network, self.api = case, network, api
        self.running, self.cut_off, self.faults = {}, set(), []
        self.lock = threading.Lock()  # While a test holds it, no pod starts or stops.
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self.work)
        self.thread.start()

    def stop(self):
        self.stopping.set()
        self.thread.join()

    def pods(self):
        return {pod.name: pod for pod in list(self.running.values()) if not pod.is_stopping}

    def work(self):
        try:
            while not self.stopping.wait(0.4):
                with self.lock:
                    self.follow()
        finally:
            if not self.stopping.is_set():
                self.faults.append("the kubelet has failed")

    def follow(self):
        self.projected = set()
        for pod in self.api.call("GET", CORE + "pods")["items"]:
            meta = pod["metadata"]
            path, running = CORE + "pods/" + meta["name"], self.running.get(meta["uid"])
            if "deletionTimestamp" in meta:
                self.end(path, meta["uid"], running)
            elif running is None:
                self.begin(path, pod)
            else:
                for source in pod["spec"]["volumes"]:
                    if "configMap" in source:
                        self.directory(source, pod)
                self.report(path, running)
        records = collections.defaultdict(list)
        for pod in self.running.values():
            service = pod.spec["subdomain"] + ".default.svc.cluster.local"
            if pod.is_ready or pod.is_always_published:
                records[service, A].append(pod.host.address)
                records[f"{pod.name}.{service}", A].append(pod.host.address)
        self.network.records = records

    def begin(self, path, pod):
        sources = {source["name"]: self.directory(source, pod) for source in pod["spec"]["volumes"]}
        binding = {"metadata": {key: pod["metadata"][key] for key in ("name", "uid")}, "target": {"name": "node"}}
        if not all(sources.values()) or not self.api.call("POST", path + "/binding", binding):
            return
        started = Pod(self, pod, {each["mountPath"]: sources[each["name"]] for each in pod["spec"]["containers"][0]["volumeMounts"]})
        started.is_always_published = self.api.call("GET", CORE + "services/" + pod["spec"]["subdomain"])["spec"].get("publishNotReadyAddresses")
        self.running[pod["metadata"]["uid"]] = started

    def end(self, path, uid, running):
        if not running.is_stopping:
            running.is_stopping = True
            running.process.terminate()
        if running.process.poll() is not None:
            self.running.pop(uid).host.remove()
            self.api.call("DELETE", path, {"gracePeriodSeconds": 0})

    def report(self, path, pod):
        if pod.reported != (is_ready := pod.is_ready):
            pod.reported = is_ready
            ready = {"type": "Ready", "status": str(is_ready), "lastTransitionTime": time.strftime("%FT%TZ", time.gmtime())}
            self.api.call("PATCH", path + "/status", {"status": {"phase": "Running", "conditions": [ready]}})

    def directory(self, source, pod):
        """Returns the directory of a volume, or None while its source is missing."""
        if "emptyDir" in source:
            return volume("volumes/" + pod["metadata"]["uid"])
        if "persistentVolumeClaim" in source:
            claim = self.api.call("GET", CORE + "persistentvolumeclaims/" + source["persistentVolumeClaim"]["claimName"])
            return claim and volume("volumes/" + claim["metadata"]["uid"])
        secret = source.get("secret")
        path = "secrets/" + secret["secretName"] if secret else "configmaps/" + source["configMap"]["name"]
        return self.project(path, (secret or source["configMap"])["defaultMode"])

    def project(self, path, mode):
        if path in self.projected:
            return path
        if (found := self.api.call("GET", CORE + path)) is None:
            return None
        for name, text in found["data"].items():
            file, content = pathlib.Path(volume(path), name), base64.b64decode(text) if found["kind"] == "Secret" else text.encode()
            if not file.exists() or file.read_bytes() != content:
                pathlib.Path("unfinished").write_bytes(content)
                os.chown("unfinished", 0, USER)
                os.chmod("unfinished", mode)
                os.rename("unfinished", file)
        self.projected.add(path)
        return path
