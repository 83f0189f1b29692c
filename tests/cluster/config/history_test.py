"""The history of releases, and its records."""

import hashlib
import json

from config_case import ConfigCase, workers
from harness import b64

HISTORY = "/keel/config/previous//c/.history/"


class History(ConfigCase):
    def revision(self):
        return int(self.server.call("kv/range", key=b64("any"))["header"]["revision"])

    def compact(self):
        self.server.do("compaction", str(self.revision()))

    def files(self):
        return json.loads(self.server.get("/v3/config/release?prefix=/c/")[1])["files"]

    def value(self, key):
        return self.server.do("get", key, "--print-value-only").removesuffix("\n")

    def test_a_short_prefix_spares_the_configurations_below_it(self):
        self.apply(workers(1))
        self.apply({f"{folder}/a": "" for folder in range(70)})
        self.prepare(workers(2))
        self.refused("lies inside the configuration /c/;", "apply", "conf", "/c/team/web/")
        self.server.do("config", "apply", "conf", "/c/team/web/", "--force")
        for words in ("apply", "conf", "/c/"), ("apply", "conf", "/c/team", "--dry-run"), ("rollback", "/c/", "--to=1"):
            self.refused("/c/team/web/ is a configuration of its own", *words)
        self.server.do("config", "apply", "conf", "/d/new/", "--percent=10")
        self.refused("/d/new/ is a configuration of its own", "abort", "/d/")
        self.assertEqual(self.value("/c/team/web/app.json"), workers(2)["app.json"])
        self.apply(workers(3), "--force")
        self.assertEqual(self.files(), workers(3))

    def test_the_log_and_its_rollbacks_outlive_a_compaction(self):
        self.apply({**workers(1), "schema.json": "{}"}, "-m", "first", "--author=ann")
        self.apply(workers(2), "--percent=10", "-m", "second", "--author=bob")
        self.apply(workers(2), "--percent=50")
        self.config("p")
        self.apply(workers(3), "--percent=10")
        self.refused("config abort", "rollback", "/c/", "--to=1")
        self.config("abort")
        self.compact()
        self.assertRegex(self.config("log", "2"), r'(?s)^release 2  in force  \S+Z  bob\n    second\n.*-{"workers": 1}.*\+{"workers": 2}')
        self.refused("never in force", "rollback", "/c/", "--to=3")
        for number in "9", "0", "":
            self.refused("no release", "rollback", "/c/", "--to", number)
        self.config("r", "--to=1")
        self.assertEqual(self.files(), workers(1))
        self.assertIn("+++ /c/schema.json", self.config("log", "4"))
        self.assertEqual(self.history("number", "state", "base"), [(1, "released", 0), (2, "released", 1), (3, "aborted", 2), (4, "released", 2)])
        self.assertIn("changes only schemas", self.apply({**workers(1), "schema.json": "true"}))

    def test_the_records_of_version_0_2_and_edits_by_hand_enter_the_history(self):
        self.server.do("put", "/c/a", "new")
        self.server.do("put", "/keel/config/previous//c/", "1\n4:/c/a3:old")
        self.config("rollback")
        self.assertEqual(self.files(), {"a": "old"})
        self.assertEqual(self.value("/keel/config/previous//c/"), "3\n4:/c/a3:new")
        self.server.do("put", "/keel/config/staged//c/a", '{"deleted":false,"labels":{},"percent":10.0,"seed":"/c/"}\nstaged')
        self.config("promote")
        self.server.do("put", "/c/b", "by hand")
        self.assertIn("edited since release 3", self.config("log"))
        self.config("rollback", "--to=1")
        self.assertEqual(self.files(), {"a": "new"})
        self.config("rollback", "--to=4")
        self.assertEqual(self.files(), {"a": "staged", "b": "by hand"})

    def test_the_exact_records_and_damaged_ones(self):
        self.apply({"a": "1"}, "--author=ann", "-m", "why")
        files, none = (hashlib.sha256(text).hexdigest()[:16] for text in (b"1:a1:1", b""))
        self.assertEqual(json.loads(self.value(HISTORY + "head")), {"format": 1, files: 1})
        self.assertEqual(self.value(f"{HISTORY}data/0000000001/{files}/00000"), "1:a1:1")
        self.assertRegex(self.value(HISTORY + "log/0000000001"),
                         f'^{{"author":"ann","base":0,"bytes":6,"id":"{files}","message":"why","note":"","number":1,'
                         f'"schemas_id":"{none}","state":"released","time":"[-0-9]{{10}}T[:0-9]{{8}}Z"}}$')
        self.server.do("put", f"{HISTORY}data/0000000001/{files}/00000", "1:a1:2")
        self.refused("changed or deleted", "rollback", "/c/", "--to=1")
        self.server.do("put", HISTORY + "log/0000000001", "[" * 100000)
        self.refused("delete that key", "log", "/c/")
        self.assertIn("delete that key", self.server.call("config/console/state", prefix=b64("/c/"))["message"])
        self.server.do("put", HISTORY + "head", '{"format":2}')
        self.refused("use a later Keel", "apply", "conf", "/c/")

    def test_thousands_of_files_change_in_one_revision(self):
        first = {f"{i % 10}/{i}": "1" for i in range(2000)}
        self.apply(first)
        self.apply(dict.fromkeys(list(first)[500:], "2"), "--percent=10")
        before = self.revision()
        self.config("promote")
        self.assertEqual((self.revision(), len(self.files())), (before + 1, 1500))
        self.config("rollback", "--to=1")
        self.assertEqual(self.files(), first)

    def test_a_configuration_may_be_larger_than_a_request(self):
        first = {"a": "a" * 1200000}
        self.apply(first)
        self.apply({**first, "b": "b" * 1200000})
        self.apply({**first, "b": "c" * 1200000})
        self.compact()
        self.config("rollback")
        self.assertTrue(self.files() == {**first, "b": "b" * 1200000})
