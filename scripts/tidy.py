"""tidy.py BUILD_DIR FILE...: runs clang-tidy on the files, and fails if it finds anything in them.

A clean batch is remembered by a digest of all that decides its result: the tool, its settings, the flags, and every
file that the preprocessor reads, system headers included. Checkouts share these digests.
"""

import hashlib
import json
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tidy_batches import Batch, make_batches

CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "keel-lint")
TIDY = Path(shutil.which("clang-tidy-22") or "clang-tidy-22").resolve()
# Limits the analyzer's depth. By default it spends seconds on each function, mostly inside libraries.
ANALYZER = os.environ.get("KEEL_LINT_ANALYZER", "mode=shallow,max-nodes=5000,c++-stdlib-inlining=false")
EXTRA_FLAGS = ["-Wno-unknown-warning-option", "-Qunused-arguments", "-Xclang", "-analyzer-config", "-Xclang", ANALYZER]
# As errors of the compiler, these findings would also be reported in the files that are exempt.
EXTRA_FLAGS += ["-Wthread-safety", "-Wno-error=thread-safety"]
EXTRA_FLAGS += ["--no-default-config"]  # The code must also compile with Debian's own standard library.
PLANTED = """#include "absl/base/thread_annotations.h"
int Planted(bool b) { int* p = 0; return b ? *p : 0; }
struct ABSL_LOCKABLE Mutex {} mutex;
int guarded ABSL_GUARDED_BY(mutex);
int ReadUnlocked() { return guarded; }
"""
PLANTED_FINDINGS = ["modernize-use-nullptr", "clang-analyzer-core.NullDereference", "clang-diagnostic-thread-safety-analysis"]


def digest_of(settings: list[str], inputs: list[str]) -> str:
    tool = [str(TIDY), TIDY.stat().st_size, TIDY.stat().st_mtime]
    digest = hashlib.sha256(json.dumps([tool, settings, inputs]).replace(str(Path.cwd()), ".").encode())
    for file in [__file__, ".clang-tidy", *inputs]:
        digest.update(hashlib.sha256(Path(file).read_bytes()).digest())
    return digest.hexdigest()


def findings_in(batch: Batch, checked: list[str], build: Path) -> str:
    """Returns what clang-tidy reports about the `checked` files, or an empty string if the batch is clean."""
    # The analyzer follows paths in an included source only if the name of the main file contains "UnifiedSource".
    with tempfile.NamedTemporaryFile("w", dir=build, prefix="UnifiedSource", suffix=".cc") as source:
        source.writelines(f'#include "{Path(file).resolve()}"\n' for file in batch.files)
        source.flush()
        flags = batch.flags + EXTRA_FLAGS
        scan = subprocess.run([TIDY.with_name("clang++"), *flags, "-M", source.name],
                              capture_output=True, text=True, check=False)
        if scan.returncode != 0:
            return f"lint: cannot preprocess the batch of {batch.files[0]}\n{scan.stderr}"
        inputs = shlex.split(scan.stdout.replace("\\\n", " "))[2:]  # Skips the make target and the batch file.
        reported = sorted({os.path.relpath(file) for file in inputs}.intersection(checked))
        settings = ["--quiet", "--warnings-as-errors=*",
                    "--line-filter=" + json.dumps([{"name": file} for file in reported]), "--", *flags]
        digest = digest_of(settings, inputs)
        if (CACHE / digest).exists():
            return ""
        # Huge pages for malloc save clang-tidy a tenth of its time.
        run = subprocess.run([TIDY, source.name, *settings], capture_output=True, text=True, check=False,
                             env=os.environ | {"GLIBC_TUNABLES": "glibc.malloc.hugetlb=1"})
    if run.returncode != 0:
        return f"{run.stdout}{run.stderr}lint: clang-tidy fails on the batch of {batch.files[0]}\n"
    if digest == digest_of(settings, inputs):  # Caches the result only if no file was edited during the run.
        CACHE.mkdir(parents=True, exist_ok=True)
        (CACHE / digest).touch()
    return ""


def check_planted_findings(build: Path) -> None:
    """Exits unless findings in a batch's files are reported, even after a clean version of them has been cached."""
    header, source = build / "planted.h", build / "planted.cc"
    source.write_text(f'#include "planted.h"\n#if PLANT\n{PLANTED}#endif\n')
    for expected in ([], PLANTED_FINDINGS):
        header.write_text(f"#define PLANT {len(expected)}\n")
        said = findings_in(Batch([str(source)], []), [str(source)], build)
        if bool(said) != bool(expected) or not all(finding in said for finding in expected):
            sys.exit(f"{said}lint: clang-tidy must report {expected or 'nothing'} in {source}; check .clang-tidy")


def main() -> int:
    build, files = Path(sys.argv[1]), [os.path.relpath(file) for file in sys.argv[2:]]
    check_planted_findings(build)
    failed = False
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        for findings in pool.map(lambda batch: findings_in(batch, files, build), make_batches(build, files)):
            print(findings, end="", flush=True)
            failed |= bool(findings)
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())
