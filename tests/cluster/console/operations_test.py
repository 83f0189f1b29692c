"""The console's editor and the steps with which it changes a cluster, in Chromium."""

import base64
import datetime
import json
import os
import pathlib
import shlex
import subprocess
import time
import unittest

from browser import Browser
from harness import run
from members import PATIENCE_SECONDS, Cluster, Member, b64, fetch, until
from selenium.webdriver.common.keys import Keys
from zookeeper_nodes import CHILDREN, DATA, plant_tree

MARKUP = "<img src=x onerror=alert(1)><b>&amp;"
# protoc encoded this pod with the definitions of k8s.io/api v0.31.0.
POD = base64.b64decode("CiYKBXdlYi0wEgAaBHNob3BCBgjE1JDNBloNCgNhcHASBjxiPndlYhI/EicKA3dlYhIKbmdpbng6MS4yNzIDGJA/Qg8KDQoDY3B1EgYKBDUw"
                       "MG1SBm5vZGUtMVgByAH7//////////8BGgkKB1J1bm5pbmc=")

page = None


def setUpModule():
    global page
    page = Browser()
    unittest.addModuleCleanup(page.close)


def message(*fields):
    """Encodes short byte strings as the fields 1, 2, ... of a Protocol Buffers message."""
    return b"".join(bytes([number << 3 | 2, len(field)]) + field for number, field in enumerate(fields, 1))


def kubernetes(version, kind, body):
    return b"k8s\0" + message(message(version, kind), body)


class PageTest(unittest.TestCase):
    def tearDown(self):
        self.assertEqual(page.errors(), [])

    def open(self, view, **parameters):
        page.open(self.cluster.url, view, **parameters)
        page.click("Allow edits")

    def look(self, name):
        self.assertEqual(page.run("return document.querySelectorAll(':is(main, dialog) img, b').length"), 0)
        page.screenshot(name)

    def fill(self, **fields):
        for name, text in fields.items():
            page.type(f"[name={name}]", text)

    def choose(self, name, text):
        page.element(f"select[name={name}]").send_keys(text)

    def finish(self, action, **fields):
        """Completes the open dialog."""
        page.element("dialog[open]")
        self.fill(**fields)
        page.click(action)
        page.wait(lambda: not page.text("dialog"), "the dialog to close")

    def keelctl(self, *arguments):
        return subprocess.run([os.environ["KEELCTL"], f"--endpoints={self.cluster.url}", *arguments], check=True,
                              stdout=subprocess.PIPE, text=True, timeout=PATIENCE_SECONDS).stdout

    def pairs(self, folder):
        found = self.cluster.call("kv/range", key=b64(folder), range_end=b64(folder[:-1] + "0")).get("kvs", [])
        return {base64.b64decode(pair["key"]).decode()[len(folder):]: base64.b64decode(pair.get("value", "")) for pair in found}


