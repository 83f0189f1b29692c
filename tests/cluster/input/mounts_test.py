"""Members in mount namespaces of their own."""

import contextlib
import functools
import glob
import itertools
import os
import re
import shutil
import subprocess
import tempfile
import time

from backups import restore_flags
from harness import (
    AUTHORITY,
    KEELCTL,
    LOOPBACK,
    UNSHARE,
    Case,
    Server,
    after_mounting,
    certify,
    eventually,
    introduce,
    must,
    read,
    run,
    serving,
    start_cluster,
    write,
)

WITHOUT_PRIVILEGES = "unshare", "--map-user=1"  # Not even root may then ignore the modes of its files.


def among_mounts_of(process):
    return "nsenter", f"--target={process.pid}", "--user", "--mount", "--preserve-credentials", "--wd"


class HeldFile:
    """Puts a pipe in the place of a file, so that a test can act while a process reads that file."""

    def __init__(self, path):
        self.path, self.text, self.pipe = path, read(path), None
        self.replace(os.mkfifo)

    def replace(self, make):
        make(self.path + ".next")
        os.rename(self.path + ".next", self.path)
        if self.pipe is not None:
            with self.pipe:
                self.pipe.write(self.text)

    def await_reader(self):
        def connect():
            with contextlib.suppress(OSError):  # The pipe has no reader yet.
                return os.open(self.path, os.O_WRONLY | os.O_NONBLOCK)

        self.pipe = os.fdopen(eventually(connect), "w")

    def await_next_reader(self):
        self.replace(os.mkfifo)
        self.await_reader()

    def release(self):
        self.replace(lambda path: write(path, self.text))


