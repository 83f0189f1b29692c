"""A restore keeps what is left of damaged states, and names what it loses (docs/outage.md, "From a damaged state")."""

import base64
import os
import pathlib
import random
import shutil

from harness import KEELCTL, b64, must, write
from members import copy_tree
from outage_test import OutageCase, kill, spoil_log
from with_log_test import restore

KEYS = [f"k{number}" for number in range(9)]


def value_of(key):
    """The value fills a block, and its end is too far in to get into the table's dictionary."""
    return random.Random(key).randbytes(10000)


def files_of(member):
    return {file: file.read_bytes() for file in pathlib.Path(member.name).rglob("*") if file.is_file()}


def tables_of(member):
    return sorted(pathlib.Path(member.name).glob("state/gen-*/*.sst"), key=lambda table: table.stat().st_size)


def count_tables(member):
    return len(list(pathlib.Path(member.name).glob("state/gen-*/*.sst")))


def flip(file, offset):
    content = bytearray(file.read_bytes())
    content[offset] ^= 0x5A
    file.write_bytes(content)


def spoil(member, text):
    table = max(table for table in tables_of(member) if text in table.read_bytes())
    flip(table, table.read_bytes().index(text))


def spoil_value(member, key):
    spoil(member, value_of(key)[9000:9020])


def salvage(member, *flags, log=""):
    return restore(member, "snapshot", "restore", member.name, *flags, log=log)


