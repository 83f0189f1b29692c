"""What is measured. A scenario is one row of the tables: a kind of request under one load."""

from dataclasses import dataclass, replace

CLIENTS = (1, 10, 100, 1000, 4000)
OPEN_LOOP_RATES = (500, 2000, 5000)
# Load generators.
KEEL_BENCH = "keel-bench"
ETCD_BENCHMARK = "etcd's benchmark"
H2LOAD = "h2load"
# Go collects garbage when the heap has grown by so many percent.
GOGC_DEFAULT = 100
GOGC_RELAXED = 800
KEY_BYTES = 16  # keel-bench's default.
FIRST_KEY = "0" * KEY_BYTES


@dataclass(frozen=True)
class Scenario:
    key: str
    title: str
    # load: keel-bench with `arguments` against a cluster that all scenarios of its group share. program: `program` with
    # `arguments` starts a cluster of its own. memory: keel-bench against a fresh cluster.
    kind: str
    arguments: tuple = ()
    group: str = ""
    program: str = ""  # A subcommand of keel-measure.
    clients: int = 0
    rate: int = 0
    connections: int = 0  # 0: the usual six.
    # Another scenario, with whose rounds those of this one take turns.
    compared_with: str = ""
    generator: str = KEEL_BENCH  # Of a load.
    gogc: int = GOGC_DEFAULT  # Of etcd's benchmark, never of a server.

    @property
    def is_latency(self):
        """Each put waits for the events of the one before, so the rate says nothing."""
        return "--in-step" in self.arguments

    def has_overloaded(self, codes, is_etcd):
        """Whether the load explains errors with these status codes. While more than 5,000 committed entries wait to be
        applied, both systems refuse writes as "too many requests", each with its own code."""
        refusal = "UNKNOWN" if is_etcd else "RESOURCEEXHAUSTED"
        return self.clients > 5000 and not self.rate and {code.upper().replace("_", "") for code in codes} == {refusal}


def _load(key, title, group, *arguments, clients=0, rate=0, **fields):
    arguments += ("--clients", str(clients))
    if rate:
        arguments += ("--rate", str(rate))
    return Scenario(key, title, "load", arguments, group=group, clients=clients, rate=rate, **fields)


def _clients(count):
    return "1 client" if count == 1 else f"{count:,} clients"


def _puts():
    return [_load(f"put-{count}", f"put, {_clients(count)}", "put", "put", clients=count) for count in (1, 10, 100, 1000)]


def _puts_on_many_connections():
    return [_load(f"connections-{count}", f"put, {_clients(count)} on {count:,} connections", "put", "put",
                  clients=count, connections=count, compared_with=other)
            for count, other in ((1000, "put-1000"), (8000, "connections-1000"))]


def _by_etcd_benchmark():
    """Puts and reads under etcd's own load generator. All its reads are of the same key."""
    reads = [_load(f"range-{kind}-{count}", f"{kind} read of a key, {_clients(count)}", "go", "range", FIRST_KEY,
                   "--consistency", kind[0], clients=count)
             for count in (100, 1000) for kind in ("linearizable", "serializable")]
    # The generator's garbage collector takes more CPU than Keel's three members need for these reads.
    reads += [replace(row, key=f"{row.key}-gogc", title=f"{row.title}, GOGC={GOGC_RELAXED}", gogc=GOGC_RELAXED)
              for row in reads if "serializable" in row.key]
    return [replace(row, key=f"go-{row.key}", title=f"{ETCD_BENCHMARK}: {row.title}", group="go",
                    compared_with=row.compared_with and f"go-{row.compared_with}", generator=ETCD_BENCHMARK)
            for row in [*_puts(), *_puts_on_many_connections(), *reads]]


def all_scenarios(quick):
    """In the order in which they are run and listed."""
    scenarios = [
        *_puts(),
        _load("put-4000", "put, 4,000 clients", "put", "put", clients=4000, compared_with="put-1000"),
        *_puts_on_many_connections(),
    ]
    scenarios.append(_load("range-linearizable-1", "linearizable read of a key, 1 client", "mixed", "range", clients=1))
    for count in (100, 1000):
        scenarios.append(_load(f"range-linearizable-{count}", f"linearizable read of a key, {_clients(count)}", "mixed",
                               "range", clients=count))
        scenarios.append(_load(f"range-serializable-{count}", f"serializable read of a key, {_clients(count)}", "mixed",
                               "range", "--serializable", clients=count))
    scenarios += [
        _load("range-of-100", "linearizable read of 100 keys, 100 clients", "mixed", "range", "--limit", "100",
              clients=100),
        _load("mixed", "half puts, half linearizable reads, 100 clients", "mixed", "mixed", clients=100),
        _load("compare-and-put", "compare-and-put transaction, 100 clients", "mixed", "cas", clients=100),
    ]
    # Enough clients that none of the requests has to wait for one, unless the server is a second or more behind.
    scenarios += [
        _load(f"open-loop-{rate}", f"puts that come at {rate:,}/s", "open", "put", clients=10000, rate=rate)
        for rate in OPEN_LOOP_RATES
    ]
    scenarios += [
        _load(f"h2load-{key}", f"{H2LOAD}: {title}, 1,000 clients", "h2load", *arguments, clients=1000,
              generator=H2LOAD)
        for key, title, arguments in (("put", "put", ("put",)),
                                      ("linearizable", "linearizable read of a key", ("range",)),
                                      ("serializable", "serializable read of a key", ("range", "--serializable")))
    ]
    scenarios += _by_etcd_benchmark()
    watchers, leases, seconds = ("2000", "1000", "2s") if quick else ("10000", "1000", "4s")
    scenarios += [
        Scenario("watch-fan-out", f"events to {int(watchers):,} watchers of one prefix", "program",
                 ("fanout", "--members", "3", "--conns", "12", "--watchers", watchers, "--json"),
                 program="streams"),
        Scenario("watch-last", "put until 1,000 watchers have heard of it", "program",
                 ("fanout", "--members", "3", "--conns", "12", "--watchers", "1000", "--in-step", "--json"),
                 program="streams"),
        Scenario("watch-first", "put until one watcher has heard of it", "program",
                 ("fanout", "--members", "3", "--conns", "1", "--watchers", "1", "--puts", "1000", "--in-step",
                  "--json"), program="streams"),
        Scenario("lease-renewal", f"renewals of {int(leases):,} leases", "program",
                 ("renew", "--members", "3", "--conns", "6", "--leases", leases, "--duration", seconds, "--json"),
                 program="streams"),
        Scenario("lock-handover", "a lock from its holder to who waits", "program",
                 ("handover", "--rounds", "100" if quick else "200", "--json"), program="locks"),
        Scenario("leader-kill", "kill -9 of the leader until a write is taken", "program",
                 ("--rounds", "2" if quick else "4", "--silences", "0", "--restarts", "0", "--json"),
                 program="failover"),
        Scenario("memory", "resident memory of a member after the same puts", "memory", clients=1000),
        Scenario("batches", "entries per sync of the log", "batches", clients=1000),
        Scenario("leader-put", "put, 1,000 clients", "leader", ("put",), clients=1000),
        Scenario("leader-range", "linearizable read of a key, 100 clients", "leader", ("range",), clients=100),
    ]
    return scenarios
