// Package hostreport has the encodings that agents and the readers of their reports share. The state machine uses them, so
// a change needs a new cluster version.
package hostreport

import (
	"crypto/sha256"
	"fmt"
	"strings"
)

// LineBreak separates the lines of a check's output in an error, which is a single line.
const LineBreak = " | "

// Content identifies all disks of a version. roots has their roots in the order of their LUNs, separated by spaces.
func Content(roots string) string {
	if roots == "" {
		return ""
	}
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(roots)))
}

// Shorten returns valid UTF-8 of at most limit bytes. It cuts out the middle, since a command's last words say most.
func Shorten(text string, limit int) string {
	const gap = " ... "
	if len(text) > limit {
		head := limit / 3
		text = text[:head] + gap + text[len(text)-(limit-head-len(gap)):]
	}
	return strings.ToValidUTF8(text, "")
}
