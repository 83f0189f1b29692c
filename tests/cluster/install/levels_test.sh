#!/usr/bin/env bash
# Packages and FetchContent builds compile every file at the optimisation level of their build type.
set -euo pipefail
cd "$(dirname "$0")/../../.."
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT

# expect_levels LEVELS NAME CMAKE_ARGUMENTS...
expect_levels() {
  cmake -B "$dir/$2" "${@:3}" >/dev/null
  local levels
  levels=$(grep -oE ' -O\w*' "$dir/$2/compile_commands.json" | sort -u | xargs)
  [ "$levels" = "$1" ] || { echo "FAIL: the $2 build uses $levels instead of $1"; exit 1; }
}

expect_levels -O2 package --preset package
expect_levels -O3 fetched -S tests/cluster/install/fetched -DCMAKE_BUILD_TYPE=Release -DFETCHCONTENT_SOURCE_DIR_KEEL="$PWD" \
  -DKEEL_REPOSITORY=none -DKEEL_COMMIT=none -DKEEL_EXAMPLE="$PWD/client/example/main.cc"
