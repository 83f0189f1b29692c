"""Undo, mirrors, drains and exports treat the objects of Consul's and ZooKeeper's clients as wholes."""

import base64
import glob
import json
import signal
import struct
import threading
import urllib.request

from harness import KEELCTL, Case, b64, eventually, pause, read, released
from kazoo.client import KazooClient
from kazoo.security import make_acl
from moving import ETCD, MoveCase, do_all, revision


def consul(server, path, body=None, method=None):
    data = json.dumps(body).encode() if isinstance(body, dict) else body
    request = urllib.request.Request(f"{server.consul}/v1/{path}", data, method=method or ("GET" if body is None else "PUT"))
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as response:
            return json.loads(response.read() or "null")
    except urllib.error.HTTPError as error:
        with error:
            assert error.code == 404, error.read()
        return []


def entries(server):
    return {e["Key"]: (base64.b64decode(e["Value"]), e["Flags"], e.get("Session")) for e in consul(server, "kv/?recurse")}


def keys(server, prefix=""):
    return server.do("get", "--prefix", "--keys-only", prefix).split()


def subtree(client, path):
    data, stat = client.get(path)
    children = client.get_children(path)
    assert stat.numChildren == len(children), path
    return data, client.get_acls(path)[0], {name: subtree(client, f"{path}/{name}") for name in children}


class LayerCase(Case):
    def layered(self, *flags, **options):
        url, address = f"http://127.0.0.1:{self.port()}", f"127.0.0.1:{self.port()}"
        server = self.started(f"--listen-consul-urls={url}", f"--listen-zookeeper-addresses={address}", *flags, **options)
        server.consul, server.zookeeper = url, address
        return server

    def kazoo(self, server):
        client = KazooClient(server.zookeeper, timeout=30)
        client.start(60)
        self.addCleanup(client.close)
        self.addCleanup(client.stop)
        return client

    def mirror(self, source, destination, *flags):
        """Starts a mirror, and returns a function that waits until it has caught up."""
        process = self.spawn("mirror.log", KEELCTL, f"--endpoints={source.url}", "make-mirror", destination.url, *flags)

        def catch_up():
            mark = f"at-{revision(source)}"
            source.do("put", "zz", mark)
            eventually(lambda: process.poll() is not None or mark in destination.do("get", "zz"))
            self.assertIsNone(process.poll(), read("mirror.log"))

        catch_up()
        return catch_up

    def registered(self, server):
        """Registers Orders through Consul's API, and web through the library."""
        consul(server, "agent/service/register", {"Name": "Orders", "Port": 80, "Check": {"TTL": "10m", "Status": "passing"}})
        process = self.spawn("web.log", KEELCTL, f"--endpoints={server.url}", "service", "run", "web", "--port=81", "--check-command=true")
        eventually(lambda: keys(server, "/skydns/internal/keel/web/"))
        return process


