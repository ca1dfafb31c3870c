// Package lazyregexp compiles a regular expression when it is first used.
//
// Every command pays for the package-level expressions of the whole program at its start. Most cost little, but one with
// a counted repetition such as {1,255}, or with a Unicode class, takes up to a few milliseconds.
package lazyregexp

import (
	"regexp"
	"sync"
)

// New returns a function that returns the compiled expression. That function panics if the expression is invalid.
func New(expression string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
}
