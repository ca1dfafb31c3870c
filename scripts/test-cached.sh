#!/usr/bin/env bash
# Runs go test, and lets it reuse the results of packages that cannot start another program.
#
#   test-cached.sh JOBS 'PACKAGE...' [FLAG...]
#
# Go's test cache notices changes to a test's code, and to the files and variables that it reads. It does not see what a child
# process reads. So a test gets -count=1 if it, or any package of this module that it links, imports os/exec.
set -euo pipefail
go=${GO:-go} jobs=$1
read -rd '' -a packages <<<"$2" || true
shift 2

# Only these flags select files. Packages without tests are compiled with the cached ones.
build_flags=()
for flag; do
  case $flag in
    -race | -tags=*) build_flags+=("$flag") ;;
    -tags) echo "test-cached.sh: write -tags=LIST as one argument" >&2 && exit 2 ;;
  esac
done
list() { "$go" list -e "${build_flags[@]}" "$@" "${packages[@]}"; }

# go list prints a package after its imports, and names the test program of P "P.test".
starters=$(list -deps -test -f '{{if and .Module .Module.Main}}{{.ImportPath}},{{join .Imports ","}}{{end}}' | awk -F, '
  { for (i = 2; i <= NF; i++) if ($i == "os/exec" || $i in starts) starts[$1] }
  $1 in starts && sub(/\.test$/, "", $1) { print $1 }')

# -export compiles what both runs share, so that they do not each compile it.
all=$(list -export)
uncached=() cached=()
for package in $all; do
  if [[ $'\n'$starters$'\n' == *$'\n'$package$'\n'* ]]; then uncached+=("$package"); else cached+=("$package"); fi
done

# The runs overlap, since the first mostly waits for its programs. The second one's output is held back to keep lines whole.
held=$(mktemp) status=0
trap 'cat "$held"; rm -f "$held"' EXIT
{ ((${#cached[@]} == 0)) || "$go" test -p $((jobs > 1 ? jobs - 1 : 1)) "$@" "${cached[@]}"; } >"$held" 2>&1 &
((${#uncached[@]} == 0)) || "$go" test -count=1 -p $(((jobs + 1) / 2)) "$@" "${uncached[@]}" || status=1
wait $! || status=1
exit "$status"