class Objects(LayerCase):
    def test_the_owner_of_a_prefix_gets_flags_back_but_no_lock(self):
        server = self.layered()
        sessions = [consul(server, "session/create", {"Behavior": behavior})["ID"] for behavior in ("release", "delete")]
        for query in "gone?flags=1", "lost?flags=2", "plain", f"lock?flags=3&acquire={sessions[0]}", f"tied?acquire={sessions[1]}":
            self.assertTrue(consul(server, f"kv/a/{query}", b"v"))
        undo = ["undo", "/consul/a/", f"--to-revision={revision(server)}", "--overwrite", "--delete-new", "-y"]
        consul(server, "kv/a/?recurse", method="DELETE")
        for query in "lost", "plain?flags=4", "new?flags=5":
            consul(server, f"kv/a/{query}", b"v")
        self.assertIn("cannot come back alone", server.ctl("undo", "/keel/consul/sessions/", *undo[2:]).text)
        server.enable_auth()
        for user, access in ("ann", "readwrite"), ("bob", "read"):
            server.do("--user=root:pw", "role", "grant-permission", user, access, "/consul/a/", "--prefix")
        self.assertRegex(server.ctl("--user=bob:pw", *undo).text, "(?s)changed 0 of 5.*permission denied")
        self.assertRegex(server.do("--user=ann:pw", *undo), '(?s)was "v" with flags 1, is absent.*1 key skipped.*changed 5 of 5')
        server.do("--user=root:pw", "auth", "disable")
        self.assertEqual(entries(server), {f"a/{name}": (b"v", flags, None) for flags, name in enumerate(["plain", "gone", "lost", "lock"])})

    def test_a_value_outlives_the_history_of_its_flags(self):
        server = self.layered("--auto-compaction-retention=1s")
        server.do("namespace", "set", "/consul/", "--history=1h")
        consul(server, "kv/a?flags=1", b"v")
        consul(server, "kv/a", method="DELETE")
        undo = ["undo", "/consul/", "--before-delete"]
        eventually(lambda: "no longer known" in server.do(*undo, "--dry-run"))
        server.do(*undo, "-y")
        self.assertEqual(entries(server), {"a": (b"v", 0, None)})

    def test_a_subtree_comes_back_from_the_history_and_the_archive(self):
        server = self.layered("--archive-dir=archive")
        eventually(lambda: server.ctl("archive", "status", "archive").returncode == 0)
        client = self.kazoo(server)
        client.create("/a/shop/.hidden/null", None, makepath=True)  # Its key sorts before its parent's.
        client.create("/a/shop/rate", b"7", [make_acl("world", "anyone", read=True)])
        client.create("/a/shopping")
        client.create("/a/shop/queue")
        names = [client.create("/a/shop/queue/q", sequence=True) for _ in range(4)]
        for name in names[:2]:
            client.delete(name)
        wanted = subtree(client, "/a/shop")
        client.create("/a/shop/queue/owner", ephemeral=True)
        moment = revision(server)
        client.delete("/a", recursive=True)
        deleted = revision(server)
        self.assertIn("nothing was changed", server.do("undo", "/", f"--to-revision={moment}", "-y"))
        created = threading.Event()
        client.exists("/a/shop/rate", lambda event: created.set())
        self.assertRegex(server.do("zookeeper", "undo", "/a/shop", "--before-delete", "-y"), '(?s)skip +"/a/shop/queue/owner".*8 of 8')
        self.assertEqual(subtree(client, "/a")[2], {"shop": wanted})
        self.assertTrue(created.wait(60))
        self.assertGreater(client.create("/a/shop/queue/q", sequence=True), names[-1])

        # The console's route deletes children first, and leaves alone what changes after its preview.
        client.create("/a/shop/new/deep", makepath=True)
        client.set("/a/shop", b"later")
        request = {"prefix": b64("/keel/zookeeper/nodes/a/shop"), "revision": moment, "rules": {"overwrite": True, "delete_new": True}}
        preview = server.call("keel/undo", **request)
        client.set("/a/shop", b"mine")
        done = server.call("keel/undo", **request, present=preview["present"])
        self.assertEqual([preview["changes"], done["written"], done["conflicts"]], ["4", "3", "1"])
        self.assertEqual(subtree(client, "/a/shop"), (b"mine", *wanted[1:]))

        eventually(lambda: server.ctl("restore", "--from=archive", f"--to-revision={deleted}", "--data-dir=probe").returncode == 0)
        self.assertIn("8 keys", server.do("restore", "--from=archive", "--to-before-delete=/a/shop", "--data-dir=restored"))
        client.stop()
        server.do("zookeeper", "drop", "--force")
        server.do("compaction", str(revision(server)))
        self.assertIn("from the archive", server.do("zookeeper", "undo", "/", f"--to-revision={moment}", "--archive=archive", "-y"))
        self.assertEqual(subtree(self.kazoo(server), "/a/shop"), wanted)

    def test_a_recursive_delete_comes_back_across_a_compaction_and_a_base_snapshot(self):
        def is_archived_in_base():
            server.do("put", "noise", "1")
            return len(bases() - before) > 0

        def bases():
            return set(glob.glob("archive/**/*base*", recursive=True))

        server = self.layered("--archive-dir=archive", "--archive-interval=100ms", "--archive-base-interval=2s")
        client = self.kazoo(server)
        for name in "abc":
            client.create(f"/shop/{name}", makepath=True)
        wanted = subtree(client, "/shop")
        before = eventually(bases)
        client.delete("/shop/a")
        eventually(is_archived_in_base)
        server.do("compaction", str(revision(server)))
        client.delete("/shop", recursive=True)
        undo = "zookeeper", "undo", "/shop", "--before-delete"
        self.assertIn("leaves out any node", server.ctl(*undo, "--dry-run").text)
        self.assertIn("leaves out any node", server.call("keel/undo", prefix=b64("/keel/zookeeper/nodes/shop"))["warning"])
        eventually(lambda: server.ctl(*undo, "--archive=archive", "-y").returncode == 0)
        self.assertEqual(subtree(client, "/shop"), wanted)

        client.delete("/shop/a")
        client.create("/shop/a", ephemeral=True)
        self.assertRegex(server.do(*undo, "--overwrite", "-y"), 'skip +"/shop/a": .*ephemeral')

    def test_no_option_takes_or_revives_a_lock_of_any_form(self):
        server = self.layered()
        for lease in 1, 2, 3:
            server.call("lease/grant", ID=lease, TTL=600)
        do_all(server, "put /single a --lease=1; put /queue/3 a --lease=3; put /plain a")
        moment = revision(server)
        do_all(server, "put /single b --lease=2; put /new b --lease=2; lease revoke 3; put /plain b --lease=2")
        consul(server, "kv/slots/.lock", {"Limit": 2, "Holders": {"session": True}})
        said = server.do("undo", "/", f"--to-revision={moment}", "--overwrite", "--delete-new", "--drop-ended-leases", "-y")
        self.assertRegex(said, '(?s)overwrite "/plain".*4 keys skipped as part of a session.*changed 1 of 1')

    def test_a_mirror_does_not_resume_beyond_its_source(self):
        source, copy = self.started(), self.started()
        copy.do("put", "position", "9")
        self.assertIn("has reached revision 9", source.ctl("make-mirror", "--resume=position", copy.url).text)

    def test_a_mirror_outlasts_a_restart_of_its_source_but_stops_after_a_restore(self):
        source, copy = self.started(), self.started()
        for key in "a", "b":
            source.do("put", key, "old")
        command = "make-mirror", "--resume=position", copy.url
        mirror = self.spawn("mirror.log", KEELCTL, f"--endpoints={source.url}", *command)

        def change(*lines):
            for line in lines:
                source.do(*line.split())
            eventually(lambda: copy.do("get", "position", "--print-value-only").strip() == str(revision(source)), describe=lambda: read("mirror.log"))

        change()
        change("put a new", "del b")
        source.do("snapshot", "save", "backup")
        source.kill()
        source.up()
        change("put lost v", "put last v")
        pause(mirror)
        source.kill()
        source.set("--data-dir=restored")
        source.do("snapshot", "restore", "backup", *(f"--{name}={source.settings[name]}" for name in ("name", "data-dir", "initial-cluster", "initial-advertise-peer-urls")))
        source.up()
        for key in "other", "last", "later":
            source.do("put", key, "v")
        mirror.send_signal(signal.SIGCONT)
        eventually(lambda: mirror.poll() is not None or copy.do("get", "later"))
        self.assertEqual(copy.do("get", "later"), "")
        for text in read("mirror.log"), source.ctl(*command).text:
            self.assertRegex(text, "is not what was copied.*Copy everything again")
        # Version 0.3 moves the position, and leaves the digest behind.
        copy.do("put", "position", str(revision(source)))
        self.mirror(source, copy, "--resume=position", "--max-txn-ops=2")

    def test_the_position_of_a_quiet_prefix_follows_the_source(self):
        source, copy = self.started("--watch-progress-notify-interval=200ms"), self.started()
        self.spawn("mirror.log", KEELCTL, f"--endpoints={source.url}", "make-mirror", "--prefix=/quiet/", "--resume=position", copy.url)
        for _ in range(2):
            source.do("put", "outside", "v")
            eventually(lambda: copy.do("get", "position", "--print-value-only").strip() == str(revision(source)))

    def test_only_root_writes_nodes_and_only_sound_ones(self):
        def write(token="", key="/keel/zookeeper/nodes//n", details=b"\0" * 5, kind=0):
            node = {"key": b64(key), "details": b64(details), "context": b64(struct.pack(">iqii", kind, 0, 0, 0))}
            return server.call("keel/object/write", token, changes=[{"object": node}])

        server = self.started()
        for wrong in {"kind": 1}, {"kind": 3}, {"details": b""}, {"details": b"\0\0\0\0\1x"}, {"key": "/keel/zookeeper/nodes//.."}, {"key": "k"}:
            self.assertEqual(write(**wrong).get("code"), 3, wrong)
        self.assertEqual(list(write(key="/keel/zookeeper/nodes/orphan//n")), ["header"])
        self.assertEqual(revision(server), 1)
        for path in "shop", "/a//b":
            self.assertIn("path", server.ctl("zookeeper", "undo", path, "--before-delete").text)
        server.enable_auth()
        server.do("--user=root:pw", "role", "grant-permission", "ann", "readwrite", "/keel/", "--prefix")
        self.assertEqual(write(server.login("ann")).get("code"), 7)
        self.assertTrue(write(server.login("root"))["succeeded"])

    def test_instances_are_drained_and_never_revived(self):
        server = self.layered()
        web = self.registered(server)
        for name in "Orders", "web":
            address = server.do("service", "resolve", name).strip()
            for verb, count in ("drain", 0), ("drain", 0), ("resume", 1), ("resume", 1):
                server.do("service", verb, name, address)
                self.assertEqual(len(consul(server, f"health/service/{name}?passing")), count)
                self.assertEqual(len(keys(server, f"/skydns/internal/keel/{name.lower()}/")), count)
            self.assertIn("has no instance", server.ctl("service", "drain", name, address[:-1]).text)
        server.do("put", "/keel/services/static/10.0.0.1:80", "{}")
        moment = revision(server)
        consul(server, "agent/service/deregister/Orders", b"")
        web.terminate()
        web.wait(60)
        eventually(lambda: not keys(server, "Orders/"))  # The key is marked as leaving for a second.
        for prefix in "/", "orders/", "web/":
            server.do("del", "--prefix", prefix)
            self.assertIn("skipped as part of", server.do("undo", prefix, f"--to-revision={moment}", "--drop-ended-leases", "-y"))
        self.assertEqual(keys(server), ["/keel/services/static/10.0.0.1:80"])

    def test_a_mirror_keeps_flags_and_names_what_it_leaves_out(self):
        source, destination = self.layered(), self.layered()
        session = consul(source, "session/create", {"TTL": "60s"})["ID"]
        for query in f"lock?flags=1&acquire={session}", "cleared?flags=2", "deleted?flags=3":
            consul(source, f"kv/{query}", b"v")
        self.assertIn("cannot copy", source.ctl("make-mirror", "--prefix=/keel/zookeeper/", destination.url).text)
        catch_up = self.mirror(source, destination)
        self.kazoo(source).create("/node")
        self.registered(source)
        for query in "cleared", "late?flags=4":
            consul(source, f"kv/{query}", b"v")
        consul(source, "kv/deleted", method="DELETE")
        catch_up()
        self.assertEqual(entries(destination), {"lock": (b"v", 1, None), "cleared": (b"v", 0, None), "late": (b"v", 4, None)})
        self.assertEqual(keys(destination, "/keel/consul/"), ["/keel/consul/sides/late", "/keel/consul/sides/lock"])
        self.assertEqual(keys(destination), ["/consul/cleared", "/consul/late", "/consul/lock", "zz"])
        self.assertRegex(read("mirror.log"), "(?s)below /keel/consul/.*registered instances")
        self.mirror(source, destination, "--copy-instances")
        eventually(lambda: len(keys(destination, "/keel/services/")) == 2)
        self.assertIn("below /keel/zookeeper/", read("mirror.log"))

    def test_etcds_format_names_what_it_leaves_out(self):
        server = self.started()
        self.assertNotIn("Warning", server.do("snapshot", "save", "empty", "--format=etcd"))
        for words in "user add app:pw", "token create app", "namespace set /app/ --max-keys=5":
            server.do(*words.split())
        self.assertNotIn("Warning", server.do("snapshot", "save", "whole"))
        for words in "save saved --format=etcd", "export-etcd whole exported":
            self.assertRegex(server.do("snapshot", *words.split()), r'(?s)static tokens \(1\).*namespaces \("/app/"\)')
        self.assertIn("leaves out static tokens", server.log())


