package output

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"

	"loggia/internal/printable"
)

// TableWidth is the number of columns that a wide table is fitted into.
const TableWidth = 120

const (
	columnGap     = 2
	minLastColumn = 20
	minColumn     = 8
)

// Wrapped returns the table within width columns. Long cells continue on the next rows, so no text is lost.
// The last column is narrowed first, and then the widest ones. The first column is never wrapped.
func (t Table) Wrapped(width int) Table {
	widths := make([]int, len(t.Head))
	for _, row := range append([][]string{t.Head}, t.Rows...) {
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
	out := Table{Head: t.Head}
	for _, row := range t.Rows {
		first := len(out.Rows)
		for i, cell := range row {
			for n, line := range wrapText(printable.Line(cell), widths[i]) {
				if first+n == len(out.Rows) {
					out.Add(make([]string, len(row))...)
				}
				out.Rows[first+n][i] = line
			}
		}
	}
	return out
}

// wrapText splits text into lines of at most width characters, after a space, slash or comma if one is near the end.
func wrapText(text string, width int) (lines []string) {
	rest := []rune(text)
	for len(rest) > width {
		end := width
		for i := width; i > width/2; i-- {
			if rest[i] == ' ' || rest[i-1] == '/' || rest[i-1] == ',' {
				end = i
				break
			}
		}
		lines = append(lines, string(rest[:end]))
		rest = []rune(strings.TrimLeft(string(rest[end:]), " "))
	}
	return append(lines, string(rest))
}

// ClipLastColumn shortens the last cell of each row so that the printed table fits width.
func (t *Table) ClipLastColumn(width int) {
	last := len(t.Head) - 1
	for column := range last {
		length := func(row []string) int { return utf8.RuneCountInString(printable.Line(row[column])) }
		longest := slices.MaxFunc(t.Rows, func(a, b []string) int { return cmp.Compare(length(a), length(b)) })
		width -= max(length(t.Head), length(longest)) + 2
	}
	for _, row := range t.Rows {
		row[last] = Clip(row[last], max(width, len(t.Head[last])))
	}
}

// Clip escapes text and shortens it to width characters, which must be at least 3.
func Clip(text string, width int) string {
	runes := []rune(printable.Line(text))
	if len(runes) <= width {
		return string(runes)
	}
	return string(runes[:width-3]) + "..."
}
