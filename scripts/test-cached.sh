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

# Random tests get fixed seeds, so that a failure is most likely due to the change under test. An empty value gives them new ones.
export LOGGIA_SUITE_SEED=${LOGGIA_SUITE_SEED-1}

# Only these flags select files. Packages without tests are compiled with the cached ones.
build_flags=()
for flag; do
  case $flag in
    -race | -tags=*) build_flags+=("$flag") ;;
    -tags) echo "test-cached.sh: write -tags=LIST as one argument" >&2 && exit 2 ;;
  esac
done
starters=$("$(dirname "$0")/process-packages.sh" "${build_flags[@]}" "${packages[@]}")

# -export compiles what both runs share, so that they do not each compile it.
all=$("$(dirname "$0")/compile-progress.sh" "$go" list -v -e -export "${build_flags[@]}" "${packages[@]}")
uncached=() cached=()
for package in $all; do
  if [[ $'\n'$starters$'\n' == *$'\n'$package$'\n'* ]]; then uncached+=("$package"); else cached+=("$package"); fi
done

# The runs overlap, since the first mostly waits for its programs. Each JSON event is one short write, so their lines stay whole.
status=0
{ ((${#cached[@]} == 0)) || "$go" test -p $((jobs > 1 ? jobs - 1 : 1)) "$@" "${cached[@]}"; } &
((${#uncached[@]} == 0)) || "$go" test -count=1 -p $(((jobs + 1) / 2)) "$@" "${uncached[@]}" || status=1
wait $! || status=1
exit "$status"
