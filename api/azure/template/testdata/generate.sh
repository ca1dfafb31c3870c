#!/bin/sh
# Compiles functions.bicep, and evaluates the same expressions with Bicep as a parameter file.
set -eu
cd "$(dirname "$0")"
export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1
bicep=$(../../../../scripts/conda.sh bicep=0.29.47)/bicep
export CONDA_PREFIX="${bicep%/bin/bicep}"
export DOTNET_ROOT="$CONDA_PREFIX/lib/dotnet"
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
sed -n 's/^output \([a-z]*\) array.*/param \1 array/p' functions.bicep >"$work/main.bicep"
{ echo "using 'main.bicep'"; sed 's/^output \([a-z]*\) array/param \1/' functions.bicep; } >"$work/main.bicepparam"
"$bicep" build --no-restore functions.bicep
"$bicep" build-params --no-restore "$work/main.bicepparam" --outfile functions.expected.json
