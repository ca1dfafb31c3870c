package output

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"loggia/internal/printable"
	"loggia/internal/terminal"
)

// TableWidth is the width of an output that is not a terminal, or of a terminal that does not tell its size.
const TableWidth = terminal.DefaultWidth

const (
	columnGap = 2
	// minTextWidth is the narrowest column into which text is wrapped.
	minTextWidth = terminal.MinWidth
)

// Width returns the number of columns that the output has now.
func (p *Printer) Width() int {
	columns, _ := terminal.Size(p.Out)
	return columns
}

// word matches what is never split across lines: a time, a size, or the text up to a space or after a comma.
var word = regexp.MustCompile(`\d{4}-\d\d-\d\d \d\d:[^ ]+|[\d.]+ (?:[KMGTP]i)?B\b[^ ]*|[^ ,]+,*|,+`)

func length(text string) int { return utf8.RuneCountInString(text) }

// Redirected reports whether the output goes to a pipe or a file, where scripts expect one line for each row.
func (p *Printer) Redirected() bool {
	_, isFile := p.Out.(*os.File)
	return isFile && !terminal.IsTerminal(p.Out)
}

func (p *Printer) widthLimit(t Table) int {
	if p.Redirected() {
		return cmp.Or(t.RedirectedWidth, math.MaxInt)
	}
	return p.Width()
}

// widths returns the width of each column, including the gap after it, and that of the table.
func (t Table) widths() (columns []int, total int) {
	for _, row := range append([][]string{t.Head}, t.Rows...) {
		for i, cell := range row {
			if i == len(columns) {
				columns = append(columns, 0)
			}
			columns[i] = max(columns[i], length(printable.Line(cell))+columnGap)
		}
	}
	for _, width := range columns {
		total += width
	}
	return columns, total - columnGap
}

// Fits reports whether the table is narrow enough to keep full names. Scripts match those, so the limit is above TableWidth.
func (t Table) Fits() bool {
	_, total := t.widths()
	return total <= 120
}

// layout returns the widths of the columns, with 0 for those that must move below their rows for the rest to fit limit.
// The secondary columns move first, and then the widest. The first column stays.
func (t Table) layout(limit int) []int {
	widths, total := t.widths()
	for moved := 0; total > limit && moved < len(widths)-1; moved++ {
		i := 1 + slices.Index(widths[1:], slices.Max(widths[1:]))
		if moved < len(t.Secondary) {
			i = slices.Index(t.Head, t.Secondary[moved])
		}
		total = total - widths[i]
		widths[i] = 0
	}
	return widths
}

// fitted returns the lines of a table that has a heading.
func (p *Printer) fitted(t Table) (lines []string) {
	const indent = "    "
	screen := p.Width()
	widths := t.layout(p.widthLimit(t))
	for n, row := range append([][]string{t.Head}, t.Rows...) {
		var line string
		var below []string
		for i, cell := range row {
			if widths[i] > 0 {
				line += fmt.Sprintf("%-*s", widths[i], printable.Line(cell))
			} else if n > 0 && cell != "" && cell != "-" {
				below = append(below, p.Wrap(t.Head[i]+": "+cell, screen-len(indent))...)
			}
		}
		lines = append(lines, strings.TrimRight(line, " "))
		for i, text := range below {
			if last := &lines[len(lines)-1]; i > 0 && length(*last+"  "+text) <= screen {
				*last += "  " + text
			} else {
				lines = append(lines, indent+text)
			}
		}
	}
	return lines
}

// Wrap escapes text and splits it between words into lines of at most width characters. A longer word gets a line of
// its own. Redirected output is never split.
func (p *Printer) Wrap(text string, width int) (lines []string) {
	if p.Redirected() {
		width = math.MaxInt
	}
	return splitBetween(word, printable.Line(text), width)
}

// splitBetween splits text between the matches of words into lines of at most width characters.
func splitBetween(words *regexp.Regexp, text string, width int) (lines []string) {
	start, end := 0, 0
	if length(text) > width {
		for _, w := range words.FindAllStringIndex(text, -1) {
			if end > start && length(text[start:w[1]]) > width {
				lines = append(lines, text[start:end])
				start = w[0]
			}
			end = w[1]
		}
	}
	return append(lines, text[start:])
}

// WrapValues fits a table of labels and values into the output. Long values continue on the next rows. If the labels leave
// too little room, each value starts below its label.
func (p *Printer) WrapValues(t Table) (out Table) {
	widths, _ := t.widths()
	screen := p.Width()
	for _, row := range t.Rows {
		label := row[0]
		if screen-widths[0] < minTextWidth && !p.Redirected() {
			for _, line := range slices.Concat(p.Wrap(label, screen), p.wrapHanging("    "+row[1], screen)) {
				if strings.TrimSpace(line) != "" {
					out.Add(line)
				}
			}
			continue
		}
		for _, line := range p.wrapHanging(row[1], screen-widths[0]) {
			out.Add(label, line)
			label = ""
		}
	}
	return out
}

// indentation matches the start of a nested value.
var indentation = regexp.MustCompile(`^ *(-> )?`)

// wrapHanging is Wrap, with all lines aligned after the text's indentation.
func (p *Printer) wrapHanging(text string, width int) []string {
	prefix := indentation.FindString(text)
	lines := p.Wrap(text[len(prefix):], width-len(prefix))
	for i := range lines {
		lines[i] = prefix + lines[i]
		prefix = strings.Repeat(" ", len(prefix))
	}
	return lines
}

// maxLeadingCell limits the width of the columns before a wrapped last column, so that one long name does not narrow
// the last column in all rows.
const maxLeadingCell = 24

// wrapped returns the lines of a table whose last column wraps in place. A row with a cell that is too long for
// its column has the last column on its next line. Other rows are not affected.
func (p *Printer) wrapped(t Table) (lines []string) {
	last := len(t.Head) - 1
	rows := append([][]string{t.Head}, t.Rows...)
	widths := make([]int, last)
	start := 0
	for i := range widths {
		for _, row := range rows {
			if width := length(printable.Line(row[i])); width <= maxLeadingCell {
				widths[i] = max(widths[i], width+columnGap)
			}
		}
		start += widths[i]
	}
	room := p.Width() - start
	if room < minTextWidth && !p.Redirected() {
		return p.fitted(t)
	}
	for _, row := range rows {
		var line string
		for i, width := range widths {
			line += fmt.Sprintf("%-*s", width-columnGap, printable.Line(row[i])) + strings.Repeat(" ", columnGap)
		}
		if length(line) > start {
			lines = append(lines, strings.TrimRight(line, " "))
			line = ""
		}
		for _, text := range p.wrapHanging(row[last], room) {
			lines = append(lines, fmt.Sprintf("%-*s%s", start, line, text))
			line = ""
		}
	}
	return lines
}

// ClipLastColumn shortens the last cell of each row so that the printed table fits width.
func (t *Table) ClipLastColumn(width int) {
	widths, total := t.widths()
	last := len(t.Head) - 1
	for _, row := range t.Rows {
		row[last] = printable.Clip(row[last], max(widths[last]-columnGap-(total-width), len(t.Head[last])))
	}
}

// Nested returns the marker of a nested row. Scripts split redirected lines into columns, so those get none.
func (p *Printer) Nested(marker string) string {
	if p.Redirected() {
		return ""
	}
	return marker
}

// Since returns the start of a problem as a suffix for its cause. Scripts read redirected lines, so those get none.
func (p *Printer) Since(t time.Time) string {
	if t.IsZero() || p.Redirected() {
		return ""
	}
	return " (since " + printable.Time(t) + ")"
}
