#!/usr/bin/env bash
# Prints the shipped packages that have tests, and whose code or tests use goroutines, channels, locks or atomics.
# The order is reversed, so that the slow tests of transfer start first.
set -euo pipefail
cd "$(dirname "$0")/.."

"${GO:-go}" list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./... | grep -vE '^loggia/(testing|scripts)/' | tac |
  while read -r package; do
    if grep -qE '^\s*go [a-z]|make\(chan|AfterFunc|"(sync|sync/atomic|golang.org/x/sync/[a-z]+)"' "${package#loggia/}"/*.go; then echo "$package"; fi
  done
