#!/usr/bin/env bash
# Fails if a public Go package has changed incompatibly since the last release. Run it with make apidiff.
#
#   apidiff.sh APIDIFF_BINARY
set -euo pipefail
cd "$(dirname "$0")/.."

apidiff=${1:?usage: apidiff.sh APIDIFF_BINARY}
public=(./api/client ./api/v1 ./api/login ./gallery/... ./diskformat ./blobstore/... ./transfer/... ./fsm/...
  ./cluster/... ./node ./node/config)

release=$(scripts/release-source.sh)
[[ ! -d $release/cmd/loggia/sdk ]] || public+=(./cmd/loggia/sdk)
packages=$(go -C "$release" list "${public[@]}")
exported=$(mktemp)
trap 'rm -f "$exported"' EXIT

status=0
for package in $packages; do
  (cd "$release" && "$apidiff" -w "$exported" "$package")
  changes=$("$apidiff" -incompatible "$exported" "$package") || changes="- cannot be loaded"
  if [[ $package == loggia/fsm/command ]]; then # each release with new commands raises the cluster version
    changes=$(awk '!(/^- CurrentVersion: value changed from [0-9]+ to [0-9]+$/ && $8 > $6)' <<<"$changes")
  fi
  if [[ -n $changes ]]; then
    printf '%s\n%s\n' "$package" "$changes"
    status=1
  fi
done
((status)) || echo "no incompatible changes in $(wc -l <<<"$packages") public packages"
exit "$status"
