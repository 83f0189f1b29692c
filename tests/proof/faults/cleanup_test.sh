#!/usr/bin/env bash
# cleanup_test.sh LAB...: a lab that gets SIGTERM or SIGKILL while a disk is frozen leaves no process, mount or loop
# device. The namespaces have no names outside the lab, so they end with its processes.
set -euo pipefail
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

leftovers() {
  pgrep -af -- "$scratch/" || true
  grep -sF "$scratch/" /proc/mounts /sys/block/loop*/loop/backing_file || true
}

for signal in TERM KILL; do
  output=$scratch/$signal.out
  "$@" -faults disk-stall-leader -duration 2m -work "$scratch/$signal" >"$output" 2>&1 &
  lab=$!
  until grep -qs 'is frozen' "$output"; do
    if ! kill -0 "$lab" 2>/dev/null; then
      status=0
      wait "$lab" || status=$?
      cat "$output"
      if [ "$status" = 77 ]; then exit 77; fi
      sed -n 's/.*\(disk-stall-leader is not possible.*\)/Skipped: \1/p' "$output" | grep . && exit 77
      exit 1
    fi
    sleep 0.1
  done
  running=$(leftovers)
  kill "-$signal" "$lab"
  if wait "$lab"; then
    echo "a lab that got SIG$signal reported success"
    exit 1
  fi
  if [[ $running != *--data-dir* || $running != *backing_file* ]]; then
    echo "the test overlooks the members or disks of a running lab; it saw: $running"
    exit 1
  fi
  SECONDS=0
  while [ -n "$(leftovers)" ]; do
    if [ "$SECONDS" -gt 60 ]; then
      echo "left after SIG$signal:"
      leftovers
      exit 1
    fi
    sleep 0.1
  done
  echo "nothing is left after SIG$signal"
done
