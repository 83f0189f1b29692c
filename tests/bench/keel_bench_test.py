"""The keel-bench program, whose libraries are linked unlike those of any other client, works against real members.

Usage: keel_bench_test.py KEELD KEEL_BENCH KEEL_NULL_SERVER
"""

import resource
import subprocess
import sys
import tempfile
import unittest
from dataclasses import replace

from cluster import NULL_SERVER, System
from measure import Bench
from scenarios import all_scenarios

KEELD, KEEL_BENCH, KEEL_NULL_SERVER = sys.argv[1:]


class KeelBenchTest(unittest.TestCase):
    def check_round(self, system, connections=0):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        bench = Bench({"keel-bench": KEEL_BENCH}, folder, keys=100, duration=1)
        cluster = bench.start(system)
        self.addCleanup(cluster.stop)
        before = cluster.calls_by_code()
        scenario = next(s for s in all_scenarios(quick=True) if s.key == "range-serializable-100")

        result = bench.load(replace(scenario, connections=connections), cluster, [cluster])

        self.assertEqual(result["errors"], 0)
        self.assertGreater(result["requests"], 0)
        self.assertLessEqual(result["requests"], (cluster.calls_by_code() - before)["OK"])

    def test_a_round_reports_requests_that_the_members_answered(self):
        self.check_round(System("Keel", KEELD))

    def test_the_null_server_answers_puts_and_reads_and_counts_them(self):
        self.check_round(System(NULL_SERVER, KEEL_NULL_SERVER))

    def test_connections_may_exceed_the_soft_limit_of_open_files(self):
        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        self.addCleanup(resource.setrlimit, resource.RLIMIT_NOFILE, (soft, hard))
        resource.setrlimit(resource.RLIMIT_NOFILE, (64, hard))
        self.check_round(System(NULL_SERVER, KEEL_NULL_SERVER), connections=300)

    def test_no_shared_library_brings_a_second_copy_of_a_static_one(self):
        defined = subprocess.check_output(["nm", "--defined-only", KEEL_BENCH], text=True).split()
        loaded = subprocess.check_output(["ldd", KEEL_BENCH], text=True)
        for library in ("libgrpc", "libgpr", "libprotobuf", "libabsl"):
            self.assertEqual(library in loaded, "grpc_init" not in defined, f"{library} in:\n{loaded}")


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
