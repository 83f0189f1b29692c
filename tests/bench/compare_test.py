"""scripts/bench drives and reads other projects' load generators correctly, and reports what a generator allows."""

import unittest

import etcd_benchmark
import h2load
import report
from cluster import NULL_SERVER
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


def rounds_of(key, system, rates, **others):
    return [{"kind": "load", "scenario": key, "system": system, "round": n, "per_second": rate, **others}
            for n, rate in enumerate(rates)]


def figures_of(*runs):
    conditions = {"kind": "conditions", "systems": ["etcd 3", "Keel 1"], "cores": 2, "rounds": 5}
    return report.Figures([conditions, *runs], all_scenarios(quick=True))


class BarTest(unittest.TestCase):
    def results(self, runs):
        return [row[2:] for row in report.bar_rows(figures_of(*runs))]

    def test_the_medians_decide_and_each_round_is_counted_beside_its_own_baseline(self):
        runs = rounds_of("put-100", "etcd 3", [10, 20, 30]) + rounds_of("put-100", "Keel 1", [30, 58, 99])
        self.assertEqual(self.results(runs), [["at least 3x", "2.90x", "**missed**", "2 of 3"]])

    def test_a_miss_is_not_rounded_up_to_the_bar(self):
        runs = rounds_of("put-100", "etcd 3", [1000]) + rounds_of("put-100", "Keel 1", [2998])
        self.assertEqual(self.results(runs), [["at least 3x", "2.9980x", "**missed**", "0 of 1"]])

    def measured(self, rates):
        runs = rounds_of("put-100", "etcd 3", [10] * len(rates)) + rounds_of("put-100", "Keel 1", rates)
        return self.results(runs)[0][1]

    def test_the_interval_comes_from_differences_between_clusters(self):
        rates = [10, 20, 30, 40, 50] * 10
        self.assertEqual(self.measured(rates), "3.00x (95 %: 3.00 to 3.00)")
        self.assertEqual(self.measured(sorted(rates)), "3.00x (95 %: 1.50 to 4.50)")

    def test_few_clusters_give_no_interval(self):
        self.assertEqual(self.measured([10, 20, 30, 40, 50] * 7), "3.00x")

    def test_a_share_uses_only_the_rounds_that_both_loads_have(self):
        runs = rounds_of("put-1000", "Keel 1", [100, 500, 500]) + rounds_of("connections-1000", "Keel 1", [80])
        self.assertEqual(self.results(runs), [["at least 0.75x", "0.80x", "met", "1 of 1"]])

    def test_a_bar_without_a_baseline_has_no_row(self):
        self.assertEqual(self.results(rounds_of("put-100", "Keel 1", [30])), [])


class LimitTest(unittest.TestCase):
    def ratios(self, key, null_rates, *other_runs):
        runs = (rounds_of(key, "etcd 3", [10000]) + rounds_of(key, "Keel 1", [15000])
                + rounds_of(key, NULL_SERVER, null_rates))
        return {row[1]: row[-1] for row in report.limit_rows(figures_of(*runs, *other_runs))}

    def test_keel_and_the_null_server_are_compared_with_etcd(self):
        self.assertEqual(self.ratios("go-put-1000", [40000]), {"Keel 1": "1.50x", NULL_SERVER: "4.00x"})

    def test_a_limit_is_not_rounded_up_to_the_bar(self):
        self.assertEqual(self.ratios("go-put-1000", [29985])[NULL_SERVER], "2.9985x")

    def test_a_share_is_of_keels_rate_under_the_same_generator(self):
        others = rounds_of("put-1000", "Keel 1", [25000]) + rounds_of("go-put-1000", NULL_SERVER, [80000])
        self.assertEqual(self.ratios("go-connections-1000", [20000], *others), {})
        others += rounds_of("go-put-1000", "Keel 1", [50000])
        self.assertEqual(self.ratios("go-connections-1000", [20000], *others),
                         {"Keel 1": "0.30x", NULL_SERVER: "0.40x"})

    def test_a_load_without_the_null_server_has_no_row(self):
        self.assertEqual(self.ratios("put-100", []), {})


if __name__ == "__main__":
    unittest.main()
