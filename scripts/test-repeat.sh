#!/usr/bin/env bash
# Runs the quick tests several times, without Go's test cache and with new random seeds. It prints the events of go test -json,
# from which scripts/testreport finds the tests that do not always give the same result.
#
#   test-repeat.sh JOBS 'PACKAGE...' [FLAG...]
#
# ROUNDS (20) applies to the packages that cannot start another program, and PROCESS_ROUNDS (5) to the slower ones that can.
# Every second round shares each CPU with a busy loop, because some tests fail only on a slow machine.
set -euo pipefail
go=${GO:-go} jobs=$1 rounds=${ROUNDS:-20} process_rounds=${PROCESS_ROUNDS:-5}
read -rd '' -a packages <<<"$2" || true
shift 2
[[ $rounds =~ ^(0|[1-9][0-9]*)$ && $process_rounds =~ ^(0|[1-9][0-9]*)$ ]] || {
  echo "test-repeat.sh: ROUNDS ($rounds) and PROCESS_ROUNDS ($process_rounds) must be whole numbers" >&2
  exit 2
}
unset LOGGIA_SEED LOGGIA_SUITE_SEED

all=$("$go" list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' "${packages[@]}")
starters=$("$(dirname "$0")/process-packages.sh" "${packages[@]}")

loops=()
start_loops() {
  local cpu
  for ((cpu = $(getconf _NPROCESSORS_ONLN); cpu > 0; cpu--)); do
    while kill -0 $$ 2>/dev/null; do :; done >/dev/null & # a loop also ends if this script is killed
    loops+=($!)
  done
}
stop_loops() {
  ((${#loops[@]} == 0)) || kill "${loops[@]}"
  loops=()
}
trap stop_loops EXIT

status=0
for ((round = 1; round <= rounds || round <= process_rounds; round++)); do
  selected=()
  for package in $all; do
    limit=$rounds
    if [[ $'\n'$starters$'\n' == *$'\n'$package$'\n'* ]]; then limit=$process_rounds; fi
    if ((round <= limit)); then selected+=("$package"); fi
  done
  ((${#selected[@]} > 0)) || break

  load=
  if ((round % 2 == 0)); then
    load=", with busy CPUs"
    start_loops
  fi
  echo "round $round: ${#selected[@]} packages$load"
  "$go" test -count=1 -p "$jobs" "$@" "${selected[@]}" || status=1
  stop_loops
done
exit "$status"
