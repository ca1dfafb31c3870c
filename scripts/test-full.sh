#!/usr/bin/env bash
# Runs the tests of make test-full and prints their JSON events for scripts/testreport, which decides the result.
# RACE=false leaves out the race detector. PART selects packages, e2e or simulation, which together are all tests.
# packages-1 is the data path, and packages-2 the other packages. Together they can take over an hour on 2 slow cores.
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
data_path='loggia/(transfer|blobstore|diskformat|internal)(/.*)?' clusters='loggia/testing/(e2e|simulation)'
case ${PART:-} in
  '') ;;
  e2e | simulation) exec "$go" test "${flags[@]}" "./testing/$PART" ;;
  packages) list=$(grep -vxE "$clusters" <<<"$list") ;;
  packages-1) exec "$go" test "${flags[@]}" $(grep -xE "$data_path" <<<"$list") ;;
  packages-2) list=$(grep -vxE "$clusters|$data_path" <<<"$list") ;;
  *) echo "PART=$PART: choose packages, packages-1, packages-2, e2e or simulation" >&2 && exit 2 ;;
esac
mapfile -t packages < <(grep -vx "$netlab" <<<"$list")
"$go" test "${flags[@]}" "${packages[@]}"
"$go" test "${flags[@]}" "$netlab"