class Mounts(Case):
    def setUp(self):
        super().setUp()
        if (tried := run(*UNSHARE, "true")).returncode != 0:
            self.skipTest("Skipped: no mount namespaces here: " + tried.text)

    def inside(self, server, *command):
        """Runs the command among the member's mounts."""
        must(*among_mounts_of(server.process), *command)

    def host(self, mount):
        """Returns a wrapper for commands that share mounts, which outlast a member. `mount` may be empty."""
        holder = self.spawn("host.log", *(after_mounting(mount) if mount else UNSHARE), "sleep", "infinity")
        eventually(lambda: read(f"/proc/{holder.pid}/comm") == "sleep\n")
        return among_mounts_of(holder)

    def await_reason(self, server, pattern):
        return eventually(lambda: re.search("the member is waiting.*" + pattern, server.log()[server.log_start :]))

    def test_a_file_system_without_a_size(self):
        server = Server(self)
        os.mkdir(server.name)
        self.assertTrue(server.start(*after_mounting(f"-t ramfs none {server.name}")), server.log())
        server.do("put", "a", "1")

    def test_an_empty_member_waits_for_a_volume_that_fstab_names(self):
        server = Server(self, "--data-dir=link")
        for name in "volume", "mount point":
            os.mkdir(name)
        os.symlink("mount point", "link")
        write("fstab", f"none {os.getcwd()}/mount\\040point none nofail\nnone {os.getcwd()}/mount none nofail\n")
        server.launch(*after_mounting("--bind fstab /etc/fstab"))
        eventually(lambda: "mount point/, which is not mounted" in server.log())
        self.inside(server, "mount", "--bind", "volume", "mount point")
        eventually(lambda: server.ctl("put", "a", "1").returncode == 0)
        self.assertEqual(["MEMBER" in os.listdir(name) for name in ("volume", "mount point")], [True, False])

    def test_nothing_is_archived_into_a_mount_point_that_fstab_names(self):
        server = Server(self, "--archive-dir=archive", "--archive-interval=100ms", "--form-empty")
        for name in "volume", "archive":
            os.mkdir(name)
        write("fstab", f"none {os.getcwd()}/archive none nofail\n")
        self.assertTrue(server.start(*after_mounting("--bind fstab /etc/fstab")), server.log())
        server.do("put", "a", "1")
        eventually(lambda: "archive/, which is not mounted" in server.log())
        self.inside(server, "mount", "--bind", "volume", "archive")
        eventually(lambda: glob.glob("volume/*.base") and glob.glob("volume/*.piece"))
        self.assertEqual(os.listdir("archive"), [])

    def test_a_mount_point_does_not_pass_for_the_archive_that_the_host_has_noted(self):
        server = Server(self, "--archive-dir=archive", "--archive-interval=100ms")
        for name in "volume", "archive":
            os.mkdir(name)
        host = self.host("")

        def archives_into(folder):
            before = set(glob.glob(folder + "/*.piece"))
            server.do("put", "a", "1")
            eventually(lambda: set(glob.glob(folder + "/*.piece")) - before and glob.glob(folder + "/*.base"))

        # The first start has no note, so it leaves files in the mount point.
        self.assertTrue(server.start(*host), server.log())
        archives_into("archive")
        must(*host, "mount", "--bind", "volume", "archive")
        archives_into("volume")
        server.stop()
        stale = sorted(os.listdir("archive"))

        self.assertTrue(server.start(), server.log())
        server.do("put", "a", "2")
        note = eventually(lambda: re.search(r"archive/? was on a volume that is not mounted.* remove (\S+)", server.log()))[1]
        server.stop()
        self.assertEqual(sorted(os.listdir("archive")), stale)
        self.assertIn("is not mounted", run(KEELCTL, "restore", "--from=archive", "--data-dir=restored").text)

        # An archive that has moved brings the noted base along.
        os.rename("archive", "stale")
        shutil.copytree("volume", "archive")
        self.assertTrue(server.start(), server.log())
        archives_into("archive")
        eventually(lambda: '/archive/"' in read(note))

    def test_an_archive_that_leaves_its_volume_needs_the_removal_of_its_note(self):
        server = Server(self, "--archive-dir=archive", "--archive-interval=100ms")
        os.mkdir("archive")
        host = self.host("-t tmpfs none archive")
        self.assertTrue(server.start(*host), server.log())
        eventually(lambda: "wrote a base snapshot" in server.log())
        must(*host, "umount", "--lazy", "archive")
        server.do("put", "a", "1")
        note = eventually(lambda: re.search(r"is not mounted now.* remove (\S+)", server.log()))[1]
        self.assertEqual(os.listdir("archive"), [])
        os.remove(note)
        eventually(lambda: glob.glob("archive/*.base") and server.metric("keel_archive_lag_seconds") == 0)

    def test_a_start_on_a_full_disk_waits_for_room(self):
        server = self.started()
        server.do("put", "a", "1")
        server.stop()
        os.mkdir("full")
        server.set("--data-dir=full/data")
        fill = f"cp -a {server.name} full/data && rm -f full/data/RESERVE && ! cat /dev/zero > full/filler"
        server.launch(*after_mounting("-t tmpfs -o size=300m none full && " + fill))
        eventually(lambda: re.search("the member is waiting.*No space left", server.log()))
        os.remove(f"/proc/{server.process.pid}/cwd/full/filler")
        eventually(lambda: server.ctl("get", "a").text == "a\n1\n")

    @contextlib.contextmanager
    def without_log(self, server, hinder, restarts_first=False):
        """Deletes the log, lets hinder() keep the member from flushing, and asks it to stop. The block mends that."""
        server.pause()
        for segment in glob.glob(f"/proc/{server.process.pid}/cwd/{server.settings['data-dir']}/log/*.log"):
            os.remove(segment)
        hinder()
        if not restarts_first:
            server.process.terminate()
        server.resume()
        eventually(lambda: "stops only after it has saved its state" in server.log())
        if restarts_first:
            server.process.terminate()
        with self.assertRaises(subprocess.TimeoutExpired):
            server.process.wait(1)
        yield
        server.process.wait(120)

    def assert_keeps_write(self, server, *wrapper):
        server.launch(*wrapper)
        server.set(eventually(lambda: re.search(r"--accept-data-loss=[\w-]+", server.log()))[0])
        server.kill()
        self.assertTrue(server.start(*wrapper), server.log())
        self.assertEqual(server.ctl("get", "a").text, "a\n1\n")

    def test_a_member_whose_log_is_deleted_from_a_full_disk_stops_only_with_its_writes_saved(self):
        os.mkdir("full")
        server, host = Server(self, "--data-dir=full/data"), self.host("-t tmpfs -o size=300m none full")
        self.assertTrue(server.start(*host), server.log())
        server.do("put", "a", "1")
        fill = "truncate -s 0 full/data/RESERVE && ! cat /dev/zero > full/filler"
        with self.without_log(server, lambda: must(*host, "sh", "-c", fill)):
            must(*host, "rm", "full/filler")
        self.assert_keeps_write(server, *host)

    def test_a_member_whose_log_is_deleted_awaits_the_right_to_save_its_state(self):
        for folder, mode in ("{name}/state/gen-1", 0o500), ("{name}", 0):
            server = Server(self)
            self.assertTrue(server.start(*WITHOUT_PRIVILEGES), server.log())
            server.do("put", "a", "1")
            path = server.fill(folder)
            with self.without_log(server, functools.partial(os.chmod, path, mode)):
                os.chmod(path, 0o700)
            self.assert_keeps_write(server)

    def test_a_member_whose_log_is_deleted_awaits_the_volume_that_a_mount_hides(self):
        # A mount over the directory itself makes the member restart, and a signal must not cut that stop short either.
        for restarts_first, is_impatient in (False, False), (True, False), (True, True):
            os.mkdir(place := f"place-{restarts_first}-{is_impatient}")
            server, host = Server(self, f"--data-dir={place}" + ("" if restarts_first else "/data")), self.host("")
            self.assertTrue(server.start(*host), server.log())
            server.do("put", "a", "1")
            with self.without_log(server, functools.partial(must, *host, "mount", "-t", "ramfs", "none", place), restarts_first):
                server.process.terminate() if is_impatient else must(*host, "umount", place)
            if not is_impatient:
                self.assert_keeps_write(server)

    def test_check_names_each_file_without_which_a_start_waits(self):
        server = self.started()
        server.stop()
        check = (*WITHOUT_PRIVILEGES, *server.argv(), "--check")
        os.makedirs(f"{server.name}/state/incoming", exist_ok=True)
        for name in "VOTE", "APPLIED", "FOUNDING", "log", "state/gen-1", "state/incoming":
            path = f"{server.name}/{name}"
            os.chmod(path, 0o500)
            self.assertRegex(run(*check).text, name + ".*Permission denied")
            os.chmod(path, 0o700)
        os.mkdir("archive", 0o500)
        self.assertRegex(run(*check, "--archive-dir=archive").text, "(?s)nothing speaks against.*archive nothing")

    def test_a_drill_and_its_check_take_a_read_only_snapshot(self):
        server = self.started()
        server.do("put", "a", "1")
        server.stop()
        drill = Server(self, "--drill", f"--data-dir={server.name}")
        read_only = after_mounting(f"--bind -o ro {server.name} {server.name}")
        cache = {"CACHE_DIRECTORY": os.path.abspath("cache")}
        self.assertIn("nothing speaks against", run(*read_only, *drill.argv(), "--check", env=cache).text)
        self.assertEqual(os.listdir("cache"), [])
        drill.launch(*read_only, env=cache)
        eventually(lambda: drill.ctl("get", "a").text == "a\n1\n")

    def await_volume(self, server, *before, env=None):
        """Checks that the member waits, and returns the note that it names."""
        server.launch(*before, env=env)
        note = eventually(lambda: re.search(r"the member is waiting.* or remove (\S+)", server.log()[server.log_start:]))[1]
        server.kill()
        return note

    def test_an_empty_member_waits_for_the_volume_of_its_last_start(self):
        server = Server(self, "--data-dir=volume/keel")
        for name in "volume", "other":
            os.mkdir(name)
        # The second start finds a new, empty volume, and does not wait.
        for _ in range(2):
            self.assertTrue(server.start(*after_mounting("-t ramfs none volume")), server.log())
            server.stop()
        note = self.await_volume(server)
        self.await_volume(server, *after_mounting("-t ramfs none volume && mount -t ramfs over volume"))
        # A container gets its mount also if the host lacks the volume.
        self.await_volume(server, *after_mounting("--bind other volume"))
        self.assertEqual(os.listdir("volume") + os.listdir("other"), [])
        os.remove(note)
        self.assertTrue(server.start(), server.log())

    def test_an_empty_volume_replaces_no_single_member_that_has_writes(self):
        server = Server(self, "--data-dir=volume/keel")
        os.mkdir("volume")
        self.assertTrue(server.start(*self.host("-t ramfs none volume")), server.log())
        server.stop()
        self.await_volume(server, *after_mounting("-t tmpfs none volume"))
        self.assertTrue(server.start(*self.host("-t ramfs none volume")), server.log())
        server.do("put", "a", "1")
        server.stop()
        os.remove(self.await_volume(server, *after_mounting("-t ramfs none volume")))
        self.assertTrue(server.start(*after_mounting("-t ramfs none volume")), server.log())

    def test_a_member_leaves_the_volume_of_another_closed_and_waits_for_its_own(self):
        for flags in (), ("--wal-dir={name}.wal",):
            a, b = start_cluster([Server(self, *flags) for _ in range(2)])
            a.do("put", "a", "1")
            for member in a, b:
                member.stop()
            files = sorted(glob.glob(f"{b.name}/state/*/*"))
            a.launch(*after_mounting(f"--bind {b.name} {a.name}"))
            self.await_reason(a, "exchange their directories")
            self.assertEqual(sorted(glob.glob(f"{b.name}/state/*/*")), files)
            self.inside(a, "umount", a.name)
            self.assertTrue(b.start(), b.log())
            eventually(lambda a=a: a.ctl("get", "a").text == "a\n1\n")

    def test_data_below_a_mount_point_runs_only_if_it_is_current_or_restored(self):
        server, env = Server(self, "--data-dir=volume/keel"), {"CACHE_DIRECTORY": os.path.abspath("cache")}

        def serve(*before):
            self.assertTrue(server.start(*before, env=env), server.log())
            server.do("snapshot", "save", "backup")
            server.stop()

        serve()
        shutil.copytree("volume", "bound")
        serve(*after_mounting("--bind bound volume"))
        self.assertEqual(os.path.dirname(self.await_volume(server, env=env)), env["CACHE_DIRECTORY"])
        shutil.rmtree("volume")
        shutil.copytree("bound", "volume")
        serve()
        os.remove(self.await_volume(server, *after_mounting("-t ramfs none volume"), env=env))
        serve(*after_mounting("-t ramfs none volume"))
        self.await_volume(server, env=env)
        shutil.rmtree("volume/keel")
        server.do("snapshot", "restore", "backup", "--data-dir=volume/keel")
        serve()
        self.await_volume(server, *after_mounting("--bind bound volume"), env=env)

    def test_a_late_volume_with_the_real_cluster_is_not_passed_over(self):
        server = Server(self)
        self.assertTrue(server.start(env={"CACHE_DIRECTORY": os.path.abspath("former host")}))
        server.do("put", "real", "1")
        server.stop()
        os.rename(server.name, "volume")
        self.assertTrue(server.start(*UNSHARE))
        server.do("user", "add", "someone:password")  # This write does not move the revision.
        self.inside(server, "mount", "--bind", "volume", server.name)
        note = eventually(lambda: re.search(r"Either choice loses any writes.* or remove (\S+) to keep this one", server.log()))[1]
        eventually(lambda: "loses nothing unless that log says so" in server.ctl("--command-timeout=1s", "doctor").text)
        eventually(lambda: run(*among_mounts_of(server.process), "umount", server.name).returncode == 0)
        eventually(lambda: server.ctl("user", "list").text == "someone\n")
        self.inside(server, "mount", "--bind", "volume", server.name)
        eventually(lambda: len(re.findall("the member is waiting.*Either choice", server.log())) > 1)
        os.remove(note)
        eventually(lambda: server.ctl("get", "real").text == "real\n1\n")

    def test_a_restore_that_a_mount_brings_to_light_replaces_no_later_writes(self):
        server = self.started()
        server.do("snapshot", "save", "backup")
        server.stop()
        os.rename(server.name, "volume")
        os.mkdir(server.name)
        self.assertTrue(server.start(*after_mounting(f"--bind volume {server.name}")), server.log())
        must(KEELCTL, "snapshot", "restore", "backup", *restore_flags(server))  # It lies below the member's mount.
        server.do("put", "later", "1")
        server.stop()
        server.launch(*UNSHARE)
        self.await_reason(server, "which is not mounted")
        self.inside(server, "mount", "--bind", "volume", server.name)
        eventually(lambda: server.ctl("get", "later").text == "later\n1\n")

        server.set("--data-dir=rehearsal")
        must(KEELCTL, "snapshot", "restore", "backup", *restore_flags(server))
        os.utime("rehearsal/MEMBER", (time.time() + 3600,) * 2)  # The member writes no note after this restore.
        self.inside(server, "mount", "--bind", "rehearsal", server.name)
        self.await_reason(server, "Either choice")

    def start_before_volume(self, first, notes):
        """Makes a cluster on `volume`, and starts another in `place`. Returns the member, its host and its environment."""
        for folder in "place", "early", "volume":
            os.mkdir(folder)
        server, env = Server(self, "--data-dir=volume/data"), {"CACHE_DIRECTORY": os.path.abspath(notes)}
        self.assertTrue(server.start(env={"CACHE_DIRECTORY": os.path.abspath("former host")}), server.log())
        server.do("put", "a", "real")
        server.stop()

        host = self.host(first)
        server.set("--data-dir=place/data")
        self.assertTrue(server.start(*host, env=env), server.log())
        server.do("put", "a", "early")
        return server, host, env

    def choose_late_volume(self, server, host):
        must(*host, "rm", self.await_reason(server, r"Either choice.* or remove (\S+) to keep")[1])
        eventually(lambda: server.ctl("get", "a").text == "a\nreal\n")
        server.stop()

    def test_a_late_volume_gets_the_choice_although_it_covers_the_note(self):
        firsts = "", "--bind early place", "-t tmpfs none place"
        for first, notes, restarts in itertools.product(firsts, ("place/notes", "notes"), (False, True)):
            with self.subTest(first=first, notes=notes, restarts=restarts), contextlib.chdir(tempfile.mkdtemp(dir=os.getcwd())):
                server, host, env = self.start_before_volume(first, notes)
                if restarts:
                    server.stop()
                must(*host, "mount", "--bind", "volume", "place")
                if restarts:
                    server.launch(*host, env=env)
                self.choose_late_volume(server, host)

    def test_a_late_volume_gets_the_choice_although_the_note_cannot_be_written_there(self):
        server, host, _ = self.start_before_volume("", "place/notes")
        write("volume/notes", "This file is in the way of the folder.")
        must(*host, "mount", "--bind", "volume", "place")
        self.choose_late_volume(server, host)

    def test_a_volume_that_comes_during_the_start_gets_the_choice(self):
        for passed_reads in range(3):
            with self.subTest(passed_reads), contextlib.chdir(tempfile.mkdtemp(dir=os.getcwd())):
                server, host, env = self.start_before_volume("", "notes")
                server.stop()
                [path] = glob.glob("notes/*.volume")
                note, recorded_at = HeldFile(path), os.stat("place/data/JOIN").st_mtime_ns
                server.launch(*host, env=env)
                note.await_reader()
                while os.stat("place/data/JOIN").st_mtime_ns == recorded_at:
                    note.await_next_reader()
                for _ in range(passed_reads):
                    note.await_next_reader()
                must(*host, "mount", "--bind", "volume", "place")
                note.release()
                self.choose_late_volume(server, host)

    def test_a_member_waits_for_a_volume_that_is_missing_together_with_its_note(self):
        for notes in "place", "second place":
            with self.subTest(notes), contextlib.chdir(tempfile.mkdtemp(dir=os.getcwd())):
                for folder in "place", "second place", "volume", "second volume":
                    os.mkdir(folder)
                server, env = Server(self, "--data-dir=place/data"), {"CACHE_DIRECTORY": os.path.abspath(notes + "/notes")}
                mounts = "--bind volume place && mount --bind 'second volume' 'second place'"
                self.assertTrue(server.start(*after_mounting(mounts), env=env), server.log())
                server.do("put", "a", "1")
                server.stop()
                server.launch(*UNSHARE, env=env)
                self.await_reason(server, "which is not mounted")
                self.inside(server, "sh", "-c", "mount " + mounts)
                eventually(lambda server=server: server.ctl("get", "a").text == "a\n1\n")
                server.stop()

    def test_a_script_that_wipes_the_notes_starts_without_a_trace_of_its_last_run(self):
        server, env = Server(self, "--data-dir=volume/data"), {"CACHE_DIRECTORY": os.path.abspath("notes")}
        os.mkdir("volume")
        self.assertTrue(server.start(*after_mounting("-t ramfs none volume"), env=env), server.log())
        server.stop()
        shutil.rmtree("notes")
        self.assertTrue(server.start(env=env), server.log())

    def test_no_member_waits_for_a_tmpfs_that_is_gone(self):
        server = Server(self, "--data-dir=volume/place/data")
        os.makedirs("volume/place")
        outer = "--bind volume volume"
        tmpfs = " && mount -t tmpfs none volume/place"
        for mounts in outer + 2 * tmpfs, outer + 2 * tmpfs, outer + tmpfs, outer:
            self.assertTrue(server.start(*after_mounting(mounts)), server.log())
            server.do("put", "a", "1")
            server.stop()

    def test_a_late_volume_needs_no_choice_if_no_founding_has_admitted_the_first_directory(self):
        a, b = members = introduce([Server(self) for _ in range(2)])
        for member in members:
            member.launch(env={"CACHE_DIRECTORY": os.path.abspath("former host")})
        a.await_ready().do("put", "a", "1")
        for member in members:
            member.stop()
        os.rename(a.name, "volume")
        a.launch(*UNSHARE)
        eventually(lambda: "keel_founding_waiting_info{" in a.get("/metrics", port=a.metrics)[1])
        self.inside(a, "mount", "--bind", "volume", a.name)
        eventually(lambda: a.log()[a.log_start :].count('"msg":"recovered"') > 1 or "Either choice" in a.log())
        self.assertNotIn("Either choice", a.log())
        self.assertTrue(b.start(), b.log())
        eventually(lambda: a.ctl("get", "a").text == "a\n1\n")

    def test_a_waiting_member_leaves_the_files_of_a_late_volume_alone(self):
        a, b = members = introduce([Server(self) for _ in range(2)])
        for member in members:
            member.launch()
        a.await_ready()
        a.stop()
        shutil.copytree(a.name, "older")
        for _ in range(2):
            self.assertTrue(a.start(), a.log())
            a.do("put", "later", "1")
            a.stop()
        b.stop()
        os.rename(a.name, "volume")
        os.rename("older", a.name)
        a.launch(*UNSHARE)
        eventually(lambda: "the member is waiting" in a.log()[a.log_start :])
        self.inside(a, "mount", "--bind", "volume", a.name)
        eventually(lambda: re.search('"msg":"recovered"|cannot open', a.log()[a.log_start :]))
        self.assertNotIn("cannot open", a.log()[a.log_start :])
        self.assertTrue(b.start(), b.log())
        eventually(lambda: a.ctl("get", "later").text == "later\n1\n")

    def test_a_missing_mount_is_neither_repaired_nor_recovered_from(self):
        a, b, c = introduce([Server(self, "--wal-dir={name}.wal/log", "--election-timeout=500", "--heartbeat-interval=50") for _ in range(3)])
        for name in "data", "log", a.name, b.name + ".wal":
            os.mkdir(name)
        a.launch(*after_mounting(f"--bind data {a.name}"))
        b.launch(*after_mounting(f"--bind log {b.name}.wal"))
        c.launch()
        for member in a, b, c:
            member.await_ready()
        b.stop()
        self.await_volume(b)
        self.assertEqual(os.listdir(b.name + ".wal"), [])
        shutil.rmtree("log/log")
        self.assertTrue(b.start(*after_mounting(f"--bind log {b.name}.wal")), b.log())
        for member in a, b, c:
            member.stop()
        a.launch()
        eventually(lambda: "was on a volume of its own" in a.log())
        c.launch()
        eventually(lambda: f"the log of {a.name}, such as a wrong mount" in c.log())

    def test_an_empty_member_waits_for_an_enabled_mount_unit(self):
        os.makedirs("etc/systemd/system/local-fs.target.wants")
        for name, folder in ("a-b", "local-fs.target.wants"), ("disabled", ""):
            unit = re.sub(r"[^\w/.]", lambda found: f"\\x{ord(found[0]):02x}", os.path.abspath(name))[1:].replace("/", "-")
            write(f"etc/systemd/system/{folder}/{unit}.mount", "")
        self.assertTrue(Server(self, "--data-dir=disabled").start(*after_mounting("--bind etc/systemd /etc/systemd")))
        server = Server(self, "--data-dir=a-b/keel")
        server.launch(*after_mounting("--bind etc/systemd /etc/systemd"))
        eventually(lambda: "a-b/, which is not mounted" in server.log())

    def test_a_wildcard_peer_whose_address_has_several_names(self):
        write("hosts", "127.0.0.1 localhost\n127.0.0.1 a.clients.test a.members.test\n")
        certify("ca", AUTHORITY, by="ca")
        certify("port", LOOPBACK)
        certify("caller", "subjectAltName=DNS:*.members.test")
        flags = [*serving("port", "peer-"), "--peer-client-cert-file=caller.crt", "--peer-client-key-file=caller.key"]
        servers = introduce([Server(self, *flags, peer_scheme="https") for _ in range(2)])
        servers[0].launch(*after_mounting("--bind hosts /etc/hosts"))
        self.assertTrue(servers[1].start(*after_mounting("--bind hosts /etc/hosts")))
