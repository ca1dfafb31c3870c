package printable

import (
	"fmt"
	"strings"
)

// Abridge lists up to limit names and counts the rest.
func Abridge(names []string, limit int) string {
	if len(names) <= limit {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:limit], ", "), len(names)-limit)
}

// Clip escapes text and shortens it to width characters, which must be at least 3.
func Clip(text string, width int) string {
	runes := []rune(Line(text))
	if len(runes) <= width {
		return string(runes)
	}
	return string(runes[:width-3]) + "..."
}