class OneMemberTest(PageTest):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(1, ["--listen-consul-urls={spare}"])
        cls.consul = cls.cluster.spare
        cls.addClassCleanup(cls.cluster.close)

    def edit(self, key, text):
        self.open("key", key=key)
        page.click("Edit")
        page.type("textarea", text)

    def test_every_way_out_of_a_draft_asks_first(self):
        holds_page = "return !dispatchEvent(new Event('beforeunload', {cancelable: true}))"
        self.cluster.put("/draft/a", "stored")
        self.open("keys", prefix="/draft/")
        page.click("a")
        page.click("Edit")
        self.assertFalse(page.run(holds_page))
        page.type("textarea", "draft")
        self.assertTrue(page.run(holds_page))
        for leave in (page.driver.back, lambda: page.click("Locks"), lambda: page.click("Cancel")):
            leave()
            self.finish("Keep editing")
            self.assertEqual(page.element("textarea").get_property("value"), "draft")
            self.assertRegex(page.driver.current_url, "key=/draft/a$")
        self.cluster.delete("/draft/a")
        page.see("changed while you were editing")
        page.click("Locks")
        self.finish("Discard")
        page.see("Locks and elections")
        self.assertFalse(page.run(holds_page))

    def test_a_broken_file_is_marked_and_saved_only_on_purpose(self):
        self.cluster.put("/files/a.yaml", "workers: 4")
        self.edit("/files/a.yaml", "workers: 4\nlisten: a: b\nport: 80")
        page.click("Save")
        page.see("Nothing was saved.")
        self.assertEqual(page.text(".gutter .wrong").strip(), "2")
        page.click("Line 2")
        self.assertEqual(page.element("textarea:focus").get_property("selectionStart"), len("workers: 4\n"))
        self.look("editor")
        self.assertEqual(self.cluster.value("/files/a.yaml"), b"workers: 4")
        page.click("Save with errors")
        page.see("Download")
        self.assertIn(b"a: b", self.cluster.value("/files/a.yaml"))

    def test_a_released_file_is_left_to_the_release_editor(self):
        folder = pathlib.Path(self.cluster.folder, "release")
        folder.mkdir()
        (folder / "a.yaml").write_text("workers: 4\n")
        self.keelctl("config", "apply", folder, "/released/")
        self.edit("/released/a.yaml", "workers: 5")
        page.click("Save")
        page.see("Nothing was saved.", "Edit it as a release")
        self.assertIsNone(page.control("Save with errors"))
        self.assertEqual(self.cluster.value("/released/a.yaml"), b"workers: 4\n")
        page.click("released/")
        self.finish("Discard")
        page.click("Delete folder")
        page.see("bypasses the checks", within="dialog")

    def test_arrow_keys_walk_the_tree(self):
        self.cluster.put_all(["/arrows/a", "/arrows/b/x", "/arrows/b/y", "/arrows/c"], "reached")
        self.open("keys", prefix="/arrows/")
        page.row("b/", "2")
        for key, focused, rows in ((Keys.DOWN, "a", 3), (Keys.DOWN, "b/", 3), (Keys.RIGHT, "b/", 5), (Keys.RIGHT, "x", 5),
                                   (Keys.END, "c", 5), (Keys.UP, "y", 5), (Keys.LEFT, "b/", 5), (Keys.LEFT, "b/", 3), (Keys.HOME, "a", 3)):
            page.press(key)
            page.wait(lambda wanted=(focused, rows): (page.text(":focus"), len(page.rows())) == wanted, focused)
        page.press(Keys.ENTER)
        page.see("reached")

    def test_kubernetes_objects_are_readable(self):
        pod = kubernetes(b"v1", b"Pod", POD)
        self.cluster.put("/registry/pod", pod.replace(b"Running", b"Pending"))
        self.cluster.put("/registry/pod", pod)
        self.open("key", key="/registry/pod")
        page.see("Pod shop/web-0", 'image: "nginx:1.27"', "- containerPort: 8080", 'cpu: "500m"', "hostNetwork: true", "priority: -5",
                 'creationTimestamp: "2026-03-01T12:00:04Z"', 'app: "<b>web"')
        self.look("kubernetes")
        page.click("History")
        page.see('+     "phase": "Running"')
        for i, (value, shown) in enumerate((
                (kubernetes(b"v1", b"Secret", message(message(b"db"), message(b"word", b"hunter2"))), 'word: "(7 bytes, hidden)"'),
                (kubernetes(b"example.com/v9", b"Thing", POD), "field10: node-1"),
                (pod[:-3], "00000000  6b 38 73 00"), (b"k8s:enc:aescbc:v1:key:\xff", "with the provider aescbc"))):
            self.cluster.put(f"/registry/{i}", value)
            page.run(f"location.hash = '#/key?key=/registry/{i}'")
            page.see(shown)

    def test_locks_say_who_holds_and_who_waits(self):
        first, second = self.cluster.grant(), self.cluster.grant()
        ann = '{"keel_holder":1,"host":"web-1","pid":42,"program":"backup","user":"ann","note":"' + MARKUP + '"}'
        odd = '{"keel_holder":1,"host":"web-2","pid":{},"user":[],"note":7}'
        self.cluster.put("/who/slots/limit", "1")
        for key, value, lease in ((f"lock/{first:x}", ann, first), (f"lock/{second:x}", odd, second),
                                  ("slots/places/0", ann, first), (f"slots/queue/{second:x}-{time.time_ns()}", odd, second)):
            self.cluster.put(f"/who/{key}", value, lease)
        self.open("locks", search="/who/")
        page.row("/who/lock", "ann@web-1 backup[42]", MARKUP)
        self.assertEqual([row[2::5] for row in page.rows()], [["lock", "1"], ["semaphore", "1"]])
        self.assertNotIn("These are the first", page.text())
        page.click("/who/lock")
        page.row("waits, no. 1", "web-2")
        self.look("holders")

    def test_a_namespace_is_set_by_two_people_and_removed(self):
        def definition():
            return self.cluster.call("keel/namespace/list")["namespaces"][0]["definition"]

        prefix = b64("/<b>ns/")
        self.cluster.put_all(["/<b>ns/a", "/<b>ns/b"])
        self.open("namespaces")
        page.click("New namespace")
        self.fill(prefix="/<b>ns/", owner="role:billing", max_bytes="lots", max_keys="9")
        page.press(Keys.ESCAPE)
        page.click("Keep editing")
        page.click("Save")
        page.see("“lots” is not a limit")
        self.look("namespace-form")
        self.finish("Save", max_bytes="2GB")
        page.row("/<b>ns/", "role:billing", "of 2.0 GB", "2 of 9")
        self.look("namespaces")
        page.click("Edit /<b>ns/")
        self.cluster.call("keel/namespace/set", definition={"prefix": prefix, "max_bytes": 5000})
        self.fill(max_bytes="3GB")
        page.click("Save")
        page.see("Somebody else changed this namespace first")
        self.fill(max_bytes="2GB", max_keys="1", history_seconds="10m")
        page.click("Save")
        page.see("holds more than this", "cannot be undone")
        self.finish("Set the limits")
        self.assertEqual([definition()[name] for name in ("max_bytes", "max_keys", "history_seconds")], ["5000", "1", "600"])
        # A new row takes the place of the old one, whose button must not keep acting on the old row.
        self.cluster.call("keel/namespace/set", definition={"prefix": b64("/0/")})
        page.click("Remove /0/")
        self.finish("Remove")
        self.assertEqual(definition()["prefix"], prefix)

    def test_a_folder_is_exported_deleted_and_brought_back(self):
        self.cluster.put_all((f"/folder/{i:03}" for i in range(200)), "v")
        self.cluster.put(f"/folder/{MARKUP}", "", self.cluster.grant(2**62 + 1))
        self.cluster.put("/folder/000", b"\xff")
        revision = self.cluster.put("/folder0", "outside")
        page.driver.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": self.cluster.folder})
        self.open("keys", prefix="/folder/")
        page.click("Export")
        page.see("Exported 201 keys")
        saved = until(lambda: [json.loads(path.read_text()) for path in pathlib.Path(self.cluster.folder).glob("folder-*.json")],
                      lambda: "no download", (OSError, ValueError))[0]
        self.assertGreaterEqual(saved["header"]["revision"], revision)
        self.assertEqual(saved["kvs"], json.loads(self.keelctl("get", "--prefix", "/folder/", "-w", "json"))["kvs"])
        page.click("Delete folder")
        page.see("Delete 201 keys?")
        self.assertFalse(page.control("Delete").is_enabled())
        self.cluster.put("/folder/late")
        self.fill(confirmation="/folder/")
        page.click("Delete")
        page.see("Somebody wrote to this folder")
        self.look("delete-folder")
        self.finish("Cancel")
        before = self.pairs("/folder/")
        page.click("Delete folder")
        self.finish("Delete", confirmation="/folder/")
        self.assertEqual((self.pairs("/folder/"), self.cluster.value("/folder0")), ({}, b"outside"))
        page.click("Undo this")
        page.click("Change 202 keys")
        self.cluster.put("/folder/150", "theirs")
        self.finish("Undo")
        page.see("Changed 201 of 202 keys.", "/folder/150")
        self.assertEqual(self.pairs("/folder/"), {**before, "150": b"theirs"})
        self.assertEqual(self.cluster.pair(f"/folder/{MARKUP}")["lease"], str(2**62 + 1))

    def test_a_drain_outlasts_the_health_reports_of_a_running_instance(self):
        sick = pathlib.Path(self.cluster.folder, "sick")
        program = self.cluster.keelctl("service", "run", "web", "--port=8080", "--interval=200ms", "--failures=1", "--ttl=5m", "--timeout=1m",
                                       f"--check-command=test ! -e {sick}", stderr=subprocess.PIPE)
        self.addCleanup(program.communicate)
        self.addCleanup(program.kill)

        def published():
            return self.pairs("web/") | self.pairs("/skydns/internal/keel/web/")

        self.open("services", name="web")
        page.row("passing")
        before = published()
        self.assertEqual(len(before), 2)
        page.click("Drain 127.0.0.1:8080")
        page.see("No passing instance of this service will be left.")
        self.finish("Drain")
        page.row("drained")
        self.look("drained")
        self.assertEqual(published(), {})
        self.assertIn("leaving", self.keelctl("service", "list", "web"))
        page.click("Resume 127.0.0.1:8080")
        self.finish("Resume")
        self.assertEqual(published(), before)
        page.click("Drain 127.0.0.1:8080")
        self.finish("Drain")
        sick.touch()
        self.assertTrue(any(b"by somebody else" in line for line in program.stderr))
        page.click("Resume 127.0.0.1:8080")
        self.finish("Resume")
        page.row("failing")

    def test_a_drain_is_maintenance_for_an_instance_of_consul(self):
        def passing():
            return len(json.loads(fetch(f"{self.consul}/v1/health/service/db?passing")[2]))

        registration = json.dumps({"Name": "db", "ID": "db/1#é", "Port": 5432}).encode()
        until(lambda: fetch(f"{self.consul}/v1/agent/service/register", registration, method="PUT")[0] == 200, lambda: "no registration")
        self.open("services", name="db")
        for action, wanted in (("Drain", 0), ("Resume", 1)):
            page.click(f"{action} 127.0.0.1:5432")
            self.finish(action)
            self.assertEqual(passing(), wanted)

    def test_a_drain_touches_no_foreign_key_and_revives_no_ended_instance(self):
        lease = self.cluster.grant()
        self.cluster.put("/foreign/kept", "1", lease)
        self.cluster.put("/keel/services/odd/a:1", json.dumps({"health": "passing", "keys": ["/foreign/kept", 7]}), lease)
        self.cluster.put("/keel/services/odd/b:1", json.dumps({"drained": {"lease": "0", "pairs": [["", ""], [b64("/foreign/new"), ""]]}}))
        self.open("services", name="odd")
        page.click("Drain a:1")
        self.finish("Drain")
        page.wait(lambda: page.control("Resume a:1"), "the rows to settle")
        page.click("Resume b:1")
        page.click("Resume")
        page.see("did not write this record")
        self.finish("Cancel")
        self.assertEqual(self.pairs("/foreign/"), {"kept": b"1"})
        self.cluster.call("lease/revoke", ID=str(lease))
        page.click("Resume a:1")
        self.finish("Resume")
        self.assertEqual(list(self.pairs("/keel/services/odd/")), ["b:1"])

    def test_the_zookeeper_tree_is_offered_once_it_exists(self):
        self.open("zookeeper", path="/app")
        page.see("There is no such node")
        self.assertIsNone(page.run("return document.querySelector('nav [href$=zookeeper]:not([hidden])')"))
        plant_tree(self.cluster)
        page.click("Locks")
        page.see("Locks and elections")
        page.click("ZooKeeper")
        page.click("app")
        page.see('"motd": "<b>hello"', "numChildren\n120", "cversion\n120", f"dataLength\n{len(DATA)}")
        acl = [["digest:ann:x", "read, write, create, delete, admin"], ["world:anyone", "read"]]
        self.assertCountEqual(page.rows(), [[name] for name in CHILDREN[:100]] + acl)
        page.click("Next page")
        page.row("n119")
        self.assertCountEqual(page.rows(), [[name] for name in CHILDREN[100:]] + acl)
        self.look("zookeeper")
        page.click("n119")
        page.click("<b>e")
        page.see("Kind\nephemeral")
        self.assertRegex(page.text(), "ephemeralOwner\n0x[1-9a-f]")
        self.open("key", key="/keel/zookeeper/head")
        page.see("Download")
        self.assertEqual([page.control("Edit"), page.control("Delete")], [None, None])


