"""Prints the files of the working tree that were added after the commit that the argument names.

A file keeps its age when it is moved. Git recognises a move only while the content stays similar, so the moves are
followed commit by commit.
"""

import subprocess
import sys


def git(*arguments: str) -> list[str]:
    return subprocess.check_output(["git", "-c", "core.quotePath=false", *arguments], text=True).splitlines()


def added_since(commit: str) -> list[str]:
    old = set(git("ls-tree", "-r", "--name-only", commit))
    moves = ["--name-status", "--find-renames", "-l0", "--diff-filter=R"]
    for line in git("log", "--reverse", "--format=", *moves, f"{commit}..") + git("diff", *moves, "HEAD"):
        if line:
            _, source, target = line.split("\t")
            if source in old:
                old.remove(source)
                old.add(target)
    return sorted(set(git("ls-files", "--cached", "--others", "--exclude-standard")) - old)


if __name__ == "__main__":
    print("\n".join(added_since(sys.argv[1])))
