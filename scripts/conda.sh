#!/bin/sh
# Installs one conda-forge package into the project's cache and prints the directory that holds its programs.
#
#   scripts/conda.sh NAME=VERSION
#
# Uses micromamba, mamba or conda from PATH. A package that is already installed needs none of them.
set -eu

if [ $# -ne 1 ] || ! expr "x$1" : 'x[a-z0-9][a-z0-9_.-]*=[0-9][0-9A-Za-z_.]*$' >/dev/null; then
	echo "usage: scripts/conda.sh NAME=VERSION" >&2
	exit 2
fi
root=${XDG_CACHE_HOME:-$HOME/.cache}/loggia/conda
prefix=$root/${1%=*}-${1#*=}

mkdir -p "$root"
# Test packages run in parallel and may ask for the same package.
if command -v flock >/dev/null; then
	exec 9>"$prefix.lock"
	flock 9
fi
if [ ! -e "$prefix/.installed" ]; then
	installer=$(command -v micromamba || command -v mamba || command -v conda) || {
		echo "cannot install $1: put micromamba, mamba or conda on PATH" >&2
		exit 1
	}
	echo "installing $1 from conda-forge into $prefix" >&2
	rm -rf "$prefix"
	"$installer" create --yes --quiet --prefix "$prefix" --override-channels --channel conda-forge "$1" >&2
	touch "$prefix/.installed"
fi
echo "$prefix/bin"
