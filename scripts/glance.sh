#!/usr/bin/env bash
# Installs Glance and the openstack client from PyPI into the project's cache, and prints the directory of their programs.
# Needs conda (see conda.sh) the first time.
set -euo pipefail

packages=(glance==33.0.0 python-openstackclient==10.5.0)
root=${XDG_CACHE_HOME:-$HOME/.cache}/loggia/glance
mkdir -p "$(dirname "$root")"
exec 8>"$root.lock"
flock 8

if [[ $(cat "$root/installed" 2>/dev/null) != "${packages[*]}" ]]; then
  echo "installing: ${packages[*]} into $root"
  "$("$(dirname "$0")/conda.sh" "python=$(<"$(dirname "$0")/../.python-version")")/python" -m venv --clear "$root"
  # uv resolves the 130 packages in seconds, and does not byte-compile them.
  "$root/bin/pip" install --quiet --no-compile --disable-pip-version-check uv==0.14.1
  "$root/bin/uv" pip install --quiet --python "$root/bin/python" "${packages[@]}"
  echo "${packages[*]}" >"$root/installed"
fi >&2
echo "$root/bin"