class OtherServers(LayerCase, MoveCase):
    def test_etcd_gets_plain_keys(self):
        source, (etcd,) = self.layered(), self.cluster(1, program=ETCD)
        consul(source, "kv/a?flags=1", b"v")
        self.mirror(source, etcd)
        self.assertIn("leaves out the flags", read("mirror.log"))
        moment = revision(etcd)
        etcd.do("del", "/consul/a")
        etcd.do("undo", "/", f"--to-revision={moment}", "-y")
        self.assertEqual(keys(etcd), ["/consul/a", "zz"])

    def test_an_older_member_is_a_source_of_flags(self):
        old, new = self.layered(program=released("keeld", "0.3")), self.layered()
        catch_up = self.mirror(old, new)
        self.kazoo(old)
        consul(old, "kv/a?flags=1", b"v")
        for words in "put p/a 1", "del p/a", "undo p/ --before-delete -y":
            old.do(*words.split())
        catch_up()
        self.assertEqual((entries(new), keys(new, "p/")), ({"a": (b"v", 1, None)}, ["p/a"]))
        self.assertIn("0.4 or newer", old.ctl("zookeeper", "undo", "/", "--to-revision=1").text)
        consul(old, "kv/b", b"v")
        consul(old, "kv/?recurse", method="DELETE")
        self.assertRegex(old.ctl("undo", "/", "--before-delete", "-y").text, '"/consul/a" has more than a value')
        old.do("undo", "/consul/b", "--before-delete", "-y")
        self.assertEqual(list(entries(old)), ["b"])

    def test_both_versions_publish_the_same_bytes(self):
        published = []
        new = self.layered()
        eventually(lambda: new.ctl("downgrade", "enable", "0.3").returncode == 0)  # Version 0.4 adds fields.
        for server in self.layered(program=released("keeld", "0.3")), new:
            for status in "passing", "warning", "critical":
                service = {"Service": "Orders", "ID": status, "Port": 80, "Tags": ["a=b", "é"], "Meta": {"a": '"'}, "Weights": {"Passing": 7}}
                check = {"Name": status, "ServiceID": status, "Status": status, "Output": "x" + "é" * 300}
                consul(server, "catalog/register", {"Node": "n", "Address": "::1", "Service": service, "Check": check})
            published.append([server.do("get", "--prefix", prefix).splitlines() for prefix in ("/keel/services/", "/skydns/", "orders/")])
        self.assertEqual(*published)
        self.assertEqual([len(lines) for lines in published[0]], [6, 4, 4])
