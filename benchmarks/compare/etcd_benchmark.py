"""The command line and the output of `benchmark`, etcd's own load generator."""

import re
from collections.abc import Sequence

_RATE = re.compile(r"^\s*Requests/sec:\s*(\S+)$", re.MULTILINE)
_QUANTILE = re.compile(r"^\s*([\d.]+)% in (\S+) secs\.$", re.MULTILINE)
_QUANTILE_NAMES = {"50": "p50_us", "99": "p99_us", "99.9": "p999_us"}
_ERROR = re.compile(r"^\s*\[(\d+)\]\t(.*)$", re.MULTILINE)


def arguments(load: Sequence[str], endpoints: Sequence[str], *, connections: int, keys: int, key_bytes: int,
              value_bytes: int, total: int) -> list[str]:
    """`load` starts with the subcommand. `connections` counts TCP connections."""
    # --conns is divided by the number of endpoints, because each of its clients connects to every endpoint.
    result = [*load, "--precise", "--endpoints", ",".join(endpoints), "--total", str(total),
              "--conns", str(max(1, connections // len(endpoints)))]
    if load[0] == "put":
        result += ["--key-size", str(key_bytes), "--val-size", str(value_bytes), "--key-space-size", str(keys)]
    return result


def parse(output: str) -> dict[str, object]:
    """The figures under keel-bench's names. Raises ValueError if no request succeeded."""
    summary, _, error_lines = output.partition("Error distribution:")
    rate = _RATE.search(summary)
    if rate is None:
        raise ValueError(f"no request succeeded: {output.strip()}")
    errors = {text: int(count) for count, text in _ERROR.findall(error_lines)}
    figures: dict[str, object] = {"per_second": float(rate[1]), "errors": sum(errors.values())}
    if errors:
        figures["errors_by_code"] = errors
    for percent, seconds in _QUANTILE.findall(summary):
        if percent in _QUANTILE_NAMES:
            figures[_QUANTILE_NAMES[percent]] = float(seconds) * 1e6
    return figures
