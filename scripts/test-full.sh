#!/usr/bin/env bash
# Runs the tests of make test-full and prints their JSON events for scripts/testreport, which decides the result.
# RACE=false leaves out the race detector. PART selects packages, e2e or simulation, which together are all tests.
set -uo pipefail
cd "$(dirname "$0")/.." || exit 1
unset LOGGIA_IMAGES
go=${GO:-go} jobs=$(($(getconf _NPROCESSORS_ONLN) + 1))
flags=(-count=1 -json -vet=off -tags full -timeout 90m -p "$jobs" -parallel "$jobs")
if [[ ${RACE:-} != false ]]; then
  export CGO_ENABLED=1 GORACE=atexit_sleep_ms=0
  flags+=(-race)
  # The detector slows the simulation several times over. make simulate runs more seeds without it.
  export LOGGIA_SEEDS=${LOGGIA_SEEDS:-1}
fi

# The longest package starts first. netlab checks link speeds, so it runs alone.
netlab=loggia/testing/harness/netlab
list=$("$go" list -tags full ./testing/e2e ./...) || exit 1
case ${PART:-} in
  '') ;;
  e2e | simulation) exec "$go" test "${flags[@]}" "./testing/$PART" ;;
  packages) list=$(grep -vxE 'loggia/testing/(e2e|simulation)' <<<"$list") ;;
  *) echo "PART=$PART: choose packages, e2e or simulation" >&2 && exit 2 ;;
esac
mapfile -t packages < <(grep -vx "$netlab" <<<"$list")
"$go" test "${flags[@]}" "${packages[@]}"
"$go" test "${flags[@]}" "$netlab"
