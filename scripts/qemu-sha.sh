#!/usr/bin/env bash
# Prints the path of a qemu-x86_64 that emulates the SHA extensions, which that of Debian 12 does not. The first call unpacks
# the newest package of this Debian release and its backports into the project's cache.
set -euo pipefail

qemu=${XDG_CACHE_HOME:-$HOME/.cache}/loggia/qemu/qemu-x86_64
if [[ ! -x $qemu ]]; then
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  . "$(dirname "$0")/backports.sh"
  update
  (cd "$work" && "${apt[@]}" -t "$(. /etc/os-release && echo "$VERSION_CODENAME")-backports" download qemu-user)
  dpkg-deb --fsys-tarfile "$work"/qemu-user_*.deb | tar -x -C "$work" ./usr/bin/qemu-x86_64
  install -D "$work/usr/bin/qemu-x86_64" "$qemu.$$"
  mv "$qemu.$$" "$qemu"
fi >&2
echo "$qemu"
