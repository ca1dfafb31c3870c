#!/usr/bin/env bash
# Prints the packages whose tests can start another program: the test, or a package of this module that it links, imports os/exec.
#
#   process-packages.sh [BUILD FLAG...] PACKAGE...
set -euo pipefail

# go list prints a package after its imports, and names the test program of P "P.test".
"${GO:-go}" list -e -deps -test -f '{{if and .Module .Module.Main}}{{.ImportPath}},{{join .Imports ","}}{{end}}' "$@" | awk -F, '
  { for (i = 2; i <= NF; i++) if ($i == "os/exec" || $i in starts) starts[$1] }
  $1 in starts && sub(/\.test$/, "", $1) { print $1 }'
