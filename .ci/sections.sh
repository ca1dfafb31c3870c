# Sourced by .ci/run and .ci/nightly: runs named sections with a timeout each, and prints a summary.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit 1

# The Makefile's settings, so that all sections share the build cache.
export CGO_ENABLED=0 GOFLAGS="${GOFLAGS:+$GOFLAGS }-trimpath -buildvcs=false -gcflags=all=-dwarf=false"
cache=${XDG_CACHE_HOME:-$HOME/.cache}/loggia

logs=$(mktemp -d)
trap 'rm -rf "$logs"' EXIT
summary=() status=0

# choose ARGUMENT... selects sections from the array "names", or all without arguments. With --list, it prints them and exits.
# An argument that is no section, such as "full", selects those that start with it and a dash.
choose() {
  local name found
  if [[ ${1:-} == --list ]]; then
    printf '%s\n' "${names[@]}"
    exit
  fi
  selection=()
  for name; do
    found=$(printf '%s\n' "${names[@]}" | grep -xF -- "$name" || printf '%s\n' "${names[@]}" | grep -- "^$name-") || {
      echo "$0: no section '$name'; choose from: ${names[*]}" >&2
      exit 2
    }
    mapfile -t -O "${#selection[@]}" selection <<<"$found"
  done
  (($#)) || selection=("${names[@]}")
}

# chosen NAME... succeeds if one of the sections is selected.
chosen() { grep -qxFf <(printf '%s\n' "$@") <(printf '%s\n' "${selection[@]}"); }

# check NAME MINUTES COMMAND... runs a section if it is selected.
check() { if chosen "$1"; then section "$@"; fi; }

# section NAME MINUTES COMMAND... keeps the log of a failure in bin/logs, where later runs leave it.
section() {
  local name=$1 limit=$(($2 * 60)) start=$SECONDS result=ok code kept
  shift 2
  if [[ -n ${CI_DEADLINE:-} ]] && ((EPOCHSECONDS + limit > CI_DEADLINE)); then # .ci/qualify sets it
    limit=$((CI_DEADLINE > EPOCHSECONDS ? CI_DEADLINE - EPOCHSECONDS : 1))
  fi
  printf '\n=== %s: %s\n' "$name" "$*"
  timeout --kill-after=30s "$limit" "$@" 2>&1 | tee "$logs/$name"
  code=${PIPESTATUS[0]}
  case $code in
    0) ;;
    124 | 137) result="FAILED (timeout after $limit s)" status=1 ;;
    *) result="FAILED ($code)" status=1 ;;
  esac
  if ((code)); then
    kept=bin/logs/$name-$(date -u +%Y%m%dT%H%M%SZ).log
    mkdir -p bin/logs && cp "$logs/$name" "$kept" && result+=", see $kept"
  fi
  summary+=("$(printf '%-16s %5d s  %s' "$name" $((SECONDS - start)) "$result")")
  printf '=== %s: %s, %d s\n' "$name" "$result" $((SECONDS - start))
}

# background FUNCTION runs the sections of a function beside those that follow. Only one can run at a time.
background() {
  (
    summary=()
    "$1"
    for line in "${summary[@]}"; do echo "$line (in the background)"; done >"$logs/.summary"
    exit "$status"
  ) >"$logs/.output" 2>&1 &
  background_pid=$!
}

# await_background waits for those sections, prints their output and adds their results.
await_background() {
  wait "$background_pid" || status=1
  cat "$logs/.output"
  mapfile -t -O "${#summary[@]}" summary <"$logs/.summary"
}

# finish prints the summary and the failed tests, and exits. Its last line adds up the counts of scripts/testreport.
finish() {
  printf '\n=== summary\n'
  printf '%s\n' "${summary[@]}"
  grep -hE '^(fail|skip|flaky) ' "$logs"/* | tail -n 20
  grep -hxE '[0-9]+ passed, [0-9]+ failed, [0-9]+ skipped' "$logs"/* |
    awk '{ p += $1; f += $3; s += $5 } END { if (NR) printf "%d passed, %d failed, %d skipped\n", p, f, s }'
  exit "$status"
}
