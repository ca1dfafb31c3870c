#!/bin/sh
# Compiles functions.bicep, and evaluates the same expressions with Bicep as a parameter file.
set -eu
cd "$(dirname "$0")"
bicep=../../../../scripts/bicep.sh
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
sed -n 's/^output \([a-z]*\) array.*/param \1 array/p' functions.bicep >"$work/main.bicep"
{ echo "using 'main.bicep'"; sed 's/^output \([a-z]*\) array/param \1/' functions.bicep; } >"$work/main.bicepparam"
"$bicep" build --no-restore functions.bicep
"$bicep" build-params --no-restore "$work/main.bicepparam" --outfile functions.expected.json
