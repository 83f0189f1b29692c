#!/usr/bin/env bash
# three_members.sh [PROGRAM...]: starts three members from the PATH, takes a lock, and gives each program an endpoint.
# It needs only a bare Debian.
set -euo pipefail
cd "$(mktemp -d)"
members=()
finish() {
  local status=$?
  kill -9 "${members[@]}"
  wait 2>/dev/null
  [ "$status" = 0 ] || tail ./*.log
  rm -r "$PWD"
}
trap finish EXIT

od -An -N24 -tx8 /dev/urandom | tr -d ' \n' >secret
for n in 1 2 3; do
  keeld --name "n$n" --address "127.0.0.1:1${n}379" --join 127.0.0.1:11380,127.0.0.1:12380,127.0.0.1:13380 \
    --cluster-size 3 --join-secret-file secret 2>"n$n.log" &
  members+=($!)
done
keelctl --endpoints 127.0.0.1:11379,127.0.0.1:12379,127.0.0.1:13379 endpoint health --wait=2m
# While the lock is held at one member, another must refuse it.
keelctl --endpoints 127.0.0.1:11379 lock job -- sh -c '! keelctl --endpoints 127.0.0.1:12379 lock --try job true'
keelctl --endpoints 127.0.0.1:12379 lock --try job true
for program in "$@"; do "$program" 127.0.0.1:13379; done
