"""The release views in Chromium."""

import json
import os
import pathlib
import subprocess
import tempfile
import unittest

from browser import Browser
from members import Cluster, b64, fetch

MARKUP = "<img src=x onerror=alert(1)><b>"
SCHEMA = '{"properties": {"workers": {"type": "integer", "minimum": 1}}}'


def settings(workers):
    return f"name: web\nworkers: {workers}\n"


class ReleasesTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(1)
        cls.addClassCleanup(cls.cluster.close)
        cls.page = Browser()
        cls.addClassCleanup(cls.page.close)

    def tearDown(self):
        self.assertEqual(self.page.errors(), [])

    def apply(self, prefix, workers, *flags, motd="hello\r\n"):
        with tempfile.TemporaryDirectory() as folder:
            for name, text in ("app.yaml", settings(workers)), ("app.schema.json", SCHEMA), ("motd", motd):
                pathlib.Path(folder, name).write_bytes(text.encode())
            keelctl = [os.environ["KEELCTL"], f"--endpoints={self.cluster.url}", "--command-timeout=60s"]
            subprocess.run([*keelctl, "config", "apply", folder, prefix, "--author=ann", *flags], check=True, capture_output=True)

    def offered(self, prefix, query=""):
        return json.loads(fetch(f"{self.cluster.url}/v3/config/release?prefix={prefix}{query}")[2])

    def open(self, view, **parameters):
        self.page.open(self.cluster.url, view, **parameters)
        self.page.click("Allow edits")

    def confirm(self, verb, *texts):
        self.page.see(*texts, within="dialog")
        self.page.click(verb)

    def choose(self, position):
        self.page.element(f"option:nth-child({position})").click()

    def look(self, name):
        """Checks that the view shows no stored text as markup, and that it fits a phone."""
        self.assertEqual(self.page.run("return document.querySelectorAll('main img, dialog img, b').length"), 0)
        self.page.screenshot(name)

    def test_edit_stage_promote_and_roll_back(self):
        page, prefix = self.page, "/config/web/"
        self.apply(prefix, 4, "-m", MARKUP)
        self.open("releases")
        page.row(prefix, "Release 1", "ann", MARKUP)
        self.look("releases")
        page.click(prefix)
        page.click("Edit files")
        page.type("textarea", "name: web\nlisten: {host: [broken")
        page.see("Line 2", within=".code-errors")
        page.type("textarea", settings(0))
        page.click("Release to all")
        page.see("must be at least 1", "The files have errors")
        self.assertEqual(page.text(".gutter .wrong"), "2")
        self.look("release-edit")

        page.type("textarea", settings(8))
        for name, text in ("message", "more workers"), ("percent", "100"), ("labels", "zone=a"):
            page.type(f"input[name={name}]", text)
        page.click("Stage")
        page.see("- workers: 4", "+ workers: 8", within="dialog")
        self.look("release-review")
        self.confirm("Stage", "the instances with zone=a")
        page.see("Release 2 is staged")
        old, new = self.offered(prefix), self.offered(prefix, "&label=zone=a")
        self.assertEqual([old["files"]["app.yaml"], new["files"]["app.yaml"]], [settings(4), settings(8)])
        for name, zone, state in (("web-1", "a", {"running": new["id"]}), ("web-2", "b", {"running": old["id"]}),
                                  ("web-3", "a", {"running": old["id"], "refused": new["id"], "reason": MARKUP})):
            self.cluster.call("config/report", prefix=prefix, instance=name, labels={"zone": zone}, ttl=600, **state)
        page.row("web-3", "release 1", "refused", MARKUP)
        page.row("web-1", "release 2", "accepted")
        self.look("release")

        page.click("Promote")
        self.confirm("Promote", "all instances", "reported by 1 instance")
        page.row("Release 2", "in force", "more workers")
        self.assertEqual(self.offered(prefix)["id"], new["id"])
        page.click("Roll back to release 1")
        self.confirm("Roll back", "+ workers: 4")
        page.row("Release 3", "in force", "roll back to release 1")
        self.assertEqual(self.offered(prefix)["id"], old["id"])
        page.click("Release 3")
        page.see("Difference from release 2", "- workers: 8")
        self.look("release-difference")

    def test_create_a_configuration_and_release_another_to_it(self):
        page, prefix = self.page, "/prod/shop/"
        self.apply("/test/shop/", 5)
        self.open("releases")
        page.type("input[name=prefix]", "/prod/shop\n")
        page.see("Add a file to begin")
        page.type("input[name=file]", "motd\n")
        page.type("textarea", "production")
        page.click("Release to all")
        self.confirm("Release", "not checked: motd")
        page.row("Release 1", "in force")
        self.cluster.call("config/report", prefix=prefix, instance="i", running=self.offered(prefix)["id"], ttl=600)
        page.click("Compare")
        page.element(f"option[value='{b64('/test/shop/')}']").click()
        page.see("What release 1 of /test/shop/ would change", "- production", "+ workers: 5")
        page.type("input[name=keep]", "motd\n")
        page.see_no("- production")
        page.element("option[value=auto]").click()
        self.look("release-copy")
        page.click("Release its files here")
        self.confirm("Release", "in waves")
        page.row("Release 2", "staged", "copied from release 1 of /test/shop/")
        page.row("i", "pending")
        page.see("goes out in waves of 25%")
        self.look("release-rollout")
        self.assertEqual(self.offered(prefix, "&instance=i")["files"], {"app.yaml": settings(5), "motd": "production"})

    def test_two_people_edit_at_once(self):
        page, prefix = self.page, "/config/shared/"
        self.apply(prefix, 1)
        self.open("release-edit", prefix=prefix, file="app.yaml")
        page.type("textarea", settings(2))
        page.click("Cancel")
        page.click("Keep editing")
        page.click("Release to all")
        page.see("+ workers: 2", within="dialog")
        self.apply(prefix, 3, motd="theirs")
        page.click("Release")
        page.see("Somebody else has changed", "your draft is still here")
        self.assertEqual(self.offered(prefix)["files"]["app.yaml"], settings(3))
        page.click("Keep my edits on top of theirs")
        page.see_no("Somebody else")
        page.click("Release to all")
        self.confirm("Release", "somebody else's changes to app.yaml", "- workers: 3")
        page.row("Release 3", "in force")
        self.assertEqual(self.offered(prefix)["files"], {"app.yaml": settings(2), "motd": "theirs"})

    def test_abort_then_add_and_delete_files(self):
        page, prefix = self.page, "/config/files/"
        self.apply(prefix, 1)
        self.apply(prefix, 2, "--percent=10")
        self.open("release", prefix=prefix)
        page.click("Abort")
        self.confirm("Abort", "return to the release in force")
        page.row("Release 2", "aborted by console@127.0.0.1")
        page.click("Edit files")
        page.click("Delete file")
        self.choose(2)
        page.type("textarea", "a\nb\n")
        page.type("input[name=file]", "../outside\n")
        page.see("cannot be a file's name")
        page.click("Delete file")
        page.type("input[name=file]", "más/new.txt\n")
        page.click("Release to all")
        self.confirm("Release", "deleted", "más/new.txt")
        page.row("Release 3", "in force")
        self.assertEqual(self.offered(prefix)["files"], {"motd": "a\r\nb\r\n", "más/new.txt": ""})

    def test_the_member_enforces_the_schema_whatever_the_page_does(self):
        call, prefix = self.cluster.call, "/checked/web/"
        self.apply(prefix, 1)
        checked = call("config/console/check", key=b64(prefix + "app.yaml"), value=b64(settings("many")))
        self.assertEqual((checked["releases"], checked["problems"][0]["line"]), ([b64(prefix)], 2))
        for folder in "/checked/", prefix, prefix + "sub/":
            self.assertEqual(call("config/console/check", key=b64(folder), is_prefix=True)["releases"], [b64(prefix)])
        checked = call("config/console/check", key=b64("/loose.json"), value=b64("{\n\n]"))
        self.assertEqual((checked["releases"], checked["problems"][0]["line"]), ([], 3))
        seen = call("config/console/files", prefix=b64(prefix))["fingerprint"]
        for name, text, refusal in (("app.yaml", settings(0), "at least 1"), ("app.schema.json", "{}", "name of a schema"),
                                    ("app.yaml", "#" * 300000, "exceeds 256 KiB")):
            with self.assertRaisesRegex(AssertionError, refusal):
                edits = [{"name": b64(name), "value": b64(text)}]
                call("config/console/change", prefix=b64(prefix), action="edit", fingerprint=seen, edits=edits)
        self.assertEqual(self.offered(prefix)["release"], 1)


if __name__ == "__main__":
    unittest.main()
