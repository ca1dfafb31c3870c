#!/usr/bin/env bash
# Puts the programs that read feeds into one directory of the project's cache, and prints that directory:
# skopeo, oras, crane, cosign, containerd, ctr, incus, incusd, docker-registry, the OCI distribution conformance suite,
# and a python with urllib3 and httpx. With the argument "incus", it provides only incus and incusd.
#
# Needs Go, apt and conda (see conda.sh) the first time. Debian packages are only unpacked, because installing them would
# start their services.
set -euo pipefail

bin=${XDG_CACHE_HOME:-$HOME/.cache}/loggia/feed-clients/bin
mkdir -p "$bin"
exec 8>"$bin.lock"
flock 8

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
. "$(dirname "$0")/backports.sh" # Debian 12 has Incus only there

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

# The Incus daemon gets a tree of its own, with the libraries and programs that it requires at start.
unpack_incusd() {
  local root deb
  root=$(dirname "$bin")/incusd
  [[ ! -x $bin/incusd ]] || return 0
  echo "unpacking: incus-base and its dependencies (Debian packages) into $root"
  [[ -d $work/lists ]] || update
  mkdir "$work/incusd"
  (cd "$work/incusd" && "${apt[@]}" download incus-base libcowsql0 libraft0 liblxc1 libuv1 libsqlite3-0 libseccomp2 \
    attr rsync libpopt0 squashfs-tools liblzo2-2)
  for deb in "$work"/incusd/*.deb; do dpkg-deb -x "$deb" "$root"; done
  cat >"$bin/incusd" <<WRAPPER
#!/bin/sh
export LD_LIBRARY_PATH="$(echo "$root"/usr/lib/*-linux-gnu)" PATH="\$PATH:$root/usr/bin:/usr/sbin:/sbin"
exec "$root/usr/libexec/incus/incusd" "\$@"
WRAPPER
  chmod +x "$bin/incusd"
}
{
  unpack_incusd
  unpack incus-client incus
} >&2
if [[ ${1:-} == incus ]]; then
  echo "$bin"
  exit
fi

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

# These releases offer zstd by default once zstandard is installed, and mishandle a stream of many frames.
libraries=(urllib3==2.5.0 httpx==0.28.1 zstandard==0.25.0)
venv=$(dirname "$bin")/python
if [[ $(cat "$venv/installed" 2>/dev/null) != "${libraries[*]}" ]]; then
  echo "installing: ${libraries[*]} into $venv" >&2
  "$("$(dirname "$0")/conda.sh" "python=$(<"$(dirname "$0")/../.python-version")")/python" -m venv --clear "$venv"
  "$venv/bin/pip" install --quiet --no-compile --disable-pip-version-check "${libraries[@]}" >&2
  echo "${libraries[*]}" >"$venv/installed"
fi
printf '#!/bin/sh\nexec "%s" "$@"\n' "$venv/bin/python" >"$bin/python"
chmod +x "$bin/python"

{
  unpack containerd containerd ctr
  unpack docker-registry docker-registry
} >&2
echo "$bin"
