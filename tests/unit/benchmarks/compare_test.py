"""scripts/bench drives and reads other projects' load generators correctly."""

import unittest

import etcd_benchmark
import h2load
from measure import Failed, figures_of_calls
from scenarios import all_scenarios

SUMMARY = """
Summary:
  Total:\t2.327077951 secs.
  Requests/sec:\t1289.25

Response time histogram:
  0.001377622 [1]\t|
  0.0048976699 [802]\t|∎∎∎∎

Latency distribution:
  10% in 9.5e-05 secs.
  50% in 9.75e-05 secs.
  99% in 0.02 secs.
  99.9% in 0.5 secs.
"""
ERRORS = "\nError distribution:\n  [3]\tetcdserver: too many requests\n  [1]\tcontext canceled\n"


class EtcdBenchmarkTest(unittest.TestCase):
    def test_rate_and_quantiles_are_read_and_the_histogram_is_no_error(self):
        figures = etcd_benchmark.parse(SUMMARY)
        expected = {"per_second": 1289.25, "errors": 0, "p50_us": 97.5, "p99_us": 20000, "p999_us": 500000}
        self.assertEqual(figures.keys(), expected.keys())
        for name, value in expected.items():
            self.assertAlmostEqual(figures[name], value, msg=name)

    def test_errors_are_counted(self):
        figures = etcd_benchmark.parse(SUMMARY + ERRORS)
        self.assertEqual(figures["errors"], 4)
        self.assertEqual(figures["errors_by_code"], {"etcdserver: too many requests": 3, "context canceled": 1})

    def test_a_run_of_errors_alone_has_no_figures(self):
        with self.assertRaisesRegex(ValueError, "too many requests"):
            etcd_benchmark.parse(ERRORS)

    def test_connections_are_shared_among_the_endpoints(self):
        arguments = etcd_benchmark.arguments(["put"], ["a", "b", "c"], connections=6, keys=9, key_bytes=8,
                                             value_bytes=1, total=5)
        self.assertEqual(arguments[arguments.index("--conns") + 1], "2")


class H2loadTest(unittest.TestCase):
    def test_requests_are_framed_protobuf_messages(self):
        self.assertEqual(h2load.body(["range"], "k", 256), b"\0\0\0\0\x03\x0a\x01k")
        self.assertEqual(h2load.body(["range", "--serializable"], "k", 256), b"\0\0\0\0\x05\x0a\x01k\x38\x01")
        self.assertEqual(h2load.body(["put"], "k", 256), b"\0\0\0\x01\x06\x0a\x01k\x12\x80\x02" + b"v" * 256)

    def test_only_answered_calls_count(self):
        line = "requests: 70 total, 90 started, 70 done, {} succeeded, 2 failed, 0 errored, 0 timeout\n"
        self.assertEqual(h2load.answers(line.format(68)), 68)
        for output in (line.format(0), "could not connect"):
            with self.assertRaises(ValueError):
                h2load.answers(output)


class CountedCallsTest(unittest.TestCase):
    def test_failed_calls_are_not_in_the_rate(self):
        self.assertEqual(figures_of_calls({"OK": 1000, "Unavailable": 2}, 4),
                         {"requests": 1000, "per_second": 250, "errors": 2, "errors_by_code": {"Unavailable": 2}})

    def test_an_interval_without_a_success_has_no_figures(self):
        with self.assertRaisesRegex(Failed, "no call succeeded in 4.0 s.*Unavailable"):
            figures_of_calls({"Unavailable": 92}, 4)


class OverloadTest(unittest.TestCase):
    def test_only_refusals_of_thousands_of_writers_are_expected(self):
        scenarios = {s.key: s for s in all_scenarios(quick=True)}
        for key, codes, is_expected in (("connections-8000", ["UNKNOWN"], True),
                                        ("go-connections-8000", ["Unknown"], True),
                                        ("go-connections-8000", ["Unknown", "Internal"], False),
                                        ("connections-8000", [], False),
                                        ("connections-1000", ["UNKNOWN"], False),
                                        ("open-loop-500", ["UNKNOWN"], False)):
            self.assertEqual(scenarios[key].has_overloaded(codes, is_etcd=True), is_expected, (key, codes))

    def test_keel_refuses_with_another_code(self):
        scenario = next(s for s in all_scenarios(quick=True) if s.key == "connections-8000")
        for code, is_expected in (("RESOURCE_EXHAUSTED", True), ("ResourceExhausted", True), ("UNKNOWN", False)):
            self.assertEqual(scenario.has_overloaded([code], is_etcd=False), is_expected, code)


if __name__ == "__main__":
    unittest.main()
