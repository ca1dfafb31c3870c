#!/usr/bin/env bash
# Fails if a public Go package has changed incompatibly since the last release, unless the first section
# of the changelog names the change as `package.Name` or `package.Type.Member`. Run it with make apidiff.
#
#   apidiff.sh APIDIFF_BINARY
set -euo pipefail
cd "$(dirname "$0")/.."

apidiff=${1:?usage: apidiff.sh APIDIFF_BINARY}
packages=(loggia/cmd/loggia/sdk loggia/api/client loggia/api/v1 loggia/gallery)

release=$(scripts/release-source.sh)
exported=$(mktemp)
trap 'rm -f "$exported"' EXIT

announced=$(awk '/^## / && sections++ { exit } 1' CHANGELOG.md)

# unannounced copies the lines of apidiff for package $1, such as "- (*T).M: removed", that the changelog does not name.
unannounced() {
  local line name
  while IFS= read -r line; do
    name=${line#- }
    name=${name%%:*}
    [[ $announced == *"\`${1##*/}.${name//[(*)]/}\`"* ]] || printf '%s\n' "$line"
  done
}

status=0
for package in "${packages[@]}"; do
  (cd "$release" && "$apidiff" -w "$exported" "$package")
  changes=$("$apidiff" -incompatible "$exported" "$package" | unannounced "$package") || changes="- cannot be loaded"
  if [[ -n $changes ]]; then
    printf '%s\n%s\n' "$package" "$changes"
    status=1
  fi
done
((status)) || echo "no unannounced incompatible changes in ${#packages[@]} public packages"
exit "$status"
