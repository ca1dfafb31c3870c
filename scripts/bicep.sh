#!/bin/sh
# Runs Bicep from conda-forge. It needs .NET 8, which its package does not pin.
set -eu
conda=$(dirname "$0")/conda.sh
bicep=$("$conda" bicep=0.29.47)
runtime=$("$conda" dotnet-runtime=8.0)
export CONDA_PREFIX="${bicep%/bin}" DOTNET_ROOT="${runtime%/bin}/lib/dotnet"
export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1
exec "$bicep/bicep" "$@"
