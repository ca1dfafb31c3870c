#!/usr/bin/env bash
# Fails if a public Go package has changed incompatibly since the last release. Run it with make apidiff.
#
#   apidiff.sh APIDIFF_BINARY
set -euo pipefail
cd "$(dirname "$0")/.."

apidiff=${1:?usage: apidiff.sh APIDIFF_BINARY}
packages=(loggia/cmd/loggia/sdk loggia/api/client loggia/api/v1 loggia/gallery)

release=$(scripts/release-source.sh)
exported=$(mktemp)
trap 'rm -f "$exported"' EXIT

status=0
for package in "${packages[@]}"; do
  (cd "$release" && "$apidiff" -w "$exported" "$package")
  changes=$("$apidiff" -incompatible "$exported" "$package") || changes="- cannot be loaded"
  if [[ -n $changes ]]; then
    printf '%s\n%s\n' "$package" "$changes"
    status=1
  fi
done
((status)) || echo "no incompatible changes in ${#packages[@]} public packages"
exit "$status"
