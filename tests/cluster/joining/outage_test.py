"""Accidents that operators have lose no write, and stop no cluster for longer than they last (docs/outage.md)."""

import glob
import json
import os
import pathlib
import re
import resource
import shutil
import time

from harness import (
    KEELCTL,
    Server,
    b64,
    introduce,
    must,
    remove_note,
    run,
    serving,
    write,
)
from members import JoinCase, copy_tree, listed, lose

QUICK = "--election-timeout=500", "--heartbeat-interval=50"


def kill(*members):
    for member in members:
        member.process.kill()
        member.process.wait()


def cut_tables(member):
    for table in glob.glob(f"{member.name}/state/gen-*/*.sst"):
        os.truncate(table, os.path.getsize(table) - 8)


def spoil_log(member, text):
    for segment in pathlib.Path(member.name, "log").glob("0*.log"):
        segment.write_bytes(segment.read_bytes().replace(text, text.lower()))


def set_aside():
    return glob.glob("**/damaged-*", recursive=True) + glob.glob("**/former-*", recursive=True)


def accept_any_loss(archive="archive"):
    """A loss that has no note yet takes two runs."""
    return any(run(KEELCTL, "archive", "accept-loss", archive).returncode == 0 for _ in range(2))


def prune_with_consent(archive="archive", retention="1ms"):
    """Returns the output of the first prune that no loss holds back."""
    while (done := run(KEELCTL, "archive", "prune", archive, f"--retention={retention}")).returncode != 0:
        assert accept_any_loss(archive), done.text
    return done.text


class OutageCase(JoinCase):
    def static(self, count, *flags):
        return introduce([Server(self, *QUICK, *flags) for _ in range(count)])

    def put(self, member, key="kept"):
        self.wait(lambda: "header" in member.call("kv/put", key=b64(key)))

    def has(self, member, key="kept"):
        self.ready(member)
        return bool(member.do("get", key))

    def advice(self, pattern, *members):
        endpoints = ",".join(member.url for member in members)
        doctor = (KEELCTL, f"--endpoints={endpoints}", "--command-timeout=1s", "doctor")
        return self.wait(lambda: re.search(pattern, run(*doctor).text), describe=lambda: run(*doctor).text)

    def token_despite_archive(self, member):
        """Returns the flag with which a stopped member recovers although its archive has later writes."""
        member.launch()
        token = self.advice(r"Only if the archive is unusable.*(--recover=\S+)", member)[1]
        member.stop()
        return token

    def refuses(self, member, text):
        self.assertFalse(member.start())
        self.assertIn(text, member.log().splitlines()[-1])


