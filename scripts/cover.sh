#!/usr/bin/env bash
# Runs a go test command with statement coverage of the shipped packages, and prints each package's figure and the total.
# Fails if a test fails or a package is below 75%.
# The processes that testing/e2e starts count too, except those that a test ends with SIGKILL.
# Usage: cover.sh DIR COMMAND...   DIR receives the counters and cover.out; COMMAND prints events for bin/testreport.
set -uo pipefail
cd "$(dirname "$0")/.." || exit 1
go=${GO:-go} out=$1
shift

# Test helpers beside shipped code have names that end in "test", as testing/architecture assumes too.
LOGGIA_COVERPKG=$("$go" list ./... | grep -Ev '^loggia/(testing|scripts)/|test$' | paste -sd,) || exit 1
export LOGGIA_COVERPKG LOGGIA_COVERDIR=$out/counters
rm -rf "$LOGGIA_COVERDIR" && mkdir -p "$LOGGIA_COVERDIR" || exit 1

"$@" -coverpkg "$LOGGIA_COVERPKG" -args -test.gocoverdir "$LOGGIA_COVERDIR" 2>&1 | bin/testreport
status=$?

"$go" tool covdata textfmt -i "$LOGGIA_COVERDIR" -o "$out/cover.out" || exit 1
# Each line after the first is a block: file:range, statements, count.
awk -v minimum=75 'NR > 1 {
  name = $1; sub(/\/[^\/]*$/, "", name); sub(/^loggia\//, "", name)
  total[name] += $2; if ($3 > 0) covered[name] += $2
}
END {
  format = "%5.1f%% %6d/%-6d %s\n"
  for (name in total) {
    if (total[name] > 0) printf format, 100 * covered[name] / total[name], covered[name], total[name], name | "sort -rn"
    if (100 * covered[name] < minimum * total[name]) low = low " " name
    allCovered += covered[name]; all += total[name]
  }
  close("sort -rn")
  if (all > 0) printf format, 100 * allCovered / all, allCovered, all, "total"
  if (low != "") {
    printf "below %d%% of statements:%s\n", minimum, low
    exit 1
  }
}' "$out/cover.out" || exit 1
exit "$status"
