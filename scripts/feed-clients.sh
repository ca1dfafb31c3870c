#!/usr/bin/env bash
# Puts the programs that read feeds into one directory of the project's cache, and prints that directory:
# skopeo, oras, crane, cosign, containerd, ctr, incus, docker-registry and the OCI distribution conformance suite.
#
# Needs Go, apt and conda (see conda.sh) the first time. Debian packages are only unpacked, because installing them would
# start their services.
set -euo pipefail

bin=${XDG_CACHE_HOME:-$HOME/.cache}/loggia/feed-clients/bin
mkdir -p "$bin"
exec 8>"$bin.lock"
flock 8

for package in skopeo=1.22.0 oras=1.2.3 crane=0.21.6 cosign=3.0.4; do
  from=$("$(dirname "$0")/conda.sh" "$package")
  ln -sf "$from/${package%=*}" "$bin/"
done

conformance=v0.0.0-20260831232431-97274622c111
if [[ ! -x $bin/$conformance/conformance ]]; then
  echo "installing: the OCI distribution conformance suite into $bin" >&2
  GOBIN=$bin/$conformance go install "github.com/opencontainers/distribution-spec/conformance@$conformance"
fi
ln -sf "$conformance/conformance" "$bin/"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# Package lists of our own, with backports (Debian 12 has Incus only there), leave the system's configuration alone.
apt=(apt-get -qq -o Dir::Etc::SourceList="$work/sources.list" -o Dir::Etc::SourceParts=- -o Dir::State::Lists="$work/lists"
  -o Dir::Cache="$work/cache" -o APT::Sandbox::User="$(id -un)")
update() {
  local release mirror
  release=$(. /etc/os-release && echo "$VERSION_CODENAME")
  # shellcheck disable=SC2016 # apt expands the variable
  mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' "Release: $release" | sed -n 1p)
  printf 'deb %s %s main\n' "$mirror" "$release" "$mirror" "$release-backports" >"$work/sources.list"
  mkdir -p "$work/lists/partial" "$work/cache"
  "${apt[@]}" update
}

# unpack PACKAGE PROGRAM...
unpack() {
  local package=$1 program
  [[ ! -x $bin/${*: -1} ]] || return 0
  echo "unpacking: $package (Debian package) into $bin"
  [[ -d $work/lists ]] || update
  (cd "$work" && "${apt[@]}" download "$package")
  dpkg-deb -x "$work/$package"_*.deb "$work/files"
  for program in "${@:2}"; do install -t "$bin" "$work/files/usr/bin/$program"; done
}
{
  unpack containerd containerd ctr
  unpack incus-client incus
  unpack docker-registry docker-registry
} >&2
echo "$bin"