class OwnClusterTest(PageTest):
    def start(self, size, *flags):
        self.cluster = Cluster(size, flags)
        self.addCleanup(self.cluster.close)

    def test_undo_follows_its_rules_and_refers_to_the_archive(self):
        self.start(1, "--archive-dir=archive", "--archive-retention=20s", "--max-txn-ops=3")
        lease = self.cluster.grant()
        for name in ("changed", "gone1", "gone2", "same"):
            self.cluster.put(f"/u/{name}", MARKUP)
        good = self.cluster.put("/u/leased", "l", lease)
        before = self.pairs("/u/")
        self.open("undo", prefix="/u/")
        page.click("Preview")
        page.see("The history has no deletion")

        def revision_at(moment):
            return int(self.cluster.call("keel/history/revision", unix_micros=moment * 10**6)["at_least"])

        until(lambda: revision_at(int(time.time())) >= good, lambda: "the revision was not sampled", AssertionError)
        second = int(time.time())
        self.cluster.call("kv/deleterange", key=b64("/u/gone"), range_end=b64("/u/gonf"))
        self.cluster.put_all(["/u/changed", "/u/new"], "later")
        last = self.cluster.call("lease/revoke", ID=str(lease))["header"]["revision"]
        page.click("Preview")
        page.click("Go back to before that one")
        page.see(f"at revision {good}", "2 to restore", "1 to keep: changed", "1 to keep: created", "1 to skip")
        page.wait(lambda: page.row("n1")[1][:4].isdigit(), "the start of the archive")
        self.assertEqual(page.row("n1")[1], page.row("n1")[3])
        self.look("undo")
        for rule in ("overwrite", "deleteNew", "dropLeases"):
            page.click_element(f"[name={rule}]")
        self.assertIsNone(page.control("Change 2 keys"))
        self.choose("to", "a time")
        page.run("arguments[0].value = arguments[1]", page.element("[name=time]"), datetime.datetime.fromtimestamp(second).isoformat())
        page.click("Preview")
        page.click("Change 5 keys")
        self.finish("Undo")
        page.see("Changed 5 of 5 keys.")
        self.assertEqual(self.pairs("/u/"), before)
        self.cluster.call("kv/compaction", revision=last)
        page.click("Preview")
        page.see("has been compacted", "keelctl undo /u/ --to-time", "--overwrite", f"revisions from {last} on")

    def test_users_and_roles_are_managed_from_an_open_cluster_on(self):
        def may_write(token):
            return fetch(f"{self.cluster.url}/v3/kv/put", json.dumps({"key": b64("/b/x")}).encode(), {"Authorization": token})[0] == 200

        self.start(1)
        self.open("access")
        page.click("New role")
        self.finish("Add", name="<b>r")
        page.click("Add permission to <b>r")
        self.choose("access", "read and")
        page.click("Add")
        page.see("Either give a prefix")
        self.finish("Add", key="/b/")
        for user, role in (("root", "root"), ("ann", "<b>r")):
            page.click("New user")
            self.fill(name=user, secret="one")
            page.click("Add")
            page.see("The two passwords differ.")
            self.finish("Add", repeated="one")
            page.click(f"Grant role to {user}")
            self.choose("role", role)
            self.finish("Grant")
        page.click("Switch authentication on")
        self.fill(confirmation="on")
        page.click("Switch on")
        page.sign_in("root", "one")
        page.click("Change password of ann")
        self.finish("Change", secret="two", repeated="two")
        self.look("users")
        ann = self.cluster.sign_in("ann", "two")
        self.assertTrue(may_write(ann))
        for control in ("Revoke the prefix /b/ from <b>r", "Revoke <b>r from ann", "Delete role <b>r", "Delete user ann"):
            page.click(control)
            self.finish(control.split()[0])
            page.wait(lambda control=control: not page.control(control), f"the end of {control}")
            self.assertFalse(may_write(ann))
        page.click("Switch authentication off")
        self.fill(confirmation="off")
        page.click("Switch off")
        page.see("Authentication is off.", within="main")
        self.cluster.put("/open")

    def test_the_leader_is_moved_and_a_member_is_repaired_and_replaced(self):
        self.start(3)
        broken, heir, leader = sorted(self.cluster.members, key=Member.leads)
        self.cluster.url = heir.url
        self.open("members")
        page.click(f"Make leader {heir.name}")
        page.click(f"Open this view on {leader.name}")
        page.row(f"{leader.name} (this page)", "no damage found")
        page.click("Allow edits")
        page.click(f"Make leader {heir.name}")
        self.finish("Move")
        until(heir.leads, lambda: "the leadership did not move")

        broken.kill()
        for segment in pathlib.Path(self.cluster.folder).glob(f"{broken.name}.keel/log/0*.log"):
            segment.write_bytes(b"damage" * 1000)
        broken.launch()
        page.row(broken.name, "\trepaired", "set aside")
        self.look("members")

        broken.kill()
        fresh = Member(self.cluster, "n4")
        page.click(f"Replace {broken.name}")
        self.fill(name="n4", urls="nonsense", confirmation=broken.name)
        page.click("Replace")
        page.see("Nothing was changed.", within="dialog")
        self.look("replace")
        # The others count as healthy only after 5 s. A URL that is in use is refused after that check.
        probe = os.environ["KEELCTL"], f"--endpoints={heir.url}", "member", "replace", broken.name, heir.peer_url
        until(lambda: "Peer URLs already exists" in run(*probe).text, lambda: "the cluster stayed unhealthy")
        self.finish("Replace", urls=fresh.peer_url)
        page.see("Start n4")
        self.look("replaced")
        fresh.flags = [*shlex.split(page.text("pre").replace("\\\n", ""))[1:], "--election-timeout=3000"]
        fresh.launch()
        page.row("n4", "\tup\t")
        self.assertEqual(len(page.rows()), 3)


if __name__ == "__main__":
    unittest.main()
