package mirror

import (
	"cmp"
	"strings"
)

const (
	digits  = "0123456789"
	letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
)

// The stages of a build, in their order. Text without a marker has stageRelease.
const (
	stageTilde = iota // Debian's marker, which sorts before anything
	stageDevelopment
	stageAlpha
	stageBeta
	stagePreview
	stageCandidate
	stageRelease
)

var (
	stageWords = map[string]int{
		"dev": stageDevelopment, "nightly": stageDevelopment, "snapshot": stageDevelopment,
		"alpha": stageAlpha, "beta": stageBeta,
		"pre": stagePreview, "prerelease": stagePreview, "preview": stagePreview,
		"rc": stageCandidate,
	}
	stageLetters = map[string]int{"a": stageAlpha, "b": stageBeta} // only between digits, as in 3.10b2
)

// compareNatural orders runs of digits by their value, so that 9 comes before 10, and everything else by bytes. The
// marker of a prerelease comes before any other continuation, so that 3.10-rc1 is below 3.10 and 3.10-x64.
func compareNatural(a, b string) int {
	for i, j := 0, 0; ; {
		stageA, n := stageAt(a, i)
		stageB, m := stageAt(b, j)
		order := cmp.Compare(stageA, stageB)
		if order == 0 && stageA == stageRelease {
			if i == len(a) || j == len(b) {
				return cmp.Or(cmp.Compare(len(a)-i, len(b)-j), strings.Compare(a, b))
			}
			order, n, m = compareFirst(a[i:], b[j:])
		}
		if order != 0 {
			return order
		}
		i, j = i+n, j+m
	}
}

// compareFirst compares the numbers that x and y start with, or else their first bytes. It also returns their lengths.
func compareFirst(x, y string) (order, n, m int) {
	n, m = runOf(x, digits), runOf(y, digits)
	if n == 0 || m == 0 {
		return cmp.Compare(x[0], y[0]), 1, 1
	}
	left, right := strings.TrimLeft(x[:n], "0"), strings.TrimLeft(y[:m], "0")
	return cmp.Or(cmp.Compare(len(left), len(right)), strings.Compare(left, right)), n, m
}

// stageAt returns the stage that a whole word at name[i:] marks, and its length with the separator before it.
func stageAt(name string, i int) (stage, length int) {
	before, rest := name[max(i-1, 0):i], name[i:]
	if strings.HasPrefix(rest, "~") {
		return stageTilde, 1
	}
	separator := min(runOf(rest, "-_."), 1)
	if separator == 0 && runOf(before, letters) > 0 {
		return stageRelease, 0
	}
	length = separator + runOf(rest[separator:], letters)
	known := stageWords
	if length == 1 && runOf(before, digits) > 0 && runOf(rest[length:], digits) > 0 {
		known = stageLetters
	}
	if stage, ok := known[strings.ToLower(rest[separator:length])]; ok {
		return stage, length
	}
	return stageRelease, 0
}

// runOf returns the length of the longest prefix of text that has only bytes of set.
func runOf(text, set string) int { return len(text) - len(strings.TrimLeft(text, set)) }
