#!/usr/bin/env bash
# Runs the tests of make test-full and prints their JSON events for scripts/testreport, which decides the result.
# Packages whose import path matches the regular expression NO_RACE run without the race detector.
set -uo pipefail
cd "$(dirname "$0")/.." || exit 1
unset LOGGIA_IMAGES
go=${GO:-go} jobs=$(($(getconf _NPROCESSORS_ONLN) + 1))

run_packages() {
  local package race=() plain=()
  local flags=(-count=1 -json -vet=off -tags full -timeout 90m -p "$jobs" -parallel "$jobs")
  for package; do
    if [[ -n ${NO_RACE:-} && $package =~ $NO_RACE ]]; then plain+=("$package"); else race+=("$package"); fi
  done
  ((${#plain[@]} == 0)) || "$go" test "${flags[@]}" "${plain[@]}"
  ((${#race[@]} == 0)) || CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 "$go" test -race "${flags[@]}" "${race[@]}"
}

# The longest package starts first. netlab checks link speeds, so it runs alone.
netlab=loggia/testing/harness/netlab
list=$("$go" list -tags full ./testing/e2e ./...) || exit 1
mapfile -t packages < <(grep -vx "$netlab" <<<"$list")
run_packages "${packages[@]}"
run_packages "$netlab"
