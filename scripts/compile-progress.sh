#!/usr/bin/env bash
# Runs a go command that has the flag -v, and turns its list of packages into a line of progress every 5 seconds. A build
# from a warm cache stays silent.
#
#   compile-progress.sh go build -v ...
set -euo pipefail

summarize() {
  local line count=0 shown=0
  while IFS= read -r line; do
    if [[ ! $line =~ ^[[:alnum:]][[:alnum:]./_~-]*$ ]]; then
      printf '%s\n' "$line"
    elif ((++count, SECONDS >= shown + 5)); then
      shown=$SECONDS
      echo "compiling: package $count after $shown s, $line"
    fi
  done
}

{ "$@" 2>&1 >&3 | summarize >&2; } 3>&1
