#!/usr/bin/env bash
# Installs the Azure SDKs for Go and JavaScript, at the versions in testing/clients, into a folder outside the
# repository. Existing installations are kept.
#
#   clients.sh FOLDER
set -euo pipefail
folder=$1 here=$(cd "$(dirname "$0")/../testing/clients" && pwd)

mkdir -p "$folder/npm"
if ! cmp -s "$here/package.json" "$folder/npm/package.json" || [[ ! -d $folder/npm/node_modules ]]; then
  echo "installing Azure's SDK for JavaScript into $folder"
  cp "$here/package.json" "$folder/npm/package.json"
  (cd "$folder/npm" && npm install --no-package-lock --no-fund --no-audit --loglevel=error)
fi
echo "building the stories of Azure's SDK for Go"
(cd "$here/gosdk" && GOFLAGS=-mod=mod ${GO:-go} build -o "$folder/gosdk" .)
