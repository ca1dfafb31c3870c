package architecture

import (
	"io/fs"
	"path"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

const maxColumns = 140

// longLines returns the numbers of the lines above maxColumns. A tab counts as 4 columns.
func longLines(text string) (numbers []int) {
	for i, line := range strings.Split(text, "\n") {
		if utf8.RuneCountInString(line)+3*strings.Count(line, "\t") > maxColumns {
			numbers = append(numbers, i+1)
		}
	}
	return numbers
}

func TestLongLinesAreFound(t *testing.T) {
	full := strings.Repeat("é", maxColumns)
	if got := longLines(full + "\n" + full + "x\n\t" + strings.Repeat("x", maxColumns-3)); !slices.Equal(got, []int{2, 3}) {
		t.Errorf("found lines %v, want 2 and 3", got)
	}
}

// TestShippedLinesFit walks the tree, because go list leaves out the files of other platforms.
func TestShippedLinesFit(t *testing.T) {
	eachTextFile(t, func(_ fs.FS, file, text string) {
		if path.Ext(file) != ".go" || strings.HasSuffix(file, "_test.go") || in(file, []string{"testing", "scripts"}) {
			return
		}
		for _, number := range longLines(text) {
			t.Errorf("%s:%d: above %d columns; wrap near 120", file, number, maxColumns)
		}
	})
}
