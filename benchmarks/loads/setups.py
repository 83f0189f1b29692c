"""What scripts/bench-loads measures."""

from dataclasses import dataclass

SATURATION = 0
IDLE = -1


@dataclass(frozen=True)
class Row:
    title: str
    rate: int  # Operations a second, SATURATION or IDLE.
    seconds: float  # The length of one round.
    # A short row may miss a flush or a new log segment altogether, so only long ones report their bytes.
    counts_bytes: bool = False


@dataclass(frozen=True)
class Setup:
    """The rows of a setup run on one cluster of each system."""

    key: str
    rows: tuple[Row, ...] = ()
    flags: tuple[str, ...] = ()  # The generator's flags, other than -count.
    count: int = 10_000
    sync_delay_us: int = 0
    is_distant: bool = False


# The rates ascend, so that no row pays for compacting the history of a heavier one.
SETUPS = (
    Setup("pods", (Row("10,000 pods, idle", IDLE, 3),
                   Row("10,000 pods, 300/s", 300, 30, counts_bytes=True),
                   Row("10,000 pods, 1,000/s", 1000, 14, counts_bytes=True),
                   Row("10,000 pods, saturated", SATURATION, 14, counts_bytes=True))),
    # A light load leaves the client's windows small, and then events are most likely to fall behind.
    Setup("crowded", (Row("200 in flight, 300/s", 300, 5),
                      Row("200 in flight, 1,000/s", 1000, 5),
                      Row("200 in flight, saturated", SATURATION, 10, counts_bytes=True)), ("-in-flight=200",)),
    Setup("narrow", (Row("windows of 200 KB, saturated", SATURATION, 5),), ("-in-flight=200", "-window=200000")),
    Setup("many-pods", (Row("100,000 pods, 300/s", 300, 5),
                        Row("100,000 pods, saturated", SATURATION, 32, counts_bytes=True)), count=100_000),
    Setup("opaque", (Row("incompressible values, saturated", SATURATION, 14, counts_bytes=True),), ("-opaque",)),
    Setup("slow-disk", (Row("syncs 2 ms slower, 300/s", 300, 5),), sync_delay_us=2000),
    Setup("distance", (Row("members 10 ms apart, 300/s", 300, 5),), is_distant=True),
    Setup("patroni", (Row("1,000 Patroni-like clients", 100, 5),), ("-load=patroni",), count=1000),
    Setup("gateway", (Row("JSON gateway, 32 clients", SATURATION, 3),), ("-load=gateway", "-in-flight=32")),
)
