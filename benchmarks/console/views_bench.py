"""How long each view of the console takes to open in Chromium, against three members on loopback.

A view is open when its data has been drawn. "click" starts on another view, and "load" in a tab without the console.
"""

import argparse
import contextlib
import json
import re
import statistics
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
import rig
from browser import Browser  # type: ignore[import-not-found]
from members import Cluster, b64  # type: ignore[import-not-found]
from zookeeper_nodes import plant_tree  # type: ignore[import-not-found]

# The page's query is the text that a load waits for. shown() resolves after the first frame that has the text.
PROBE = """
    window.shown = (text) => new Promise((resolve) => new MutationObserver((_, observer) => {
      if (!document.querySelector('main')?.textContent.includes(text)) return;
      observer.disconnect();
      requestAnimationFrame(() => setTimeout(() => resolve(performance.now())));
    }).observe(document, {childList: true, subtree: true}));
    window.loaded = shown(decodeURIComponent(location.search.slice(1)));"""
CLICK = """
    const open = (address, text) => {
      const [began, ended] = [performance.now(), shown(text)];
      location.hash = `#/${address}`;
      return ended.then((time) => time - began);
    };
    return open('none', 'no such view').then(() => open(...arguments));"""


def populate(cluster: Cluster) -> dict[str, str]:
    """Gives every view something to show. Returns each view's address, and a text that comes with its data."""
    cluster.put_all(f"/flat/key-{i:05}" for i in range(10_000))
    cluster.put_all(f"/gone/{i}" for i in range(100))
    for i in range(10):
        revision = cluster.put("/settings", json.dumps({"workers": i}))
        cluster.call("keel/namespace/set", definition={"prefix": b64(f"/team-{i}/"), "max_keys": 1000})
        cluster.call("auth/role/add", name=f"role-{i}")
        cluster.call("auth/user/add", name=f"user-{i}", options={"no_password": True})
        lease = cluster.grant()
        cluster.put(f"/locks/{i}/{lease:x}", lease=lease)
    cluster.call("kv/deleterange", key=b64("/gone/"), range_end=b64("/gone0"))
    cluster.put_all((f"/keel/services/s{i % 10}/10.0.0.1:{i}" for i in range(1000)), '{"health":"passing"}')
    files = Path(cluster.folder, "release")
    files.mkdir()
    (files / "app.yaml").write_text("workers: 4\n")
    if cluster.keelctl("config", "apply", files, "/released/").wait() != 0:
        sys.exit("the release was refused")
    plant_tree(cluster)
    return {
        "": "voters answer",
        "keys?prefix=/flat/": "key-00199",
        "key?key=/settings": "workers",
        "key?key=/settings&tab=history": "From revision",
        "new-key": "Save",
        "releases": "/released/",
        "release?prefix=/released/": "Author",
        "release?prefix=/released/&number=1": "app.yaml",
        "release-copy?prefix=/released/": "no other configuration",
        "release-edit?prefix=/released/": "app.yaml",
        "live": "watching",
        "services": "1,000 passing",
        "services?name=s1": "100 passing",
        "locks": "/locks/9",
        "locks?name=/locks/9": "of 1 h",
        "leases": "of 1 h",
        f"lease?id={lease:x}": "of 1 h",
        "access": "role-9",
        "namespaces": "/team-9/",
        "members": "no damage found",
        "undo": "The store has",
        f"undo?prefix=/gone/&revision={revision}": "100 to restore",
        "zookeeper?path=/app": "n099",
    }


def measure(cluster: Cluster, page: Browser, rounds: int) -> None:
    views = populate(cluster)
    routes = re.findall(r"([\w-]*)'?: \['\w+', '\w+View'\]", (rig.ROOT / "server/frontend/console/web/app.js").read_text())
    if missing := set(routes) - {address.split("?")[0] for address in views}:
        sys.exit(f"add these views to populate(): {sorted(missing)}")
    page.driver.execute_cdp_cmd("Page.addScriptToEvaluateOnNewDocument", {"source": PROBE})
    print(f"{f'medians of {rounds}, in ms':44}click  load")
    for address, text in views.items():
        loads = []
        for _ in range(rounds):
            page.driver.get(f"{cluster.url}/ui/icon.svg")
            page.driver.get(f"{cluster.url}/ui/?{text}#/{address}")
            loads.append(page.run("return loaded"))
        clicks = [page.run(CLICK, address, text) for _ in range(rounds)]
        print(f"#/{address:42}{statistics.median(clicks):5.0f} {statistics.median(loads):5.0f}", flush=True)


def main() -> None:
    parser = rig.parser(__doc__, rounds=3)
    parser.add_argument("build", nargs="?", default=argparse.SUPPRESS, help="the same as --build")
    options = rig.prepare(parser)
    with Cluster(build=options.build, parent=options.data) as cluster, contextlib.closing(Browser()) as page:
        measure(cluster, page, options.rounds)


if __name__ == "__main__":
    main()
