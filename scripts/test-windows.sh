#!/usr/bin/env bash
# Runs the tests of the client's packages, and a release's life cycle with loggia.exe, under Wine 10. Needs root.
#
#   test-windows.sh [GO TEST ARGUMENTS]     (default: all packages below)
#
# LOGGIA is the Linux binary that runs the life cycle's cluster (default bin/loggia). LOGGIA_EXE saves the build of
# loggia.exe. Debian 12's Wine 8 cannot start current Go programs, so the first run builds a Debian 13 tree in the cache.
set -euo pipefail
PATH=$PATH:/usr/sbin:/sbin
cd "$(dirname "$(readlink -f "$0")")/.."

# Packages of the client that use files, processes or the console. Those whose tests start a node cannot run on Windows.
packages=(
  ./api/{client,login} ./diskformat
  ./internal/{appinstall,atomicfile,hostfs,nbd,ranged,shell,signature,terminal,textinput}
  ./agent/{follow,localimage} ./cmd/loggia/workflow/{bundling,contexts}
  ./transfer/{bundle,idset,image,known,lazy,publish,pull}
  ./testing/system/windows
)
tree=${XDG_CACHE_HOME:-$HOME/.cache}/loggia/wine10
go=${GO:-go}

die() { echo "test-windows: $*" >&2; exit 1; }

if [[ -z ${WINE_TEST_DIR:-} ]]; then
  ((EUID == 0)) || die "chroot and mount namespaces need root"
  mkdir -p "$tree"
  exec 9>"$tree.lock"
  flock 9
  if [[ ! -e $tree/ready ]]; then
    echo "building a Debian 13 tree with Wine in $tree"
    find "$tree" -xdev -mindepth 1 -delete
    (umask 022 && mmdebstrap --quiet --variant=essential --include=wine,wine64 trixie "$tree")
    touch "$tree/ready"
  fi
  WINE_TEST_DIR=$(mktemp -d /tmp/loggia-wine.XXXXXX)
  export WINE_TEST_DIR
  trap 'rm -rf --one-file-system "$WINE_TEST_DIR"' EXIT
  # The namespaces take the mounts, Wine's server and the cluster with them when they end.
  unshare --mount --pid --fork --kill-child --mount-proc scripts/test-windows.sh "$@"
  exit
fi

work=$WINE_TEST_DIR tree=$(readlink -f "$tree")
mkdir "$work/tmp" "$work/go"
mount --bind "$work/tmp" "$tree/tmp"
for dir in /proc /dev "$PWD" "$work/go"; do
  mkdir -p "$tree$dir"
  mount --rbind "$dir" "$tree$dir"
done

cat >"$work/wine" <<SCRIPT
#!/bin/sh
unset GOTMPDIR TMPDIR XDG_CACHE_HOME XDG_CONFIG_HOME XDG_STATE_HOME
export WINEDEBUG=-all WINEDLLOVERRIDES=mscoree,mshtml= HOME=/root LANG=C.UTF-8 XDG_RUNTIME_DIR=/tmp
exec chroot "$tree" env -C "\$PWD" "\${PROGRAM:-/usr/lib/wine/wine64}" "\$@"
SCRIPT
chmod +x "$work/wine"
# Started by a test, Wine's background processes would hold the test's output open.
mkdir -p "$tree/root/.wine"
{ PROGRAM=/usr/lib/wine/wineserver "$work/wine" --persistent && "$work/wine" wineboot; } >"$work/wine.log" 2>&1 ||
  die "Wine did not start: $(cat "$work/wine.log")"

(($#)) || set -- "${packages[@]}"
if [[ $* == *testing/system/windows* ]]; then
  if [[ -n ${LOGGIA_EXE:-} ]]; then
    cp "$LOGGIA_EXE" "$work/go/loggia.exe"
  else
    GOOS=windows GOARCH=amd64 "$go" build -o "$work/go/loggia.exe" ./cmd/loggia
  fi
  "${LOGGIA:-bin/loggia}" dev --port 0 --regions west --data "$work/cluster" --env-file "$work/env" >"$work/cluster.log" 2>&1 &
  until [[ -s $work/env ]]; do
    kill -0 $! 2>/dev/null || die "the cluster did not start: $(cat "$work/cluster.log")"
    sleep 0.2
  done
  . "$work/env"
  cp "$LOGGIA_CACERT" "$work/go/ca.crt"
  export LOGGIA_EXE=Z:$work/go/loggia.exe LOGGIA_CACERT=Z:$work/go/ca.crt
fi

status=0
GOOS=windows GOARCH=amd64 GOTMPDIR=$work/go "$go" test -count=1 -vet=off -timeout 10m -exec "$work/wine" "$@" || status=$?
PROGRAM=/usr/lib/wine/wineserver "$work/wine" --kill # only this run's; it saves the registry
exit $status
