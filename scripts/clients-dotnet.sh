#!/usr/bin/env bash
# Builds the .NET story into FOLDER/story, outside the repository, and links FOLDER/dotnet to the runtime.
# Needs conda (see conda.sh) and NuGet. Without NuGet, set LOGGIA_DOTNET_BUILD to the output of "dotnet publish" for
# testing/clients/dotnet, as a folder or a tar archive.
#
#   clients-dotnet.sh FOLDER
set -euo pipefail
mkdir -p "$1"
folder=$(cd "$1" && pwd) scripts=$(cd "$(dirname "$0")" && pwd) build=${LOGGIA_DOTNET_BUILD:-}

package=dotnet-sdk=10.0.401
[[ -z $build ]] || package=dotnet-runtime=10.0.12
bin=$("$scripts/conda.sh" "$package")
ln -sf "${bin%/bin}/lib/dotnet/dotnet" "$folder/dotnet"

work=$(mktemp -d "$folder/work.XXXXXX")
trap 'rm -rf "$work"' EXIT
mkdir "$work/story"
if [[ -d $build ]]; then
  cp -R "$build/." "$work/story"
elif [[ -n $build ]]; then
  tar -C "$work/story" -xf "$build"
else
  cp -R "$scripts/../testing/clients/dotnet" "$work/source" # the build writes next to its project file
  export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 DOTNET_GENERATE_ASPNET_CERTIFICATE=false
  export DOTNET_CLI_WORKLOAD_UPDATE_NOTIFY_DISABLE=true DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1 NUGET_PACKAGES=$folder/nuget
  "$folder/dotnet" publish "$work/source/Story.csproj" --output "$work/story" --disable-build-servers --verbosity quiet |
    tee "$work/log" || {
    ! grep -q NU1301 "$work/log" || echo "cannot run here: NuGet is unreachable; set LOGGIA_DOTNET_BUILD to an existing build" >&2
    exit 1
  }
fi
if [[ ! -f $work/story/Story.dll ]]; then
  echo "LOGGIA_DOTNET_BUILD: $build has no Story.dll; name the output of dotnet publish" >&2
  exit 1
fi
rm -rf "$folder/story"
mv "$work/story" "$folder/story"
