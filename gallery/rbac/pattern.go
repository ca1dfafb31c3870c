package rbac

import (
	"strings"
)

// MaxAction is the maximum length of a checked action, in bytes. The longest real actions have about 150.
const MaxAction = 256

// Match reports whether a pattern matches an action, ignoring case. An asterisk matches any sequence of bytes,
// including slashes and the empty sequence.
//
// The parts between asterisks are matched from left to right at their earliest position, without backtracking. The cost
// is therefore at most the action's length times the length of the longest part.
func Match(pattern, action string) bool {
	if len(action) > MaxAction {
		return false
	}
	first, rest, wild := strings.Cut(pattern, "*")
	if !wild {
		return equalFold(pattern, action)
	}
	if !hasPrefixFold(action, first) {
		return false
	}
	action = action[len(first):]
	for {
		piece, after, more := strings.Cut(rest, "*")
		if !more {
			return len(action) >= len(piece) && equalFold(action[len(action)-len(piece):], piece)
		}
		at := indexFold(action, piece)
		if at < 0 {
			return false
		}
		action = action[at+len(piece):]
		rest = after
	}
}

// firstMatch returns the first pattern that matches the action.
func firstMatch(patterns []string, action string) (string, bool) {
	for _, p := range patterns {
		if Match(p, action) {
			return p, true
		}
	}
	return "", false
}

// lower folds only ASCII letters. Unicode folding, which maps the Kelvin sign to k, would let two different names
// collide.
func lower(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		return c | 0x20
	}
	return c
}

func equalFold(a, b string) bool {
	return len(a) == len(b) && hasPrefixFold(a, b)
}

func hasPrefixFold(s, prefix string) bool {
	if len(s) < len(prefix) {
		return false
	}
	for i := range len(prefix) {
		if s[i] != prefix[i] && lower(s[i]) != lower(prefix[i]) {
			return false
		}
	}
	return true
}

// indexFold returns where piece first occurs in s, or -1.
func indexFold(s, piece string) int {
	for i := 0; i+len(piece) <= len(s); i++ {
		if hasPrefixFold(s[i:], piece) {
			return i
		}
	}
	return -1
}
