"""How long each of Keel's threads is busy for a write, a read and an event."""

import contextlib
from collections import defaultdict
from typing import Any

import usage
from setups import SATURATION, Setup
from subject import Figures, Place, Subject

ROUND_SECONDS = 8
WATCHERS = 20


def _busy_us(system: Any, place: Place, *flags: str) -> Figures:
    """Returns the time for one of the cluster's operations by thread name, at the member where it is longest."""
    with contextlib.ExitStack() as stack:
        subject = Subject(stack, system, Setup("threads", flags=("-in-flight=1000", *flags)), place)
        before = {pid: usage.thread_seconds(pid) for pid in subject.cluster.pids}
        operations = subject.round(SATURATION, ROUND_SECONDS)["operations"]
        longest: Figures = defaultdict(float)
        for pid, earlier in before.items():
            busy: Figures = defaultdict(float)
            for thread, (name, seconds) in usage.thread_seconds(pid).items():
                busy[_group(name)] += (seconds - earlier.get(thread, (name, 0.0))[1]) * 1e6 / operations
            for name, micros in busy.items():
                longest[name] = max(longest[name], micros)
        return longest


def _group(name: str) -> str:
    """A thread of the scheduler's pool changes its name with every task, so the pool counts as one."""
    fixed = ("raft", "log-writer", "apply", "client-rpc", "peer-raft", "peer-io", "rocksdb:high", "rocksdb:low")
    return name if name in fixed else "the pool and all others"


def measure(system: Any, place: Place) -> dict[str, Figures]:
    write = _busy_us(system, place, "-watchers=0")
    watched = _busy_us(system, place, f"-watchers={WATCHERS}")
    return {"write": write, "small put": _busy_us(system, place, "-load=puts"), "read": _busy_us(system, place, "-load=reads"),
            "event": {name: max(0.0, micros - write[name]) / WATCHERS for name, micros in watched.items()}}