class DamagedStateTest(OutageCase):
    def fill(self, count, *flags):
        """Returns running members that have KEYS in their tables. The compaction keeps a restore from going back."""
        members = self.launch(*self.static(count, *flags))
        self.put(members[0], "first")
        members[0].do("compaction", "2")
        for key in KEYS:
            members[0].call("kv/put", key=b64(key), value=b64(value_of(key)))
        self.assertTrue(all(self.has(member, KEYS[-1]) for member in members))
        for member in members:
            member.stop()
        return self.launch(*members)

    def crash(self, *members):
        """Leaves the key `kept` only in the logs."""
        self.put(members[0])
        self.assertTrue(all(map(self.has, members)))
        kill(*members)

    def wrong_keys(self, member):
        self.ready(member)
        pairs = member.call("kv/range", key=b64("k"), range_end=b64("l"))["kvs"]
        found = {base64.b64decode(pair["key"]).decode(): base64.b64decode(pair.get("value", "")) for pair in pairs}
        expected = {"kept": b"", **{key: value_of(key) for key in KEYS}}
        return sorted(key for key in {*found, *expected} if found.get(key) != expected.get(key))

    def test_a_single_member_loses_only_the_damaged_block_and_only_with_consent(self):
        (a,) = self.fill(1)
        self.crash(a)
        spoil_value(a, "k4")
        self.refuses(a, "run `keelctl snapshot restore` on the data directory")
        files = files_of(a)
        self.assertRegex(salvage(a), r"damage in \d+.sst: writes of the revisions 6 to 7 may be lost.* --skip-damaged")
        self.assertIn("restored 10 keys", salvage(a, "--skip-damaged"))
        self.assertEqual(files_of(a), files)
        self.assertEqual(self.wrong_keys(*self.launch(a)), ["k4"])
        self.assertIn("compacted", a.ctl("get", "k1", "--rev=5").text)
        a.do("scrub")

    def test_members_with_different_damage_lose_nothing(self):
        a, b, c = members = self.fill(3)
        self.crash(*members)
        for member, key in zip(members, ("k1", "k4", "k7")):
            spoil_value(member, key)
            member.launch()
        self.advice(r"on the data directory of \S+, with .*--fill-from for any backup and for the directory", *members)
        self.assertIn("a member runs on", restore(a, "snapshot", "restore", b.name, log=""))
        kill(*members)
        for member in members:
            said = restore(member, "snapshot", "restore", a.name, f"--fill-from={b.name}", log=c.name)
            self.assertIn("all keys are restored", said)
        self.assertEqual([self.wrong_keys(member) for member in self.launch(*members)], [[], [], []])

    def test_a_log_that_ends_at_damage_does_not_hide_the_damaged_state(self):
        a, b, _ = members = self.fill(3)
        self.crash(*members)
        for member, key in (a, "k1"), (b, "k4"):
            spoil_value(member, key)
            spoil_log(member, value_of("k0")[:50])
            member.launch()
        self.advice("or if it warns of later entries and the next step keeps more, run `keelctl snapshot restore` on", a, b)
        kill(a, b)
        self.assertIn("a member's directory may keep more", restore(a, "restore", log=a.name))

    def test_an_old_backup_fills_an_encrypted_state(self):
        write("key", b64(os.urandom(32)))
        (a,) = self.fill(1, "--encryption-key-file=key")
        a.do("snapshot", "save", "backup")
        a.do("namespace", "set", "k", "--max-keys=100")
        self.crash(a)
        flip(tables_of(a)[-1], 50000)
        self.assertIn("is encrypted", salvage(a, "--skip-damaged"))
        self.assertIn("all keys are restored", salvage(a, "--encryption-key-file=key", "--fill-from=backup"))
        self.assertEqual(self.wrong_keys(*self.launch(a)), [])

    def test_the_index_names_the_keys_of_a_block_that_the_member_has_found_damaged(self):
        (a,) = self.fill(1)
        a.call("kv/put", key=b64("k1"), value=b64(value_of("later")))
        self.put(a)
        a.stop()
        self.launch(a)
        spoil_value(a, "k4")
        spoil_value(a, "later")
        self.assertIn("is damaged", a.ctl("scrub").text)
        a.stop()
        self.assertIn("missing: k4\nolder value: k1\n", salvage(a, "--skip-damaged"))

    def test_the_log_makes_up_for_the_last_table_of_meta(self):
        (a,) = self.fill(1)
        self.crash(a)
        spoil(a, b"point")
        self.assertIn("users, roles and namespaces may be missing", salvage(a))
        self.assertIn("replayed the log", salvage(a, "--skip-damaged"))
        self.assertEqual(self.wrong_keys(*self.launch(a)), [])

    def test_the_refusal_names_the_keys_that_a_lost_lease_costs(self):
        (a,) = self.fill(1)
        a.stop()  # RocksDB now merges the tables of meta, so it will leave the next two apart.
        self.launch(a)
        self.wait(lambda: count_tables(a) == 2)
        lease = int.from_bytes(b"mylease!", "big")
        a.call("lease/grant", ID=str(lease), TTL=3000)
        for key in "flushed", "rewritten":
            a.call("kv/put", key=b64(key), lease=str(lease))
        a.do("snapshot", "save", "first")  # That flushes the state.
        self.put(a)
        a.do("snapshot", "save", "second")
        a.call("kv/put", key=b64("k1"), lease=str(lease))
        self.put(a, "rewritten")
        kill(a)
        spoil(a, b"mylease!")
        self.assertRegex(salvage(a), r"among the affected keys are flushed, k1\. .* --skip-damaged")
        self.assertRegex(salvage(a, "--skip-damaged"), "(?s)another outcome.*missing: flushed\nrefused write: k1\n")

    def test_a_lost_last_table_does_not_make_a_source_seem_ahead(self):
        (a,) = self.fill(1)
        self.crash(a)
        copy_tree(a.name, "copy")
        for table in pathlib.Path("copy").glob("state/gen-*/*.sst"):
            os.truncate(table, 100)
        spoil_value(a, "k4")
        self.assertIn("restored 10 keys", salvage(a, "--skip-damaged", "--fill-from=copy"))

    def test_a_damaged_end_of_a_table_is_repaired_like_other_damage(self):
        a, _, _ = self.fill(3)
        a.stop()
        table = tables_of(a)[-1]
        content = bytearray(table.read_bytes())
        content[content.rindex(b"\0\0\0\0\1\0\0\0\0", 0, content.rindex(b"fullfilter")) + 7] = 0xFF
        table.write_bytes(content)
        self.launch(a)
        self.assertEqual(self.wrong_keys(a), ["kept"])

    def test_a_stop_just_after_a_scrub_keeps_its_finding(self):
        for _ in range(5):
            (a,) = self.fill(1)
            spoil_value(a, "k4")
            self.assertIn("is damaged", a.ctl("scrub").text)
            a.stop()
            self.assertTrue(os.path.exists(f"{a.name}/DAMAGE"))

    def test_the_files_current_cost_nothing(self):
        (a,) = self.fill(1)
        self.crash(a)
        for current in pathlib.Path(a.name).glob("state/**/CURRENT"):
            content = current.read_bytes()
            for spoil_file in current.unlink, lambda current=current: current.write_bytes(b"x"):
                spoil_file()
                files = files_of(a)
                self.assertIn("restored 11 keys", salvage(a), current)
                self.assertEqual(files_of(a), files)
                shutil.rmtree(f"{a.name}.restored")
            current.write_bytes(content)
        self.assertIn("only a part of a state", restore(a, "snapshot", "restore", f"{a.name}/state/gen-1", log=""))

    def test_the_refusal_names_the_ways_that_lose_less(self):
        (a,) = self.fill(1)
        self.crash(a)
        spoil(a, b"point")
        copy_tree(a.name, "better")
        for table in tables_of(a)[:-1]:
            table.unlink()
        self.assertRegex(salvage(a, "--fill-from=better"), "The log has never been truncated.* better still has its place")
        self.assertIn("restored 11 keys", restore(a, "restore", log=a.name))

    def test_the_keys_outlast_all_of_meta(self):
        (a,) = self.fill(1)
        self.crash(a)
        for table in tables_of(a)[:-1]:
            table.unlink()
        a.launch()
        self.advice("mount the state.* run `keelctl snapshot restore` on the data directory", a)
        a.stop()
        self.assertIn("any writes after revision 11 are lost", salvage(a, "--skip-damaged"))
        self.assertEqual(self.wrong_keys(*self.launch(a)), ["kept"])

    def test_damage_anywhere_in_the_manifest_costs_no_key(self):
        (a,) = self.fill(1)
        self.crash(a)
        (manifest,) = pathlib.Path(a.name).glob("state/gen-*/MANIFEST-*")
        content = manifest.read_bytes()
        for offset in range(0, len(content), len(content) // 7):
            for spoilt in content[:offset], content[:offset] + b"\xa5" + content[offset + 1 :]:
                manifest.write_bytes(spoilt)
                self.assertIn("restored 11 keys", salvage(a, "--skip-damaged"), offset)
                shutil.rmtree(f"{a.name}.restored")

    def test_a_cut_manifest_does_not_pass_for_an_earlier_state(self):
        (a,) = self.launch(*self.static(1))
        for key in KEYS[:2]:
            self.put(a, key)
        (manifest,) = pathlib.Path(a.name).glob("state/gen-*/MANIFEST-*")
        before = manifest.stat().st_size
        a.do("snapshot", "save", "backup")  # That flushes the state.
        kill(a)
        os.truncate(manifest, before)
        self.assertIn("restored 2 keys", salvage(a))
        shutil.rmtree(f"{a.name}.restored")
        self.assertIn("damage in the manifest", restore(a, "snapshot", "restore", f"{a.name}/state", log=""))
        self.assertIn("restored 2 keys", restore(a, "snapshot", "restore", f"{a.name}/state", "--skip-damaged", log=""))

    def test_a_source_with_later_writes_and_another_key_is_not_passed_over(self):
        a, b, c = members = self.static(3, "--encryption-key-file={name}.key")
        for member in members:
            write(f"{member.name}.key", b64(os.urandom(32)))
        self.put(self.launch(*members)[0], "first")
        self.assertTrue(self.has(c, "first"))
        c.stop()
        self.crash(a, b)
        flags = f"--encryption-key-file={c.name}.key", f"--encryption-old-key-file={a.name}.key", f"--fill-from={a.name}"
        self.assertIn("add that one with --encryption-old-key-file", salvage(c, flags[0], log=a.name))
        self.assertIn("reaches further than the result", salvage(c, *flags))
        self.assertIn("restored 2 keys", salvage(c, *flags, log=a.name))

    def test_a_lost_root_denies_no_write_of_the_log_and_can_be_reset(self):
        (a,) = self.launch(*self.static(1))
        a.enable_auth()
        # The fourth table of meta makes RocksDB merge them, so root and the last settings end up in different ones.
        for user in "carl", "dora", "eve":
            self.wait(lambda: count_tables(a) < 4)
            a.do("--user=root:pw", "user", "add", f"{user}:pw")
            a.stop()
            self.launch(a)
        a.do("--user=root:pw", "put", "kept", "")
        kill(a)
        spoil(a, b"ann/")
        self.assertIn("the password of root is lost", salvage(a, "--skip-damaged"))
        must(KEELCTL, "auth", "reset-root", f"--data-dir={a.name}.restored", stdin=b"new\n")
        self.launch(a)
        self.wait(lambda: "the password of root has been reset" in a.log())
        self.assertNotEqual(a.ctl("get", "kept").returncode, 0)
        self.assertIn("kept", a.do("--user=root:new", "get", "kept"))

    def test_members_that_have_lost_different_keys_form_no_cluster(self):
        a, _ = members = self.fill(2)
        self.crash(*members)
        for member, key in zip(members, ("k1", "k4")):
            spoil_value(member, key)
            self.assertIn("restored 10 keys", salvage(member, "--skip-damaged"))
            member.launch()
        self.says(a, "1 of the 2 initial members are new and have the same initial state")

    def test_a_source_with_sound_meta_is_the_one_to_restore(self):
        (a,) = self.fill(1)
        a.do("snapshot", "save", "backup")
        self.crash(a)
        next(pathlib.Path(a.name).glob("state/gen-*/MANIFEST-*")).unlink()
        self.assertIn("but backup has not", salvage(a, "--skip-damaged", "--fill-from=backup"))
        self.assertIn("restored 11 keys", restore(a, "snapshot", "restore", "backup", log=a.name))

    def test_the_log_stands_in_for_the_last_table(self):
        (a,) = self.fill(1)
        a.stop()  # RocksDB now merges the tables of meta, so it will leave the next one apart.
        self.launch(a)
        self.wait(lambda: count_tables(a) == 2)
        self.put(a)
        a.stop()
        max(table for table in tables_of(a) if b"point" not in table.read_bytes()).unlink()
        self.assertIn("all keys are restored", salvage(a))
        self.assertEqual(self.wrong_keys(*self.launch(a)), [])

    def test_the_flags_refuse_what_they_cannot_mend(self):
        (a,) = self.fill(1)
        (stranger,) = self.launch(*self.static(1))
        self.put(stranger)
        a.do("snapshot", "save", "backup")
        a.stop()
        spoil_value(a, "k4")
        self.assertIn("need a member's directory", restore(a, "snapshot", "restore", "backup", "--skip-damaged", log=""))
        self.assertIn("a member runs on", salvage(a, f"--fill-from={stranger.name}"))
        stranger.stop()
        self.assertIn("have different histories", salvage(a, f"--fill-from={stranger.name}", "--skip-damaged"))
