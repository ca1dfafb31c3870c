package output

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"loggia/internal/printable"
)

// TableWidth is the number of columns that a table is fitted into.
const TableWidth = 100

const (
	columnGap = 2
	minColumn = 12 // wrapping does not make a column narrower
)

// word matches what is never split across lines: a time, a size, or the text up to a space or after a comma.
var word = regexp.MustCompile(`\d{4}-\d\d-\d\d \d\d:[^ ]+|[\d.]+ (?:[KMGTP]i)?B\b[^ ]*|[^ ,]+,*|,+`)

func length(text string) int { return utf8.RuneCountInString(text) }

// column is the layout of one column of a table.
type column struct {
	index      int
	width, min int // of its longest cell, and the least that wrapping can reach
}

func (t Table) columns() (columns []column) {
	for n, row := range append([][]string{t.Head}, t.Rows...) {
		for i, cell := range row {
			if i == len(columns) {
				columns = append(columns, column{index: i})
			}
			c, text := &columns[i], printable.Line(cell)
			c.width = max(c.width, length(text))
			if n == 0 || i == 0 { // the heading and the name of a row stay on one line
				c.min = max(c.min, length(text))
			} else if length(text) > c.min {
				c.min = max(c.min, length(slices.MaxFunc(wrap(text, minColumn), func(a, b string) int {
					return cmp.Compare(length(a), length(b))
				})))
			}
		}
	}
	return columns
}

// excess returns by how much the columns exceed TableWidth, as they are and when they are wrapped as far as possible.
func excess(columns []column) (now, wrapped int) {
	now = (len(columns)-1)*columnGap - TableWidth
	wrapped = now
	for _, c := range columns {
		now, wrapped = now+c.width, wrapped+c.min
	}
	return now, wrapped
}

// Fits reports whether the table fits TableWidth with one line for each row.
func (t Table) Fits() bool {
	over, _ := excess(t.columns())
	return over <= 0
}

// layout returns the columns that stay in the table, narrowed to TableWidth, and the indexes of those that move below
// each row: the secondary ones, and then the widest ones if wrapping is not enough.
func (t Table) layout() (columns []column, moved []int) {
	columns = t.columns()
	move := func(index int) {
		moved = append(moved, index)
		columns = slices.DeleteFunc(columns, func(c column) bool { return c.index == index })
	}
	for _, heading := range t.Secondary {
		if over, _ := excess(columns); over > 0 {
			move(slices.Index(t.Head, heading))
		}
	}
	for len(columns) > 1 {
		if _, over := excess(columns); over <= 0 {
			break
		}
		widest := slices.MaxFunc(columns[1:], func(a, b column) int {
			return cmp.Or(cmp.Compare(a.width, b.width), cmp.Compare(a.index, b.index))
		})
		move(widest.index)
	}
	slices.Sort(moved)
	for over, _ := excess(columns); over > 0; over-- {
		widest := -1
		for i, c := range columns {
			if c.width > c.min && (widest < 0 || c.width >= columns[widest].width) {
				widest = i
			}
		}
		if widest < 0 {
			break
		}
		columns[widest].width--
	}
	return columns, moved
}

// fitted returns the lines of a table that is too wide. No text is lost, and no word is split, so that names and ids
// can be copied. Only a word that is longer than the space for it exceeds TableWidth.
func (t Table) fitted() (lines []string) {
	columns, moved := t.layout()
	lines = rowLines(t.Head, columns)
	for _, row := range t.Rows {
		lines = append(lines, rowLines(row, columns)...)
		lines = append(lines, t.movedLines(row, moved)...)
	}
	return lines
}

func rowLines(row []string, columns []column) (lines []string) {
	start := 0
	for _, c := range columns {
		if c.index >= len(row) {
			break
		}
		for n, part := range wrap(printable.Line(row[c.index]), c.width) {
			if n == len(lines) {
				lines = append(lines, "")
			}
			lines[n] = strings.TrimRight(fmt.Sprintf("%-*s%s", start, lines[n], part), " ")
		}
		start += c.width + columnGap
	}
	return lines
}

// movedLines returns the cells that have moved below a row, with their headings, and as many on a line as fit.
func (t Table) movedLines(row []string, moved []int) (lines []string) {
	const indent = "    "
	for _, i := range moved {
		if i >= len(row) || row[i] == "" || row[i] == "-" {
			continue
		}
		text := printable.Line(t.Head[i] + ": " + row[i])
		if last := len(lines) - 1; last >= 0 && length(indent+lines[last]+"  "+text) <= TableWidth {
			lines[last] += "  " + text
		} else {
			lines = append(lines, wrap(text, TableWidth-len(indent))...)
		}
	}
	for i, line := range lines {
		if room := TableWidth - length(line); room >= 0 && room < len(indent) {
			lines[i] = indent[:room] + line
		} else {
			lines[i] = indent + line
		}
	}
	return lines
}

// wrap splits text between words into lines of at most width characters. A longer word gets a line of its own.
func wrap(text string, width int) (lines []string) {
	start, end := 0, 0
	if length(text) > width {
		for _, w := range word.FindAllStringIndex(text, -1) {
			if end > start && length(text[start:w[1]]) > width {
				lines, start = append(lines, text[start:end]), w[0]
			}
			end = w[1]
		}
	}
	return append(lines, text[start:])
}

// WrapValues fits a table of labels and values into TableWidth. Long values continue on the next rows.
func (t Table) WrapValues() (out Table) {
	width := max(TableWidth-t.columns()[0].width-columnGap, TableWidth/3)
	for _, row := range t.Rows {
		label := row[0]
		for _, line := range wrap(printable.Line(row[1]), width) {
			out.Add(label, line)
			label = ""
		}
	}
	return out
}

// ClipLastColumn shortens the last cell of each row so that the printed table fits TableWidth.
func (t *Table) ClipLastColumn() {
	columns, last := t.columns(), len(t.Head)-1
	over, _ := excess(columns)
	for _, row := range t.Rows {
		row[last] = Clip(row[last], max(columns[last].width-over, len(t.Head[last])))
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
