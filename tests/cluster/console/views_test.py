"""Every view in Chromium, against three members."""

import json
import unittest

from browser import Browser
from members import Cluster, b64

MARKUP = "<img src=x onerror=alert(1)><b>&amp;"
SETTINGS = '{"pool":{"min":2,"max":%d},"id":9007199254740993,"hosts":["db-1","db-2"],"debug":"no"}'


class ViewsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster()
        cls.addClassCleanup(cls.cluster.close)
        cls.page = Browser()
        cls.addClassCleanup(cls.page.close)

    def tearDown(self):
        self.assert_no_markup()
        self.assertEqual(self.page.errors(), [])

    def assert_no_markup(self):
        self.assertEqual(self.page.run("return document.querySelectorAll('main img, b').length"), 0)

    def open(self, view="", **parameters):
        self.page.open(self.cluster.url, view, **parameters)

    def register(self, service, address, health, **fields):
        record = {"service": service, "address": address, "health": health, "metadata": {"zone": "a"}, **fields}
        self.cluster.put(f"/keel/services/{service}/{address}", json.dumps(record), self.cluster.grant())

    def test_overview_has_members_rates_findings_and_alarms(self):
        page = self.page
        self.open()
        page.see("3 of 3 answer", "3 of 3 voters answer")
        page.wait(lambda: sorted(row[1] for row in page.rows()) == ["follower", "follower", "leader"], "one leader")
        page.wait(lambda: self.cluster.put("/overview/load") and page.text(".chart strong").split()[0] not in "–0", "a rate")
        page.screenshot("overview")
        alarm = {"memberID": self.cluster.call("maintenance/status")["header"]["member_id"], "alarm": "NOSPACE"}
        self.cluster.call("maintenance/alarm", action="ACTIVATE", **alarm)
        try:
            page.see("Alarm NOSPACE", "(n1) raised NOSPACE", "What to do")
        finally:
            self.cluster.call("maintenance/alarm", action="DEACTIVATE", **alarm)
        page.see_no("NOSPACE")

    def test_tree_counts_folders_and_pages_through_large_ones(self):
        page = self.page
        self.cluster.put_all(f"/tree/big/{i:04}" for i in range(450))
        self.cluster.put_all(["/tree/", "/tree/a", "/tree/big0", "/tree/small/x", "/tree/small/deep/y", f"/tree/{MARKUP}"])
        self.open("keys", prefix="/tree/")
        page.row("big/", "450")
        self.assertEqual([row[0] for row in page.rows()], ["/tree/", MARKUP, "a", "big/", "big0", "small/"])
        page.click_element("tr:last-child .disclosure")
        page.row("deep/", "1")
        page.screenshot("keys")
        self.assert_no_markup()
        page.click("big/")
        for last in ("0199", "0399"):
            page.row(last)
            page.click("Show more")
        page.row("0449")
        self.assertEqual([row[0] for row in page.rows()], [f"{i:04}" for i in range(450)])
        page.driver.back()
        page.row("small/")

    def test_search_finds_keys_and_values_and_has_an_address(self):
        page = self.page
        self.cluster.put_all(f"/search/item-{i:03}" for i in range(300))
        self.cluster.put("/search/deep/Needle", f"hay {MARKUP} straw")
        self.open("keys", prefix="/search/")
        page.row("deep/")
        page.press("/")
        page.press("needle")
        page.see("1 match in 301 keys")
        page.driver.refresh()
        page.row("deep/Needle")
        page.type(".search", "item")
        page.wait(lambda: page.driver.current_url.endswith("search=item"), "the whole text to be searched for")
        page.see("100 matches in")
        page.screenshot("search")
        page.click("Continue")
        page.see("200 matches in")
        page.type(".search", "STRAW")
        page.click("in values")
        page.row("deep/Needle", "<b>&amp; straw")

    def test_a_value_is_shown_in_four_formats_with_exact_numbers(self):
        page = self.page
        self.cluster.put("/formats/db", SETTINGS % 8)
        self.open("key", key="/formats/db")
        page.see('"id": 9007199254740993', '    "max": 8', within=".value")
        page.screenshot("key")
        page.click("YAML")
        self.assertEqual(page.text(".value"), 'pool:\n  min: 2\n  max: 8\nid: 9007199254740993\nhosts:\n  - db-1\n  - db-2\ndebug: "no"')
        page.click("Bytes")
        page.see("00000000  7b 22 70 6f")
        page.driver.refresh()
        page.see("00000000  7b 22 70 6f")
        self.cluster.put("/formats/db", MARKUP)
        for name in ("Text", "JSON", "YAML"):
            page.see("Version\n2")
            page.click(name)
            page.see(MARKUP, within=".value")
            self.assert_no_markup()

    def test_the_controls_of_a_key_stay_in_place_when_its_ages_arrive(self):
        page = self.page
        self.cluster.put("/still/key", "1")
        self.open("keys", prefix="/still/")
        page.run("""const fetchNow = fetch, held = new Promise((resolve) => (window.releaseAges = resolve));
            window.fetch = (url, ...more) => (`${url}`.includes('ages') ? held : Promise.resolve())
                .then(() => fetchNow(url, ...more));""")
        page.click("key")
        page.see("Download")
        place = page.control("Download").location
        page.run("releaseAges()")
        page.see(" · ", within=".card")
        self.assertEqual(page.control("Download").location, place)

    def test_a_key_of_arbitrary_bytes_has_an_address_and_is_edited_as_bytes(self):
        page = self.page
        key = b"/bytes/\x00\xff%41#?&+ \\\xe2\x80\xae\xc3\xa9"
        self.cluster.put(key, bytes(range(256)))
        self.open("keys", prefix="/bytes/")
        page.click(r"\x00\xff%41#?&+ \\\xe2\x80\xaeé")
        page.driver.refresh()
        page.see("f0 f1 f2 f3")
        page.screenshot("bytes")
        page.click("Allow edits")
        page.click("Edit")
        page.type("textarea", "0d 0a f")
        page.click("Save")
        page.see("pairs of hexadecimal digits")
        page.type("textarea", "0d 0a ff")
        page.click("Save")
        page.see("Download")
        self.assertEqual(self.cluster.value(key), b"\r\n\xff")

    def test_a_megabyte_is_shown_in_part_compared_and_saved_whole(self):
        page = self.page
        value = "".join(f"line {i:010}\n" for i in range(65536))
        self.cluster.put("/large", value)
        self.open("key", key="/large")
        page.see("1.0 MB", "The first 33 kB are shown.")
        page.click("Allow edits")
        page.click("Edit")
        page.run("arguments[0].value += 'the end'", page.element("textarea"))
        page.click("Save")
        page.see("Download")
        self.assertEqual(self.cluster.value("/large"), (value + "the end").encode())
        page.click("History")
        page.see("65,533 unchanged lines", "+ the end")

    def test_nothing_can_be_changed_until_edits_are_allowed(self):
        page = self.page
        self.cluster.put("/edit/old", "1")
        self.open("key", key="/edit/old")
        page.see("Download")
        self.assertEqual([page.control("Edit"), page.control("Delete")], [None, None])
        page.click("Allow edits")
        page.click("Delete")
        page.click("Delete")
        page.see("This key does not exist")
        self.assertIsNone(self.cluster.pair("/edit/old"))
        page.click("edit/")
        page.click("New key")
        page.element("input.key:focus")
        page.press(r"new\xff")
        page.type("textarea", "grüß")
        page.click("Save")
        page.see("Download")
        self.assertEqual(self.cluster.value(b"/edit/new\xff"), "grüß".encode())

    def test_an_edit_that_loses_a_race_changes_nothing_and_keeps_the_draft(self):
        page = self.page
        lease = self.cluster.grant()
        self.cluster.put("/race", "first", lease)
        self.open("key", key="/race")
        page.click("Allow edits")
        page.click("Edit")
        page.type("textarea", "mine")
        theirs = self.cluster.put("/race", "theirs", lease)
        page.see("Version\n2")  # The save must fail even though the page has seen the other write.
        page.click("Save")
        page.see("Nothing was changed", "- theirs", "+ mine")
        page.screenshot("conflict")
        self.assertEqual(self.cluster.value("/race"), b"theirs")
        page.click(f"Overwrite revision {theirs}")
        page.see("Download")
        self.assertEqual((self.cluster.value("/race"), self.cluster.pair("/race")["lease"]), (b"mine", str(lease)))

    def test_history_compares_restores_and_ends_at_a_compaction(self):
        page = self.page
        self.cluster.put("/history/db", "an earlier life")
        deleted = self.cluster.delete("/history/db")
        first, second, third = (self.cluster.put("/history/db", SETTINGS % n) for n in (8, 16, 32))
        self.open("key", key="/history/db", tab="history")
        page.see(f"From revision {second} to {third}", '-     "max": 16', '+     "max": 32')
        page.click_element(f"[aria-label='Compare from revision {first}']")
        page.see('-     "max": 8')
        page.click("Look for changes before a deletion")
        page.row(str(deleted), "deleted")
        page.click("Allow edits")
        page.screenshot("history")
        page.click("Restore")
        page.see(f"Go back to revision {second}?")
        page.screenshot("restore")
        page.click("Restore")
        page.row("version 4", "current")
        self.assertEqual(self.cluster.value("/history/db"), (SETTINGS % 16).encode())

        compacted = self.cluster.put("/history/other")
        gone = self.cluster.delete("/history/db")
        self.cluster.call("kv/compaction", revision=compacted)
        self.open("key", key="/history/db", revision=str(first))
        page.see("That revision has been compacted")
        page.click("History")
        page.see("Older revisions have been compacted.", '-     "max": 16')
        self.assertEqual([row[2:4] for row in page.rows()], [[str(gone), "deleted"], [str(third + 1), "version 4"]])
        self.open("live", prefix="/history/", from_=str(first))
        page.see(f"History before revision {compacted} has been compacted")
        page.row("deleted", "/history/db")

    def test_live_changes_pause_without_loss_and_a_flood_is_sampled(self):
        page = self.page
        self.open("live", prefix="/live/")
        page.see("watching")
        self.cluster.put("/elsewhere")
        self.cluster.put("/live/a", MARKUP)
        self.cluster.put("/live/a", SETTINGS % 1)
        page.row("created", MARKUP)
        page.click("Pause")
        self.cluster.delete("/live/a")
        page.click("Resume")
        page.row("deleted")
        self.assertEqual([row[2] for row in page.rows()], ["deleted", "changed", "created"])
        page.screenshot("live")
        self.assert_no_markup()
        page.wait(lambda: self.cluster.put_all(f"/live/{i}" for i in range(384)) or "left out" in page.text(".note"), "a gap")

    def test_locks_are_found_without_a_prefix_and_waiters_are_in_order(self):
        page = self.page
        # The order of the keys is the opposite of the order of arrival, and the ids need all 64 bits.
        leases = [self.cluster.grant(0x7fffffffffffff03 - i) for i in range(3)]
        self.cluster.call("lock/lock", name=b64("/locks/backup"), lease=str(leases[0]))
        tokens = [self.cluster.pair(f"/locks/backup/{leases[0]:x}")["create_revision"]]
        tokens += [str(self.cluster.put(f"/locks/backup/{lease:x}", lease=lease)) for lease in leases[1:]]
        for lease, part in zip(leases, ("read", "read", "write")):
            self.cluster.put(f"/locks/catalog/{part}/{lease % 16}", lease=lease)
        candidate = self.cluster.keelctl("elect", "/elections/scheduler", MARKUP)
        self.addCleanup(candidate.wait)
        self.addCleanup(candidate.kill)
        self.open("locks")
        page.row("/elections/scheduler", "election", MARKUP)
        self.assertEqual(page.row("/locks/catalog")[2::5], ["read-write lock", "1"])
        row = page.row("/locks/backup")
        self.assertEqual(row[1:4] + row[6:], ["etcd", "lock", f"{leases[0]:x}", tokens[0], "2"])
        self.assertRegex(row[4], r"^127\.0\.0\.1:\d+$")
        self.assertRegex(row[5], "ago$|before this member started")
        page.screenshot("locks")
        self.assert_no_markup()
        page.click("/locks/backup")
        page.row("holder", "of 1 h")
        self.assertEqual([(row[0], row[4]) for row in page.rows()], list(zip(["holder", "waits, no. 1", "waits, no. 2"], tokens)))
        page.screenshot("lock")
        self.cluster.call("lease/revoke", ID=str(leases[0]))
        page.row("holder", f"{leases[1]:x}")

    def test_leases_show_time_and_keys_and_can_be_revoked(self):
        page = self.page
        lease = self.cluster.grant(0x20000000000001)
        self.cluster.put(f"/leased/{MARKUP}", lease=lease)
        self.open("leases")
        page.row("20000000000001", "of 1 h", MARKUP)
        page.screenshot("leases")
        self.assert_no_markup()
        page.click("20000000000001")
        page.see(str(lease), MARKUP)
        page.click("Allow edits")
        page.screenshot("lease")
        page.click("Revoke")
        page.click("Revoke")
        page.element("input.search")
        self.assertIsNone(self.cluster.pair(f"/leased/{MARKUP}"))

    def test_sick_services_come_first_and_follow_changes(self):
        page = self.page
        self.register("api", "10.0.0.1:80", "passing")
        self.register("web", "10.0.0.7:8080", "passing")
        self.register("web", "10.0.0.8:8080", "failing", output=f"HTTP 503 {MARKUP}", metadata={"zone": MARKUP})
        self.register("search", "10.0.1.1:9200", "passing", retained=True)
        self.cluster.put("/keel/services/foreign/x", "null")
        self.open("services")
        page.row("web", "1 failing", "1 passing")
        self.assertEqual([row[0] for row in page.rows()], ["web", "search", "foreign", "api"])
        page.row("search", "1 retained")
        page.screenshot("services")
        page.click("web")
        page.row("10.0.0.8:8080", "failing", f"HTTP 503 {MARKUP}")
        page.screenshot("service")
        self.assert_no_markup()
        self.register("web", "10.0.0.8:8080", "passing")
        page.see("2 passing")
        self.cluster.delete("/keel/services/web/10.0.0.7:8080")
        self.register("web", "10.0.0.9:8080", "leaving")
        page.see_no("10.0.0.7")
        page.row("10.0.0.9:8080", "leaving")

    def test_views_fit_a_narrow_window_and_bad_addresses_are_explained(self):
        page = self.page
        self.cluster.put("/narrow/" + "k" * 200, SETTINGS % 1)
        page.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {"width": 420, "height": 800, "deviceScaleFactor": 1, "mobile": False})
        self.addCleanup(page.driver.execute_cdp_cmd, "Emulation.clearDeviceMetricsOverride", {})
        self.open()
        page.click("Switch between light and dark")
        self.addCleanup(page.run, "localStorage.clear()")
        for view, parameters, text in (
                ("", {}, "Checks that pass"), ("keys", {"prefix": "/narrow/"}, "kkk"),
                ("key", {"key": "/narrow/" + "k" * 200}, "db-1"), ("access", {}, "Authentication is off"),
                ("constructor", {}, "no such view"), ("lease", {"id": MARKUP}, "hexadecimal digits"),
                ("key", {"key": "a", "revision": "x"}, "whole number"), ("key", {"key": "a", "revision": "999999"}, "does not exist yet")):
            self.open(view, **parameters)
            page.see(text)
            self.assertEqual(page.run("return document.documentElement.dataset.theme"), "dark")
            self.assertLessEqual(page.run("return document.documentElement.scrollWidth"), 420, view)
            page.save_picture(f"narrow-{view or 'overview'}-{len(parameters)}")

    def test_pure_modules_hold_their_invariants_on_random_input(self):
        self.open("access")
        failures = self.page.run("""return (async () => {
            const [bytes, spans, diff] = await Promise.all(['bytes', 'spans', 'diff'].map((name) => import(`/ui/${name}.js`)));
            let seed = 1;
            const below = (n) => (seed = seed * 48271 % 2147483647) % n;
            const word = (letters, most) => Array.from({length: below(most)}, () => letters[below(letters.length)]).join('');
            const has = (list, key) => list.some(({start, end}) => key >= start && (end === null || key < end));
            const failures = [];
            for (let i = 0; i < 3000; ++i) {
              const key = word('\\\\x4 1%&=\\0\\n\\xc3\\xa9\\xe2\\x80\\xae\\xed\\xa0\\xff', 9) + 'k';
              if (bytes.parseKey(bytes.showKey(key)) !== key) failures.push(['text', key]);
              if (bytes.fromQuery(bytes.toQuery({key})).key !== key) failures.push(['query', key]);
              const [a, b] = [[...word('abc', 9)], [...word('abc', 9)]];
              const without = (mark) => diff.diffLines(a, b).filter(([m]) => m !== mark).map(([, line]) => line).join();
              if (without('+') !== a.join() || without('-') !== b.join()) failures.push(['diff', a, b]);
              const [probe, prefix, ...granted] = Array.from({length: 5}, () => word('ab\\xff', 3) + 'a\\xff'[below(2)]);
              const readable = spans.clip(spans.merge(granted.map(spans.prefixSpan)), spans.prefixSpan(prefix));
              if (has(readable, probe) !== (probe.startsWith(prefix) && granted.some((each) => probe.startsWith(each)))) {
                failures.push(['spans', probe, prefix, granted]);
              }
            }
            return failures.slice(0, 5);
        })()""")
        self.assertEqual(failures, [])


if __name__ == "__main__":
    unittest.main()
