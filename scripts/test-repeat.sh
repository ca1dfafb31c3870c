#!/usr/bin/env bash
# Runs the quick tests several times, without Go's test cache and with new random seeds. It prints the events of go test -json,
# from which scripts/testreport finds the tests that do not always give the same result.
#
#   test-repeat.sh JOBS 'PACKAGE...' [FLAG OF A TEST PROGRAM...]
#
# ROUNDS (20) applies to the packages that cannot start another program, and PROCESS_ROUNDS (5) to the slower ones that can.
# After the first two, a round starts only if it is likely to end within MINUTES (40).
# Every second round shares each CPU with a busy loop, because some tests fail only on a slow machine.
set -euo pipefail
go=${GO:-go} jobs=$1 rounds=${ROUNDS:-20} process_rounds=${PROCESS_ROUNDS:-5} minutes=${MINUTES:-40}
read -rd '' -a packages <<<"$2" || true
shift 2
[[ $rounds =~ ^(0|[1-9][0-9]*)$ && $process_rounds =~ ^(0|[1-9][0-9]*)$ && $minutes =~ ^(0|[1-9][0-9]*)$ ]] || {
  echo "test-repeat.sh: ROUNDS ($rounds), PROCESS_ROUNDS ($process_rounds) and MINUTES ($minutes) must be whole numbers" >&2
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
export work
work=$(mktemp -d)
trap 'stop_loops; rm -rf "$work"' EXIT

# run_package PACKAGE [FLAG...] runs a package's tests in its folder, and keeps the events in a file so that lines stay whole.
# It links the test program only in the first round, because linking takes about as long as a round.
run_package() {
  local package=$1 program=$work/${1//\//_}.test
  shift
  if [[ ! -e $program ]]; then
    "$go" list -f '{{.Dir}}' "$package" >"$program.dir" && "$go" test -c -vet=off -ldflags=-s -o "$program" "$package" || return 1
  fi
  cd "$(<"$program.dir")" || return 1
  "$go" tool test2json -t -p "$package" "$program" -test.v=test2json -test.paniconexit0 "$@" >"$program.json" 2>&1 || return 1
}
export -f run_package
export go
"$go" list -export -test "${packages[@]}" >/dev/null # compiles what the programs share, so that they do not each compile it

status=0 took=()
for ((round = 1; round <= rounds || round <= process_rounds; round++)); do
  if ((round > 2)) && ((SECONDS + took[round - 2] > minutes * 60)); then break; fi # that round had the same load
  began=$SECONDS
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
  printf '%s\n' "${selected[@]}" | xargs -P "$jobs" -I PACKAGE bash -c 'run_package "$@"' - PACKAGE "$@" || status=1
  stop_loops
  find "$work" -name '*.json' -exec cat {} \; -delete
  took[round]=$((SECONDS - began))
done
echo "covered: $((round - 1)) rounds"
exit "$status"
