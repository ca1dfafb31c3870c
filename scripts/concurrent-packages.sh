#!/usr/bin/env bash
# Prints the shipped packages with tests whose own code starts goroutines or makes them wait for each other. With RACE=all, it
# prints all shipped packages with tests. The order is reversed, so that the slow tests of transfer start first.
set -euo pipefail
cd "$(dirname "$0")/.."

pattern='^\s*go [a-z]|\.Go\(|make\(chan|sync\.(New)?Cond'
case ${RACE:-} in
  '') ;;
  all) pattern=^package ;;
  *) echo "RACE=$RACE: for make test-race, leave it unset or set it to all" >&2 && exit 2 ;;
esac

"${GO:-go}" list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./... | grep -vE '^loggia/(testing|scripts)/' | tac |
  while read -r package; do
    if grep -qE --exclude='*_test.go' "$pattern" "${package#loggia/}"/*.go; then echo "$package"; fi
  done
