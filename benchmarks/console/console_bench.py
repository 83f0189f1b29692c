"""The console in Chromium against three members: first view, a million keys, and what an open page costs."""

import argparse
import contextlib
import json
import statistics
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
import rig
from browser import Browser  # type: ignore[import-not-found]
from members import Cluster  # type: ignore[import-not-found]

# This script records when window.awaited.text first appears, and the longest task that blocked the page.
PROBE = """
    window.awaited = {text: 'voters answer'};
    window.longestTask = 0;
    new PerformanceObserver((list) => {
      for (const task of list.getEntries()) longestTask = Math.max(longestTask, task.duration);
    }).observe({type: 'longtask'});
    new MutationObserver(() => {
      if (!awaited.seen && document.body?.textContent.includes(awaited.text)) awaited.seen = performance.now();
    }).observe(document, {childList: true, subtree: true});"""


class Bench:
    def __init__(self, cluster: Cluster, page: Browser, seconds: float) -> None:
        self.cluster = cluster
        self.page = page
        self.seconds = seconds
        page.driver.execute_cdp_cmd("Page.addScriptToEvaluateOnNewDocument", {"source": PROBE})

    def awaited_ms(self) -> float:
        return float(self.page.wait(lambda: self.page.run("return awaited.seen && awaited.seen - (awaited.began ?? 0)"), "a text"))

    def first_view(self, name: str, before: Callable[[], object]) -> None:
        times = []
        for _ in range(7):
            self.page.driver.get(f"{self.cluster.url}/version")
            before()
            time.sleep(1)  # Waits for the member's cached overview to expire.
            self.page.open(self.cluster.url)
            times.append(self.awaited_ms())
        print(f"first view, {name}: median {statistics.median(times):.0f} ms, best {min(times):.0f} ms")

    def step(self, name: str, address: str, text: str) -> None:
        times = []
        longest = 0.0
        for _ in range(5):
            self.page.run("location.hash = '#/access'")
            self.page.see("Authentication is off")
            self.page.run("longestTask = 0; awaited = {text: arguments[1], began: performance.now()}; location.hash = arguments[0]",
                          address, text)
            times.append(self.awaited_ms())
            longest = max(longest, self.page.run("return longestTask"))
        print(f"{name}: median {statistics.median(times):.0f} ms; longest task of the page "
              f"{f'{longest:.0f}' if longest else 'under 50'} ms")

    def cpu(self, name: str, address: str | None) -> None:
        self.page.driver.get(f"{self.cluster.url}/version")
        if address is not None:
            self.page.driver.get(f"{self.cluster.url}/ui/{address}")
        time.sleep(4)  # The first load of the view is not counted.
        pids = [member.process.pid for member in self.cluster.members]
        before = [rig.processes.cpu_seconds(pid) for pid in pids]
        time.sleep(self.seconds)
        shares = [100 * (rig.processes.cpu_seconds(pid) - used) / self.seconds for pid, used in zip(pids, before)]
        print(f"CPU, {name}: {shares[0]:.2f} % on the page's member, {shares[1]:.2f} % and {shares[2]:.2f} % on the others")

    def register(self, i: int) -> None:
        lease = self.cluster.grant()
        record = {"service": f"s{i % 100}", "address": f"10.0.{i // 256}.{i % 256}:80", "health": "passing"}
        self.cluster.put(f"/keel/services/{record['service']}/{record['address']}", json.dumps(record), lease)
        if i % 500 == 0:
            self.cluster.put(f"/locks/{i}/{lease:x}", lease=lease)

    def run(self, keys: int, instances: int) -> None:
        self.first_view("empty cache", lambda: self.page.driver.execute_cdp_cmd("Network.clearBrowserCache", {}))
        self.first_view("files cached", lambda: None)
        self.page.driver.get(f"{self.cluster.url}/version")
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda part: self.cluster.put_all(f"/flat/key-{i:07}" for i in range(part, keys, 8)), range(8)))
            list(pool.map(self.register, range(instances)))
        self.page.open(self.cluster.url)
        self.step(f"the folder above {keys:,} keys, with their count", "#/keys?prefix=/", f"flat/{keys:,}")
        self.step(f"the folder of {keys:,} keys", "#/keys?prefix=/flat/", "key-0000199")
        self.step("a search that only the last key matches", f"#/keys?prefix=/flat/&search={keys - 1:07}", f"1 match in {keys:,} keys")
        self.step("the first 100 matches of a search", "#/keys?prefix=/flat/&search=77", "100 matches")
        self.step(f"services of {instances:,} instances", "#/services", f"{instances:,} passing")
        self.step(f"locks among {instances:,} leases", "#/locks", "/locks/0")
        self.cpu("no page open", None)
        for view in ("", "keys", "key?key=/flat/key-0000000", "live", "services", "locks", "leases"):
            self.cpu(view.split("?")[0] or "overview", f"#/{view}")


def main() -> None:
    parser = rig.parser(__doc__)
    parser.add_argument("build", nargs="?", default=argparse.SUPPRESS, help="the same as --build")
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--instances", type=int, default=10_000, help="service instances, each with a lease")
    parser.add_argument("--seconds", type=float, default=30, help="for each CPU figure")
    options = rig.prepare(parser)
    with Cluster(build=options.build, parent=options.data) as cluster, contextlib.closing(Browser()) as page:
        Bench(cluster, page, options.seconds).run(options.keys, options.instances)


if __name__ == "__main__":
    main()
