"""What the members' processes have used, according to the kernel."""

import contextlib
import ctypes
import time
from pathlib import Path

_libc = ctypes.CDLL(None)


def cpu_seconds(pid: int) -> float:
    """Includes threads that have ended, and is exact enough for an idle process."""
    clock = ctypes.c_int()
    if _libc.clock_getcpuclockid(pid, ctypes.byref(clock)) != 0:
        raise ProcessLookupError(pid)
    return time.clock_gettime(clock.value)


def thread_seconds(pid: int) -> dict[str, tuple[str, float]]:
    """Maps each thread's id to its name and its CPU time."""
    threads = {}
    for task in Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(OSError):  # The thread has just ended.
            threads[task.name] = (task / "comm").read_text().strip(), int((task / "schedstat").read_text().split()[0]) / 1e9
    return threads


def written_bytes(pid: int) -> int:
    counts = dict(line.split(": ") for line in Path(f"/proc/{pid}/io").read_text().splitlines())
    return int(counts["write_bytes"]) - int(counts["cancelled_write_bytes"])


def stored_bytes(folder: Path, *patterns: str) -> int:
    total = 0
    for pattern in patterns:
        for path in folder.glob(pattern):
            with contextlib.suppress(FileNotFoundError):
                total += path.stat().st_blocks * 512
    return total
