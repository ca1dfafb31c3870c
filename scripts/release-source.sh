#!/usr/bin/env bash
# Extracts the source of the last release into the project's cache and prints its directory.
# LOGGIA_RELEASE selects another commit or tag.
set -euo pipefail
cd "$(dirname "$0")/.."

release=${LOGGIA_RELEASE:-5e80981e} # 0.11.0
commit=$(git rev-parse --quiet --verify "$release^{commit}") || {
  echo "release $release is not in this checkout: use a full clone, or run git fetch --unshallow" >&2
  exit 1
}
dir=${XDG_CACHE_HOME:-$HOME/.cache}/loggia/releases/$commit
if [[ ! -e $dir/.extracted ]]; then
  mkdir -p "$dir"
  git archive "$commit" | tar -x -C "$dir"
  touch "$dir/.extracted"
fi
echo "$dir"
