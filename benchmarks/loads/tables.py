"""Turns the figures of the rounds into Markdown tables."""

import statistics
from typing import Any

from setups import SETUPS

Run = dict[str, Any]
SPEED = {"per_second": "a second", "p50_ms": "p50, ms", "p99_ms": "p99, ms", "event_p50_ms": "event's p50, ms",
         "event_p99_ms": "event's p99, ms", "list_p50_ms": "list, ms", "cpu_us": "CPU, µs each"}
SPACE = {"written_kb": "written, KB each", "state_mib": "state, MiB", "directory_mib": "with the log, MiB",
         "resident_mib": "resident, MiB", "anonymous_mib": "anonymous, MiB"}
COUNTS_BYTES = {row.title for setup in SETUPS for row in setup.rows if row.counts_bytes}
WORSE = " WORSE"
NOISE = 1.1
ROUNDS_TO_JUDGE = 5  # Of two equal systems, one loses so many rounds in a row once in 32 times.


def _number(value: float) -> str:
    return f"{value:,.0f}" if value >= 10 else f"{value:.1f}"


def _figure(rounds: list[Run], name: str) -> float:
    values: list[float] = [each[name] for each in rounds]
    if name == "written_kb":  # Files are written in bursts, which a median would leave out.
        return statistics.fmean(values, [each["operations"] for each in rounds])
    return statistics.median(values)


def _is_worse(own: list[Run], peer: list[Run], name: str) -> bool:
    """Returns whether the first system has lost every round, and by more than a tenth in all."""
    high, low = (peer, own) if name == "per_second" else (own, peer)
    lost = [one[name] > other[name] for one, other in zip(high, low, strict=False)]
    return len(lost) >= ROUNDS_TO_JUDGE and all(lost) and _figure(high, name) > NOISE * _figure(low, name)


def _cell(rounds: list[Run], name: str, systems: list[str]) -> str:
    by_system = [[each for each in rounds if each["system"] == system and name in each] for system in systems]
    if not all(by_system) or (name == "written_kb" and rounds[0]["row"] not in COUNTS_BYTES):
        return ""
    figures = [_figure(each, name) for each in by_system]
    ratio = f" (**{figures[0] / figures[-1]:.2f}**)" if len(figures) > 1 and figures[-1] else ""
    return " / ".join(map(_number, figures)) + ratio + (WORSE if _is_worse(by_system[0], by_system[-1], name) else "")


def _table(head: list[str], rows: list[list[str]]) -> str:
    return "".join(f"| {' | '.join(cells)} |\n" for cells in (head, ["---"] + ["---:"] * (len(head) - 1), *rows))


def render(runs: list[Run]) -> str:
    """The first run holds the conditions."""
    systems = runs[0]["systems"]
    rows = {run["row"]: [each for each in runs if each.get("row") == run["row"]] for run in runs if "row" in run}
    tables = [_table([" / ".join(systems), *columns.values()],
                     [[title, *(_cell(rounds, name, systems) for name in columns)] for title, rounds in rows.items()])
              for columns in (SPEED, SPACE) if rows]
    for busy in (run["threads"] for run in runs if "threads" in run):
        tables.append(_table(["busy µs", *busy], [[name, *(_number(each.get(name, 0)) for each in busy.values())]
                                                  for name in sorted(busy["write"])]))
    return "\n".join(tables)
