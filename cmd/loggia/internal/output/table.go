package output

import (
	"fmt"
	"strings"
	"text/tabwriter"
)

// Table is the human-readable form of a result.
type Table struct {
	Head []string
	Rows [][]string
	// Secondary has the headings of the columns that move below their rows first, in this order, if the table is too wide.
	Secondary []string
	Wide      bool // print each row on one line, even beyond the terminal's width
	WrapLast  bool // if the table is too wide, wrap its last column, and move none
	// RedirectedWidth limits the width in a pipe or a file too. It is for commands that offer scripts --wide.
	RedirectedWidth int
}

func (t *Table) Add(cells ...string) { t.Rows = append(t.Rows, cells) }

// Detail adds one field of a detail view, with a row for each value. It leaves out empty values.
func (t *Table) Detail(label string, values ...string) {
	label += ":"
	for _, value := range values {
		if value != "" {
			t.Add(label, value)
			label = ""
		}
	}
}

// PrintTable prints a table, fitted to the output. A table without a heading is a detail view, and is not fitted,
// because its values include commands to copy.
func (p *Printer) PrintTable(t Table) error {
	if _, width := t.widths(); len(t.Head) > 0 && !t.Wide && width > p.widthLimit(t) {
		fit := p.fitted
		if t.WrapLast {
			fit = p.wrapped
		}
		_, err := fmt.Fprintln(p.Out, strings.Join(fit(t), "\n"))
		return err
	}
	w := tabwriter.NewWriter(p.Out, 0, 4, 2, ' ', 0)
	if len(t.Head) > 0 {
		fmt.Fprintln(w, JoinEscaped(t.Head, "\t"))
	}
	for _, r := range t.Rows {
		fmt.Fprintln(w, JoinEscaped(r, "\t"))
	}
	return w.Flush()
}

func YesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

func OrNone(lines []string) []string {
	if len(lines) == 0 {
		return []string{"none"}
	}
	return lines
}
