"""scripts/bench-loads drives real clusters, and its tables say what the rounds measured. The argument is the build folder."""

import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]
BUILD = sys.argv.pop(1)
# These are the settings of tests/compat/interop, so that Go downloads and compiles the client once.
os.environ.update(GOTOOLCHAIN="local", CGO_ENABLED="0", GOFLAGS="-mod=readonly -modcacherw -trimpath -buildvcs=false",
                  GOMODCACHE=f"{BUILD}/tests/compat/interop/clients/go/cache")


def bench(*arguments):
    return subprocess.check_output([ROOT / "scripts/bench-loads", *arguments], text=True)


def go(*arguments):
    return subprocess.run(["go", *arguments], cwd=ROOT / "benchmarks/loads/generator", capture_output=True, text=True, check=False)


class LoadsTest(unittest.TestCase):
    def setUp(self):
        self.figures = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "figures")

    def test_latencies_are_medians_and_bytes_count_every_burst(self):
        rounds = [{"row": "10,000 pods, 300/s", "system": system, "operations": 10, "p50_ms": value, "written_kb": value}
                  for system, values in (("a", (1, 1, 10)), ("b", (2, 2, 2))) for value in values]
        self.figures.write_text("\n".join(map(json.dumps, [{"systems": ["a", "b"]}, *rounds])))
        speed, space = bench(f"--report={self.figures}").strip().split("\n\n")
        self.assertIn("| 1.0 / 2.0 (**0.50**) |", speed)
        self.assertIn("| 4.0 / 2.0 (**2.00**) |", space)

    def test_the_guard_fails_only_for_a_loss_beyond_noise(self):
        for name, values, is_worse in (("p50_ms", [120] * 5, True), ("p50_ms", [105] * 5, False), ("p50_ms", [200] * 4 + [90], False),
                                       ("per_second", [120] * 5, False), ("per_second", [80] * 5, True)):
            rounds = [{"row": "r", "system": system, name: value} for own in values for system, value in (("a", own), ("b", 100))]
            self.figures.write_text("\n".join(map(json.dumps, [{"systems": ["a", "b"]}, *rounds])))
            judged = subprocess.run([ROOT / "scripts/bench-loads", "--guard", f"--report={self.figures}"], capture_output=True, check=False)
            self.assertEqual((judged.returncode, b"WORSE" in judged.stdout), (is_worse, is_worse), (name, values))

    def test_each_kind_of_load_gets_its_answers_and_events(self):
        if shutil.which("go") is None:
            self.skipTest("no go in PATH")
        listed = go("list", "-deps", ".")
        excuses = (ROOT / "tests/compat/interop/unavailable.txt").read_text().lower().splitlines()
        if listed.returncode != 0 and any(line and line[0] != "#" and line in listed.stderr.lower() for line in excuses):
            self.skipTest(f"cannot get the Go modules: {listed.stderr.splitlines()[-1]}")
        tested = go("test", "-vet=off", ".")
        self.assertEqual(tested.returncode, 0, tested.stdout + tested.stderr)
        bench(f"--bin={BUILD}", f"--peer={BUILD}/tools/keeld/keeld", f"--out={self.figures}", "--rounds=1", "--scale=0.05",
              "--only", "distance", "patroni", "gateway")
        rounds = {each.get("row"): each for each in map(json.loads, self.figures.read_text().splitlines())}
        self.assertGreater(rounds["members 10 ms apart, 300/s"]["event_p50_ms"], 10)
        self.assertGreater(rounds["1,000 Patroni-like clients"]["event_p50_ms"], 0)
        self.assertGreater(rounds["JSON gateway, 32 clients"]["cpu_us"], 0)


unittest.main(verbosity=2)
