package main

import (
	"slices"
	"strings"
	"unicode/utf8"

	"loggia/internal/printable"
)

const (
	columnGap     = 2
	minLastColumn = 20
	minColumn     = 8
)

// wrapped returns the table within width columns. Long cells continue on the next rows, so no text is lost.
// The last column is narrowed first, and then the widest ones. The first column is never wrapped.
func (t table) wrapped(width int) table {
	widths := make([]int, len(t.head))
	for _, row := range append([][]string{t.head}, t.rows...) {
		for i, cell := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(printable.Line(cell)))
		}
	}
	last := len(widths) - 1
	excess := last*columnGap - width
	for _, w := range widths {
		excess += w
	}
	for ; excess > 0; excess-- {
		column := last
		if widths[last] <= minLastColumn {
			column = 1 + slices.Index(widths[1:], slices.Max(widths[1:]))
		}
		widths[column] = max(widths[column]-1, minColumn)
	}
	out := table{head: t.head}
	for _, row := range t.rows {
		first := len(out.rows)
		for i, cell := range row {
			for n, line := range wrapText(printable.Line(cell), widths[i]) {
				if first+n == len(out.rows) {
					out.add(make([]string, len(row))...)
				}
				out.rows[first+n][i] = line
			}
		}
	}
	return out
}

// wrapText splits text into lines of at most width characters, after a space or a slash if one is near the end.
func wrapText(text string, width int) (lines []string) {
	rest := []rune(text)
	for len(rest) > width {
		end := width
		for i := width; i > width/2; i-- {
			if rest[i] == ' ' || rest[i-1] == '/' {
				end = i
				break
			}
		}
		lines = append(lines, string(rest[:end]))
		rest = []rune(strings.TrimLeft(string(rest[end:]), " "))
	}
	return append(lines, string(rest))
}
