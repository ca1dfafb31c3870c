#!/usr/bin/env bash
# Prints the licenses and notices of the code that a program links when it is built for GOOS and GOARCH.
# Fails if go-licenses finds no license for a package, or one that is not allowed below.
#
#   notices.sh PACKAGE     (in the directory of its module)
set -euo pipefail
allowed=Apache-2.0,BSD-2-Clause,BSD-3-Clause,ISC,MIT,MPL-2.0

package=${1:?usage: notices.sh PACKAGE}
tool=$("$(dirname "$0")/../scripts/conda.sh" go-licenses=2.0.1)/go-licenses
GOROOT=$("${GO:-go}" env GOROOT) # go-licenses recognizes the standard library by it
export GOROOT PATH=$GOROOT/bin:$PATH LC_ALL=C
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT

licenses() {
  "$tool" "$@" --ignore "$(go list -m)" "$package" 2>"$work/log" && return
  grep -vE '^W[0-9]{4} |^/' "$work/log" >&2 || true # without the warnings that list assembly files
  echo "Each dependency needs one of these licenses: $allowed. Remove it, or review its license and add that to $0." >&2
  exit 1
}
licenses check --allowed_licenses "$allowed"
licenses save --save_path "$work/texts"

go list -deps -f '{{with .Module}}{{if not .Main}}{{.Path}} {{.Version}} {{.Dir}}{{end}}{{end}}' "$package" | sort -u >"$work/modules"
cat <<TEXT
Third-party software in Loggia for $(go env GOOS)/$(go env GOARCH)

The program contains the runtime and standard library of $(go env GOVERSION), and the
unmodified Go modules below. Their licenses and notices follow the list.

The source code of the modules marked MPL-2.0 is available under the Mozilla
Public License 2.0, from the repository that the module's name gives. This command
fetches the exact source of any module: go mod download -json MODULE@VERSION

TEXT
while read -r module version dir; do
  if grep -qsi '^Mozilla Public License' "$dir"/LICEN*; then echo "$module@$version (MPL-2.0)"; else echo "$module@$version"; fi
  # go-licenses saves neither patent grants nor a module's second license file.
  find "$dir" -maxdepth 1 -type f \( -name PATENTS -o -name 'LICENSE?*' \) -exec install -D -t "$work/texts/$module" {} +
done <"$work/modules"
install -D -t "$work/texts/Go" "$GOROOT"/{LICENSE,PATENTS}

# For a module under the MPL, go-licenses has saved the source too. Elsewhere, a README can be what holds the license.
cd "$work/texts"
find . -type f -printf '%P\n' | sort | while read -r file; do
  case ${file^^} in
    *.GO) continue ;;
    *LICEN[CS]E* | */COPYING* | */NOTICE* | */PATENTS) ;;
    */README*) grep -qi copyright "$file" || continue ;;
    *) continue ;;
  esac
  printf '\n\n======== %s ========\n\n' "$file"
  cat "$file"
done
