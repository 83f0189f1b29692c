"""The sources follow the rules of docs/ARCHITECTURE.md."""

import re
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
SOURCES = {
    str(path.relative_to(ROOT)): re.sub(r"(^|\s)//.*", "", path.read_text(encoding="utf-8"))
    for top in ("base", "certificate", "raft", "storage", "server", "client", "document", "records")
    for path in (ROOT / top).rglob("*")
    if path.suffix in (".h", ".cc")
}

BELOW_STORE = ["base", "certificate", "proto", "raft", "storage", "server/transport", "server/cluster"]
# A user of the Store may include only the Store, its value types, and some pure functions.
STORE_HEADERS = "store caller metrics member_activity request_timeline rights/needs apply/request_check auth/password"
STORE_HEADERS += " apply/command_family apply/families apply/overlay broken_key handlers lease/lease_bar read/revision_times undone"
ON_STORE = ["base", "proto", "storage/revision.h", "storage/state"]
ON_STORE += [f"server/store/{name}.h" for name in STORE_HEADERS.split()]
FRONT_END = [*ON_STORE, "server/transport", "server/recipes/locks.h"]
LAYER = [*FRONT_END, "records", "raft/mutant.h", "server/recipes", "server/frontend/etcd", "server/frontend/rest"]
LAYER += ["server/layers/layer.h", "server/layers/member_report.h", "server/layers/settings.h"]
# Maps a folder to what its files may include from outside it. The longest matching folder applies.
ARROWS = {
    "base": [],
    "certificate": ["base"],
    "raft": ["base", "proto"],
    "storage": ["base", "proto", "raft"],
    "storage/state": ["base", "proto", "storage"],
    "client": ["base", "certificate", "proto", "records"],
    "document": ["base"],
    "records": ["base"],
    "records/release": ["base", "document", "records"],
    "server/transport": ["base", "certificate"],
    "server/cluster": BELOW_STORE,
    "server/store": BELOW_STORE,
    "server/recipes": [*ON_STORE, "records/holder.h", "records/kv.h"],
    "server/upkeep": [*BELOW_STORE, "server/store"],
    "server/frontend": FRONT_END,
    "server/frontend/etcd": [*FRONT_END, "server/recipes/object_service.h"],
    "server/frontend/rest": [*FRONT_END, "server/recipes/change_waiters.h"],
    "server/frontend/ops": [*BELOW_STORE, "server/store", "server/frontend/etcd"],
    "server/layers": LAYER,
    **{str(path.parent.relative_to(ROOT)): LAYER for path in ROOT.glob("server/layers/*/layer.h")},
    **{str(path.relative_to(ROOT)): [*ON_STORE, "records", "raft/mutant.h"] for path in ROOT.glob("server/layers/*/model")},
    "server/member": [*BELOW_STORE, "server"],
}


def lies_in(path, places):
    return any(f"{path}/".startswith(f"{place}/") for place in places)


def wrong_includes(path, text):
    own = max((folder for folder in ARROWS if lies_in(path, [folder])), key=len)
    # The client library's installed headers are included as keel/NAME.
    places = {name: re.sub("^keel/", "client/include/keel/", name) for name in re.findall(r'#include ["<]([^">]+)', text)}
    ours = [name for name, place in places.items() if "/" in place and (ROOT / place.partition("/")[0]).is_dir()]
    return [name for name in ours if not lies_in(places[name], [own, *ARROWS[own]])]


def users_of(pattern, *allowed):
    return sorted(path for path, text in SOURCES.items() if re.search(pattern, text) and not lies_in(path, allowed))


class ArchitectureTest(unittest.TestCase):
    maxDiff = None

    def test_every_source_is_in_a_module(self):
        self.assertIn("server/store/store.h", SOURCES)
        self.assertEqual([path for path in SOURCES if not lies_in(path, ARROWS)], [])

    def test_includes_follow_the_arrows(self):
        self.assertEqual([(path, name) for path, text in SOURCES.items() for name in wrong_includes(path, text)], [])

    def test_a_planted_include_is_found(self):
        for path, name in (
            ("raft/a.cc", "storage/disk.h"),
            ("raft/a.cc", "keel/client.h"),
            ("records/release/a.cc", "keel/kv.h"),
            ("server/frontend/ops/a.cc", "keel/maintenance.h"),
            ("server/cluster/a.cc", "server/store/store.h"),
            ("server/layers/discovery/consul/a.cc", "server/store/store_parts.h"),
            ("server/layers/discovery/a.cc", "server/layers/zookeeper/layer.h"),
            ("server/upkeep/a.cc", "server/member/config.h"),
        ):
            self.assertEqual(wrong_includes(path, f'#include "{name}"'), [name])
            self.assertEqual(wrong_includes(path, f"#include <{name}>"), [name])

    def test_only_the_store_and_the_cluster_reach_the_log(self):
        self.assertEqual(users_of(r"\b(Submit|ReadIndex)\(", "raft", "client", "server/store", "server/cluster"), [])

    def test_only_the_list_of_layers_names_one(self):
        naming = users_of(r"(?i)zookeeper|consul(?!t)|eureka|server/layers/\w+/", "server/layers", "client", "records")
        # Every layer's HTTP port takes a token in Consul's header.
        self.assertEqual(naming, ["server/frontend/rest/call.cc", "server/member/layer_list.cc"])

    def test_layers_read_only_through_checked_views(self):
        readers = users_of(r"StateStore|store_?(\.|->)Read\(")
        self.assertEqual([path for path in readers if lies_in(path, ["server/layers", "server/frontend/rest"])], [])

    def test_only_the_path_of_a_write_owns_threads(self):
        owners = users_of(r"std::j?thread\b(?!::)|thread_pool", "client")
        self.assertEqual({Path(path).stem for path in owners}, {"scheduler", "node", "worker", "io_loop", "client_io"})

    def test_base_takes_no_name_of_the_client_library(self):
        """Both are in the namespace keel, and the linker would mix two classes of one name without a word."""

        def names(folder):
            text = "".join(text for path, text in SOURCES.items() if lies_in(path, [folder]))
            return set(re.findall(r"^(?:class|struct|using) (\w+) [^;\n]*?[{=]", text, re.MULTILINE))

        self.assertEqual(names("base") & names("client/include"), set())

    def test_the_front_end_words_every_error(self):
        self.assertEqual(users_of('"etcdserver: ', "client", "server/frontend/etcd"), [])
        types = dict(re.findall(r'ErrorType (k\w+)\{[^"]*"([^"]*)"', SOURCES["base/errors.h"]))
        self.assertCountEqual(types, re.findall(r"errors::(k\w+)", SOURCES["server/frontend/etcd/etcd_errors.cc"]))
        self.assertEqual(len(set(types.values())), len(types))


if __name__ == "__main__":
    unittest.main()
