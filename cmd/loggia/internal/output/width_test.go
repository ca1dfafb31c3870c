package output

import (
	"strings"
	"testing"

	"loggia/testing/harness/seeded"
)

func render(t *testing.T, table Table) string {
	t.Helper()
	var out strings.Builder
	if err := (&Printer{Out: &out}).PrintTable(table); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestTableLayouts(t *testing.T) {
	const id = "98aad601-0725-493a-8eef-1be0be755180"
	text, long := strings.TrimSpace(strings.Repeat("abcdefghi ", 8)), strings.Repeat("x", 120)
	for name, test := range map[string]struct {
		table Table
		want  string
	}{
		"fits": {Table{Head: []string{"A", "B"}, Rows: [][]string{{"one", "two words"}}}, "A    B\none  two words\n"},
		"text wraps, times and sizes do not": {
			Table{Head: []string{"A", "NOTE", "SIZE", "TIME"}, Rows: [][]string{{"a", text, "1023.5 MiB", "2026-03-04 05:06:07"}}},
			"A  NOTE" + strings.Repeat(" ", 62) + "SIZE        TIME\n" +
				"a  " + text[:59] + "       1023.5 MiB  2026-03-04 05:06:07\n   " + text[60:] + "\n"},
		"an id moves below its row": {
			Table{Head: []string{"ID", "CLIENT", "TENANT", "NAME"}, Rows: [][]string{{id, id, id, "ci"}, {id, id, "-", "me"}}},
			"ID" + strings.Repeat(" ", 36) + "CLIENT" + strings.Repeat(" ", 32) + "NAME\n" +
				id + "  " + id + "  ci\n    TENANT: " + id + "\n" + id + "  " + id + "  me\n"},
		"a word longer than a line stays whole": {
			Table{Head: []string{"A", "URL"}, Rows: [][]string{{"a", long}}}, "A\na\n    URL:\n    " + long + "\n"},
		"secondary columns move before any text wraps": {
			Table{Head: []string{"A", "B", "C", "D", "NOTE"}, Secondary: []string{"C", "B", "D"}, Rows: [][]string{{"a", id, id, "d", text}}},
			"A  D  NOTE\na  d  " + text + "\n    B: " + id + "  C: " + id + "\n"},
		"wide":        {Table{Head: []string{"A", "URL"}, Rows: [][]string{{"a", long}}, Wide: true}, "A  URL\na  " + long + "\n"},
		"detail view": {Table{Rows: [][]string{{"Run:", text + " " + text}}}, "Run:  " + text + " " + text + "\n"},
		"wrapped values": {Table{Rows: [][]string{{"note", text + " " + text}}}.WrapValues(),
			"note  " + text + " " + text[:9] + "\n      " + text[10:] + "\n"},
	} {
		if got := render(t, test.table); got != test.want {
			t.Errorf("%s: got\n%s\nwant\n%s", name, got, test.want)
		}
	}
}

func TestEveryTableFitsAndKeepsItsWords(t *testing.T) {
	random := seeded.Rand(t)
	for range 200 {
		table := Table{Head: strings.Fields(strings.Repeat("HEAD ", 1+random.IntN(12)))}
		want := map[string]int{}
		for range 3 {
			row := make([]string, len(table.Head))
			for i := range row {
				var words []string
				for range 1 + min(i, 1)*random.IntN(6) {
					word := strings.Repeat("ü", 1+random.IntN(1+random.IntN(TableWidth)))
					words = append(words, word)
					want[word]++
				}
				row[i] = strings.Join(words, " ")
			}
			table.Add(row...)
		}
		out := render(t, table)
		for line := range strings.Lines(out) {
			if length(line) > TableWidth+1 {
				t.Fatalf("too wide:\n%s", out)
			}
		}
		for word := range strings.FieldsSeq(out) {
			want[word]--
		}
		for word, missing := range want {
			if missing != 0 && !strings.HasPrefix(word, "HEAD") {
				t.Fatalf("a word of %d letters was lost or split:\n%s", length(word), out)
			}
		}
	}
}