class PassingFaultTest(OutageCase):
    def test_status_shows_no_older_revision_during_a_long_replay(self):
        (a,) = self.launch(*self.static(1))
        for batch in range(50):
            a.call("kv/txn", success=[{"request_put": {"key": b64(f"k{batch}/{each}")}} for each in range(100)])
        slow = [{"key": b64("k"), "range_end": b64("l"), "target": "VALUE", "value": ""}] * 100
        end = time.monotonic() + 3
        while time.monotonic() < end:
            revision = a.call("kv/txn", compare=slow, success=[{"request_put": {"key": b64("k")}}])["header"]["revision"]
        a.do("lease", "grant", "60")  # Its record in the log says that the writes before it are committed.
        kill(a)
        a.launch()
        status = self.wait(lambda: re.search(r'"revision":(\d+)', a.ctl("endpoint", "status", "-w", "json").text))
        self.assertEqual(status[1], revision)

    def test_late_swapped_and_unreadable_volumes_need_no_command(self):
        a, b, c = members = self.launch(*self.static(3, "--wal-dir={name}.wal"))
        self.put(a)
        for places, text in ("{}.wal", "mount the log"), ("{}/state", "mount the state"):
            kill(*members)
            for member in members:
                os.rename(places.format(member.name), member.name + ".away")
                member.launch()
            self.advice(text, *members)
            self.assertEqual(a.send("maintenance/status").getresponse().status, 503)
            for member in members:
                os.rename(member.name + ".away", places.format(member.name))
            self.ready(*members)
        self.assertEqual(set_aside(), [])

        kill(*members)
        swap = f"mv {a.name}.wal t && mv {b.name}.wal {a.name}.wal && mv t {b.name}.wal"
        run("sh", "-c", swap)
        current = f"{c.name}/state/CURRENT"
        os.rename(current, "current")
        os.symlink("CURRENT", current)  # Not even root can read a link to itself.
        for member, text in (a, "belongs to another member"), (b, "belongs to another member"), (c, "Too many levels"):
            member.launch()
            self.says(member, text)
        run("sh", "-c", swap)
        os.rename("current", current)
        self.assertTrue(all(map(self.has, members)))
        self.assertEqual(set_aside(), [])

    def test_a_volume_that_vanishes_under_a_single_member_is_awaited(self):
        (a,) = self.launch(*self.static(1, "--scrub-interval=200ms"))
        self.put(a)
        os.rename(f"{a.name}/log", "log")
        self.says(a, "it waits for the volume")
        os.rename(a.name, "away")
        self.says(a, "has disappeared")
        os.rename("log", "away/log")
        os.rename("away", a.name)
        self.ready(a)
        manifest = max(glob.glob(f"{a.name}/state/gen-*/MANIFEST-*"))
        os.rename(manifest, "manifest")
        self.says(a, "the state of this member is missing")
        os.rename("manifest", manifest)
        self.assertTrue(self.has(a))

    def test_a_volume_that_arrives_after_the_start_is_served_and_not_overwritten(self):
        (a,) = self.launch(*self.static(1))
        self.put(a)
        a.stop()
        os.rename(a.name, "volume")
        self.launch(a)
        self.put(a, "below")
        a.pause()
        os.rename(a.name, "below")
        os.rename("volume", a.name)
        a.resume()
        self.wait(lambda: "restarting the member" in a.log())
        self.assertTrue(self.has(a))
        a.stop()
        a.set("--data-dir=below")
        self.launch(a)
        self.assertTrue(self.has(a, "below"))

    def test_a_running_member_does_not_go_on_from_an_older_copy(self):
        def paused(command):
            a.pause()
            self.assertEqual(run("sh", "-c", command).returncode, 0)
            a.resume()

        (a,) = self.launch(*self.static(1))
        for key, part in ("whole", a.name), ("log", a.name + "/log"):
            a.stop()
            copy_tree(part, key)
            self.launch(a)
            self.put(a, key)
            swap = f"mv {part} between && mv {key} {part} && mv between {key}"
            paused(swap)
            self.says(a, f"{part} has been mounted over or exchanged, and is an older copy")
            a.kill()
            a.launch()
            self.wait(lambda: "has been mounted over or exchanged" in a.log()[a.log_start:])
            a.kill()
            run("sh", "-c", swap)
            self.launch(a)
            self.assertTrue(self.has(a, key))

    def test_a_log_that_returns_after_its_repair_needs_no_command(self):
        a, b, _ = self.launch(*self.static(3, "--wal-dir={name}.wal"))
        a.stop()
        os.rename(f"{a.name}.wal", "late")
        os.mkdir(f"{a.name}.wal")
        self.put(*self.launch(a))
        a.pause()
        os.rename(f"{a.name}.wal", "covered")
        os.rename("late", f"{a.name}.wal")
        a.resume()
        self.wait(lambda: a.log().count("has been repaired") == 2)
        kill(b)
        self.assertTrue(self.has(a))

    def test_an_archive_that_is_exchanged_for_an_older_one_gets_a_new_base(self):
        def archive(key):
            revision = a.call("kv/put", key=b64(key))["header"]["revision"]
            self.wait(lambda: a.metric("keel_archive_lag_seconds") == 0)
            return revision

        (a,) = self.launch(*self.static(1, "--archive-dir=archive", "--archive-interval=100ms"))
        archive("early")
        a.stop()
        os.rename("archive", "volume")
        self.launch(a)
        archive("hidden")
        a.stop()
        shutil.rmtree("archive")
        os.rename("volume", "archive")
        self.launch(a)
        self.wait(lambda: "the archive has lost" in a.log()[a.log_start:])
        revision = archive("late")
        self.wait(lambda: a.ctl("restore", "--from=archive", f"--to-revision={revision}", "--data-dir=restored").returncode == 0)

    def test_a_small_file_that_is_put_back_makes_no_older_copy(self):
        (a,) = self.launch(*self.static(1))
        self.put(a)
        for name in "MEMBER", "JOIN":
            a.stop()
            os.rename(f"{a.name}/{name}", name)
            self.launch(a)
            a.stop()
            os.rename(name, f"{a.name}/{name}")
            self.launch(a)
            self.assertEqual(a.call("kv/range", key=b64("kept"))["header"]["revision"], "2")

    def test_the_advice_waits_for_a_member_that_cannot_read_who_it_is(self):
        a, b, c = self.launch(*self.static(3))
        kill(a, b)
        os.rename(f"{a.name}/JOIN", "JOIN")
        os.symlink("JOIN", f"{a.name}/JOIN")
        a.launch()
        self.advice(f"mend the cause that is named in the log of {a.name}", c)
        kill(a)
        a.launch(env={"CACHE_DIRECTORY": os.path.abspath("no notes")})
        self.advice("cannot use its files, and may hold later writes", a, c)
        os.rename("JOIN", f"{a.name}/JOIN")
        self.ready(a, c)

    def test_a_running_member_outlasts_a_lack_of_descriptors(self):
        a, b, c = self.launch(*self.static(3))
        limits = resource.prlimit(a.process.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(a.process.pid, resource.RLIMIT_NOFILE, (3, limits[1]))
        kill(b, c)
        self.wait(lambda: "the quorum is lost" in a.log() or a.process.poll() is not None)
        self.assertIsNone(a.process.poll(), a.log())
        resource.prlimit(a.process.pid, resource.RLIMIT_NOFILE, limits)
        self.put(*self.launch(b))

    def test_a_flush_without_descriptors_ends_no_member(self):
        (a,) = self.launch(*self.static(1))
        self.put(a)
        connection = a.connect()
        a.get("/livez", over=connection)
        limits = resource.prlimit(a.process.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(a.process.pid, resource.RLIMIT_NOFILE, (3, limits[1]))
        with self.assertRaises(OSError):
            for _ in range(1000):
                connection.request("POST", "/v3/kv/put", json.dumps({"key": b64("large"), "value": b64(bytes(1 << 20))}))
                connection.getresponse().read()
        self.wait(lambda: "raise the limit" in a.log() or a.process.poll() is not None)
        self.assertIsNone(a.process.poll(), a.log())
        resource.prlimit(a.process.pid, resource.RLIMIT_NOFILE, limits)
        self.assertTrue(self.has(a))

    def test_every_low_limit_on_descriptors_is_named(self):
        (a,) = self.static(1)
        limit = 8
        while not a.start("prlimit", f"--nofile={limit}"):
            self.assertEqual(a.process.returncode, 1, a.log())
            self.assertIn("raise the limit", a.log().splitlines()[-1])
            limit += 12

    def test_the_limits_on_threads_and_on_the_size_of_files_are_named(self):
        # Root is exempt from the limit on processes, but no thread gets a stack that exceeds the address space.
        for limits, text in ("--fsize=1000000", "File too large"), (f"--as={1 << 34} --stack={1 << 35}", "cannot start a thread"):
            (a,) = self.static(1)
            self.assertFalse(a.start("prlimit", *limits.split()))
            self.assertEqual(a.process.returncode, 1, a.log())
            self.assertIn(text, a.log().splitlines()[-1])

    def test_the_only_log_with_a_write_outlives_its_state(self):
        a, b, c = self.launch(*self.static(3))
        c.stop()
        self.put(a)
        lose(a)
        b.stop()
        cut_tables(b)
        self.launch(b, c)
        self.assertTrue(self.has(c))
        self.assertEqual(set_aside(), [f"{b.name}/state/damaged-1"])


class ConsentTest(OutageCase):
    def test_an_unused_token_ends_with_its_outage(self):
        a, b, c = self.launch(*self.members(3, *QUICK, "--recover-file=token"))
        for member in a, b:
            member.pause()
        token = self.advice(r"write (\S+) into token of n11", c)[1]
        for member in a, b:
            member.resume()
        self.ready(a, b, c)
        c.stop()
        write("token", token)
        self.put(a)
        kill(a, b)
        c.launch()
        self.says(c, "the token that is set now is another one")
        self.launch(a, b)
        self.assertTrue(self.has(c))
        self.assertEqual(set_aside(), [])

    def test_force_new_cluster_overrules_no_majority_and_counts_once(self):
        a, b, c = self.launch(*self.static(3))
        c.stop()
        self.put(a)
        c.set("--force-new-cluster")
        self.launch(c)
        self.assertEqual((self.has(c), len(listed(c))), (True, 3))
        kill(a, b, c)
        os.remove(f"{c.name}/JOIN")  # The note of its volumes remembers the flag too.
        c.launch()
        self.says(c, "because the last start had it too")

        # The majority is only cut off while the member is recovered.
        self.launch(a, b)
        for member in a, b:
            member.pause()
        c.set(self.advice(r"--recover=\S+", c)[0])
        c.stop()
        self.launch(c)
        for member in a, b:
            member.resume()
        self.assertEqual(c.process.wait(120), 1)
        self.assertIn("two majorities serve", c.log())
        self.put(a)
        self.assertEqual((len(listed(a)), set_aside()), (3, []))
        self.advice("its data is from another founding", a, b)
        kill(a, b)
        c.launch()
        c.set(self.advice(r"(?s)has stopped for another side.*(--recover=\S+)", c)[1])
        c.stop()
        self.launch(c)
        a.launch()
        self.advice("may hold writes that this cluster lacks", c)

    def test_the_advice_joins_one_members_state_with_anothers_damaged_log(self):
        a, b, c = self.launch(*self.static(3))
        self.put(a, "EARLY")
        self.assertTrue(self.has(c, "EARLY"))
        kill(c)
        self.put(a)
        self.put(a, "LAST")
        kill(a, b)
        spoil_log(b, b"LAST")
        cut_tables(b)
        spoil_log(c, b"EARLY")
        b.launch()
        c.launch()
        for member in b, c:
            member.set(self.advice(rf"restart {member.name} with (--accept-data-loss=\S+)", b, c)[1])
            member.stop()
            member.launch()
        self.assertTrue(self.has(c) and self.has(c, "EARLY"))

    def test_force_new_cluster_is_refused_beside_members_that_it_cannot_ask(self):
        a, b, c = self.launch(*self.members(3, *QUICK))
        self.put(a)
        c.stop()
        write("other", "the-secret-of-another-cluster\n")

        def forced(*flags, **options):
            """Returns a forced start on a copy of the third member's directory."""
            member = Server(self, *QUICK, "--force-new-cluster", *flags, **options)
            copy_tree(c.name, member.name)
            return member

        self.refuses(forced(), "TLS with it fails")
        self.refuses(forced("--join-secret-file=other", peer_scheme="https"), "TLS with it fails")
        kill(a, b)
        self.assertTrue(self.has(*self.launch(forced())))

    def test_a_token_is_ignored_beside_a_majority_that_cannot_be_asked(self):
        a, b, c = self.launch(*self.members(3, *QUICK))
        kill(a, b, c)
        write("other", "the-secret-of-another-cluster\n")
        a.launch()
        c.set("--join-secret-file=other")
        c.launch()
        c.set(self.advice(rf"mend the TLS settings, which fail with {a.peer_url}.* (--recover=\S+)", c)[1])
        c.stop()
        b.launch()
        self.ready(a, b)
        c.launch()
        self.says(c, "ignoring the token")
        self.assertNotIn("--recover=", self.advice("a majority may serve at", c).string)

    def test_force_new_cluster_is_refused_beside_members_that_refuse_its_certificate(self):
        for words in "ca", "member good", "member other":
            must(KEELCTL, "cert", *words.split())
        flags = *QUICK, *serving("good", "peer-"), "--peer-cert-allowed-cn=good"
        _, _, c = self.launch(*introduce([Server(self, *flags, peer_scheme="https") for _ in range(3)]))
        c.stop()
        c.set(*serving("other", "peer-"), "--peer-cert-allowed-cn=good,other", "--force-new-cluster")
        self.refuses(c, "TLS with it fails")

    def test_force_new_cluster_is_spent_by_a_start_whose_settings_are_refused(self):
        (a,) = self.launch(*self.static(1))
        forced = [*a.argv(), "--force-new-cluster"]
        settings = "".join(f"{name}: {value}\n" for name, value in a.settings.items())
        write("broken.yaml", f"log-level: [info\n{settings}force-new-cluster: true\n")
        write("refused.yaml", f"quota-backend-bytes: much\n{settings}force-new-cluster: true\n")
        write("unsure.yaml", f"{settings}force-new-cluster: sure\n")
        program = a.argv()[0]
        for argv in ([program, "--misspelt", "value", *forced[1:]], [*forced, "--quota-backend-bytes=much"], [*forced, "--audit-reads"],
                     [*forced, "--certs-dir=late"], [*forced, "--join=127.0.0.1"], [*forced, "--log-outputs=/dev/null/log"], [program, "--config-file=broken.yaml"],
                     [program, "--config-file", "refused.yaml"], ["env", "ETCD_FORCE_NEW_CLUSTER=true", *a.argv(), "--misspelt"],
                     [program, "--config-file=unsure.yaml"], ["env", "ETCD_FORCE_NEW_CLUSTER=sure", *a.argv()], [*a.argv(), "--force-new-cluster=sure"]):
            with self.subTest(argv=argv):
                a.stop()
                for other_purpose in "--check", "--drill":
                    self.assertNotIn("has used --force-new-cluster up", run(*argv, other_purpose).text)
                self.assertIn("has used --force-new-cluster up", run(*argv).text)
                self.assertIn("the last start had it too", run(*argv).text)
            self.launch(a)

    def test_a_check_foresees_flags_that_do_not_fit_the_directory(self):
        def check(member, *flags):
            return run(*member.argv(), *flags, "--check")

        (single,) = self.launch(*self.static(1))
        a, b, _ = self.launch(*self.static(3))
        self.put(single)
        self.wait(lambda: os.path.exists(f"{single.name}/ADVERTISED"))
        for member, flag, text in (single, "--initial-cluster-token=other", "but the flags describe cluster"), (a, f"--data-dir={b.name}", "belongs to member"):
            self.assertEqual(check(member).returncode, 0)
            member.stop()
            done = check(member, flag)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn(text, done.text)
        self.assertEqual(check(a, "--initial-cluster-token=other").returncode, 0)  # Its peers would vouch for it.
        self.assertIn("another one has served at this address", check(single, "--data-dir=mistyped").text)

    def test_an_observer_over_its_quota_refuses_only_its_own_clients(self):
        (a,) = self.launch(*self.members(1, *QUICK, size=1))
        a.call("kv/put", key=b64("large"), value=b64("x" * 400_000))
        (observer,) = self.members(1, *QUICK, f"--join={a.peer_url}", "--quota-backend-bytes=100000", size=1, first=20)
        self.launch(observer)
        for number in range(20):
            self.assertIn("header", a.call("kv/put", key=b64(f"k{number}")))
            self.assertIn("database space exceeded", observer.ctl("put", "refused", "v").text)
        self.assertEqual((self.has(a, "refused"), "alarm raised" in a.log()), (False, False))

    def test_a_single_member_without_its_small_files_is_told_how_to_keep_its_writes(self):
        (a,) = self.launch(*self.static(1))
        self.put(a)
        a.stop()
        for path in pathlib.Path(a.name).iterdir():
            if path.is_file():
                path.unlink()
        self.refuses(a, "give this directory to `keelctl snapshot restore`")
        must(KEELCTL, "snapshot", "restore", a.name, "--data-dir=restored", f"--name={a.name}",
             "--initial-cluster=" + a.settings["initial-cluster"], f"--initial-advertise-peer-urls={a.peer_url}")
        a.set("--data-dir=restored")
        self.assertTrue(self.has(*self.launch(a)))

    def test_force_new_cluster_is_spent_by_a_start_that_does_not_find_its_member(self):
        self.inherited = {**os.environ, "CACHE_DIRECTORY": os.path.abspath("cache")}
        a, b, c = self.launch(*self.static(3))
        kill(a, b)
        plain = c.argv()

        def start(forces, slip=None):
            write("c.yaml", "".join(flag[2:].replace("=", ": ", 1) + "\n" for flag in plain[1:]) + f"force-new-cluster: {forces}\n")
            c.stop()
            if slip:
                self.assertEqual(run(*plain, "--force-new-cluster", slip, inherited=self.inherited).returncode, 1)
            c.set("--config-file=c.yaml")
            c.launch()
            self.wait(lambda: "serving client traffic" in c.log()[c.log_start:])
            return "forced a new cluster" in c.log()

        for slip in "--data-dir=typo", f"--data-dir={a.name}", "--config-file=typo.yaml":
            self.assertFalse(start(True, slip), slip)
            start(False)
        self.assertTrue(start(True))

    def test_force_new_cluster_is_spent_by_a_start_that_fails(self):
        c, a, *others = self.launch(*self.static(4))
        port = c.settings["listen-client-urls"]

        def fail_at_a_port():
            c.set(f"--listen-client-urls={a.url}")
            self.refuses(c, "already in use")
            c.set(f"--listen-client-urls={port}")
            self.put(a, "first")

        def fail_at_a_flag():
            self.assertIn("flag provided but not defined", run(*c.argv(), "--misspelt").text)
            self.put(a, "fourth")

        def fail_beside_a_newer_log():
            self.put(a, "second")
            kill(*others)
            self.advice("the quorum is lost", a)
            self.refuses(c, "holds later writes")

        def fail_without_the_directory():
            os.rename(c.name, "late")
            self.refuses(c, "holds no member")
            os.rename("late", c.name)
            self.put(a, "third")

        for fail, key in (fail_at_a_port, "first"), (fail_beside_a_newer_log, "second"), (fail_without_the_directory, "third"), (fail_at_a_flag, "fourth"):
            c.stop()
            c.set("--force-new-cluster")
            fail()
            kill(a, *others)
            c.launch()
            self.wait(lambda: "ignoring --force-new-cluster" in c.log()[c.log_start:] or c.probe("/health") == 200)
            self.assertNotIn("forced a new cluster", c.log())
            self.launch(a, *others)
            self.assertTrue(self.has(c, key))
            c.stop()
            del c.settings["force-new-cluster"]
            self.launch(c)

        # A start that finds the member still running spends the flag too.
        kill(a, *others)
        running = c.process
        c.set("--force-new-cluster")
        c.launch()
        self.assertEqual(c.process.wait(120), 1)
        c.process = running
        for value, text in ("true", "ignoring --force-new-cluster"), ("false", "serving client traffic"):
            c.stop()
            c.set(f"--force-new-cluster={value}")
            c.launch()
            self.wait(lambda text=text: text in c.log()[c.log_start:])
        c.stop()
        c.set("--force-new-cluster")
        self.assertEqual(len(listed(*self.launch(c))), 1)

    def test_a_token_is_void_once_it_would_lose_more_than_its_advice_said(self):
        a, b, c = self.launch(*self.static(3))
        kill(b)
        self.put(a, "EARLY")
        self.put(a)
        kill(a, c)
        spoil_log(a, b"EARLY")
        a.launch()
        c.launch()
        a.set(self.advice(rf"{c.name} has the newest log.*\n.*restart {a.name} with (--accept-data-loss=\S+)", a, c)[1])
        kill(a, c)
        a.launch()
        b.launch()
        self.says(a, "which no voter that answers has")
        self.launch(c)
        self.assertTrue(self.has(a))

    def test_a_leftover_restore_flag_does_not_pass_over_the_archive(self):
        (a,) = self.launch(*self.members(1, "--archive-dir=archive", "--archive-interval=100ms", size=1))
        a.do("snapshot", "save", "backup")
        lose(a)
        a.set("--restore-from=backup")
        self.launch(a)
        self.put(a)
        revision = a.call("kv/put", key=b64("last"))["header"]["revision"]
        self.wait(lambda: f"revision {revision}" in run(KEELCTL, "archive", "status", "archive").text)
        kill(a)
        os.rename("backup", "renamed")  # The same value would count as left over.
        a.set("--data-dir=new host", "--restore-from=renamed")
        a.launch()
        self.says(a, "but the archive has reached revision")
        self.advice("has not loaded the data of --restore-from; its log says more\n", a)
        a.stop()
        a.set("--restore-from=archive")
        self.assertIn("names no file here", run(*a.argv(), "--restore-from=misspelt", "--check").text)
        self.launch(a)
        self.assertTrue(self.has(a))
        a.stop()
        self.launch(a)
        self.wait(lambda: "--restore-from has no effect" in a.log()[a.log_start:])

    def test_doctor_says_which_member_keeps_a_restore_waiting(self):
        a, b, c = self.launch(*self.members(3, *QUICK))
        self.put(a)
        a.do("snapshot", "save", "backup")
        lose(a, b)
        for member in a, b:
            member.set("--restore-from=backup")
            member.launch()
        self.advice("It reaches n11 .*--restore-from does nothing", a, b)
        self.advice("the --restore-from of n9 may hold more", a, b, c)
        lose(c)
        c.launch()
        self.assertTrue(self.has(a))

    def test_a_restore_passes_over_a_later_cluster_that_was_given_up(self):
        def archive(key):
            self.launch(a)
            revision = a.call("kv/put", key=b64(key))["header"]["revision"]
            self.wait(lambda: f"revision {revision} " in run(KEELCTL, "archive", "status", "archive").text)
            kill(a)

        (a,) = self.members(1, "--archive-dir=archive", "--archive-interval=100ms", size=1)
        archive("early")
        a.set("--restore-from=archive", "--data-dir=elsewhere")
        archive("given up")
        remove_note("elsewhere")  # It is on another host, so only the archive shows it to the first directory.
        a.set(f"--data-dir={a.name}", "--archive-dir=")
        self.launch(a)[0].stop()
        a.set("--archive-dir=archive")
        archive("kept")
        self.launch(a)
        self.wait(accept_any_loss)
        lose(a)
        self.launch(a)
        self.assertTrue(self.has(a))
        self.assertIn("the archive holds several clusters", a.log())

    def test_the_archive_is_weighed_and_later_writes_outlive_a_recovery(self):
        a, b, c = self.launch(*self.members(3, *QUICK, "--recover-file=token", "--archive-dir=archive", "--archive-interval=100ms"))
        c.stop()
        self.put(a)
        self.wait(lambda: all(member.metric("keel_archive_lag_seconds") == 0 for member in (a, b)))
        kill(a, b)
        c.launch()
        token, expiry = self.advice(r"restore the --archive-dir of n11.*before entry \d+, write (\S+)(-\d{12}) ", c).groups()
        write("token", token + "-202001010000")
        self.says(c, "the token that is set now has expired")
        write("token", token + expiry)
        self.assertFalse(self.has(c))
        a.launch()
        token = self.advice(r"may lack writes that n9 holds.*--accept-data-loss=(\S+) .*--recover-file", a, c)[1]
        self.assertEqual(set_aside(), [])
        write("token", token)
        self.ready(a)
        self.assertEqual(len(set_aside()), 1)


class IdentityTest(OutageCase):
    def test_a_removed_or_wiped_founder_founds_no_second_cluster(self):
        a, b, c = self.members(3, *QUICK, size=1)
        self.launch(a)
        a.do("cluster", "resize", "3")
        self.launch(b, c)
        self.put(a)
        self.wait(lambda: b.ctl("member", "remove", "n9").returncode == 0)
        self.wait(set_aside)
        self.assertTrue(self.has(a))
        lose(a)
        a.launch()
        self.assertTrue(self.has(a))

    def test_members_that_expect_a_cluster_wait_for_their_volumes(self):
        (a,) = self.launch(*self.members(1, *QUICK, size=1))
        self.put(a)
        kill(a)
        os.rename(a.name, "volume")
        a.set("--initial-cluster-state=existing")
        a.launch()
        self.says(a, "forbids a new cluster")
        a.pause()
        os.rename(a.name, "mount-point")
        os.rename("volume", a.name)
        a.resume()
        self.assertTrue(self.has(a))

    def test_a_joiner_that_cannot_be_called_back_is_not_admitted(self):
        a, b = self.members(2, size=1)
        self.launch(a)
        b.set(f"--initial-advertise-peer-urls=https://127.0.0.1:{self.port()}")
        b.launch()
        self.says(b, "cannot reach this member")
        self.advice("cannot reach this member", a, b)
        self.assertEqual(list(listed(a)), ["n9"])

    def test_a_copy_does_not_write_through_its_link_to_the_originals_log(self):
        (a,), (copy,) = self.launch(*self.static(1, "--wal-dir=wal")), self.static(1, "--initial-cluster-state=existing")
        self.put(a)
        a.stop()
        copy_tree(a.name, copy.name, symlinks=True)
        self.refuses(copy, "would write into its log")
        copy.set("--force-new-cluster")
        self.refuses(copy, "would write into its log")
        self.assertTrue(self.has(*self.launch(a)))
        a.stop()
        copy_tree(a.name, "moved", symlinks=True)
        a.set("--data-dir=moved")
        self.refuses(a, "rename the former directory")
        os.rename(a.name, "former")
        self.assertTrue(self.has(*self.launch(a)))
        a.stop()
        copy_tree("wal", "moved wal")
        a.set("--wal-dir=moved wal")
        self.refuses(a, "remove the link")
        os.remove("moved/log")
        self.assertTrue(self.has(*self.launch(a)))

    def test_copies_yield_to_their_originals_and_serve_as_a_drill(self):
        members, copies = self.launch(*self.static(3, "--wal-dir={name}.wal")), self.static(3)
        self.put(members[0])
        for member, copy in zip(members, copies):
            self.assertTrue(self.has(member))
            member.pause()
            copy_tree(member.name, copy.name, symlinks=copy is copies[2])
            member.resume()
        self.refuses(copies[0], "was found running elsewhere")
        self.refuses(copies[2], "in use by another process")
        members[0].stop()
        self.refuses(copies[0], "was found running elsewhere")
        self.launch(members[0])
        for copy in copies:
            copy.set("--drill")
        self.refuses(copies[2], "cp -aL")
        for copy in self.launch(*copies[:2]):
            self.assertEqual(copy.do("del", "kept"), "1\n")
        self.assertTrue(all(map(self.has, members)))
        self.assertNotIn("rejected connection", members[1].log())
