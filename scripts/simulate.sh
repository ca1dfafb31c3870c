#!/usr/bin/env bash
# Runs tests of the simulation with one seed after another on each CPU. It starts no seed after MINUTES or after a failure.
#
#   simulate.sh MINUTES PATTERN
#
# LOGGIA_SEED is the first seed. If N is set, it runs that many seeds, however long they take.
set -euo pipefail
cd "$(dirname "$0")/../testing/simulation"
minutes=$1 pattern=$2 first=${LOGGIA_SEED:-$SRANDOM} lanes=$(getconf _NPROCESSORS_ONLN)
for number in "$minutes" "$first" "${N:-1}"; do
  [[ $number =~ ^[1-9][0-9]{0,17}$ ]] || {
    echo "simulate.sh: '$number': MINUTES, N and LOGGIA_SEED must be positive, with at most 18 digits; pass other seeds to go test" >&2
    exit 2
  }
done

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
"${GO:-go}" test -c -tags full -vet=off -ldflags=-s -o "$work/test" .
[[ -n $("$work/test" -test.list "$pattern") ]] || { echo "simulate.sh: no test matches $pattern" >&2 && exit 2; }
end=$((SECONDS + minutes * 60))

# The lanes claim a seed by creating its directory, so the seeds that have run are consecutive.
lane() {
  local i seed
  for ((i = 0; ${N:-0} ? i < ${N:-0} : SECONDS < end; i++)); do
    [[ -d $work && ! -e $work/failed ]] || break
    seed=$((first + i))
    mkdir "$work/$seed" 2>/dev/null || continue
    LOGGIA_SEED=$seed LOGGIA_SEEDS=1 "$work/test" -test.timeout 15m -test.run "$pattern" >"$work/$seed/log" 2>&1 ||
      echo "$seed" >>"$work/failed"
  done
}
for ((n = 0; n < lanes; n++)); do lane & done
wait

echo "covered: $(find "$work" -name log | wc -l) seeds from $first"
[[ -e $work/failed ]] || exit 0
for seed in $(<"$work/failed"); do
  cat "$work/$seed/log"
  echo "fail $pattern with LOGGIA_SEED=$seed"
done
exit 1
