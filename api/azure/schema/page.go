package schema

import (
	"fmt"
	"slices"
	"strings"
)

// pageOrder is the order of the kinds on the compatibility page.
var pageOrder = []Kind{Gallery, Image, ImageVersion, Application, ApplicationVersion, Snapshot,
	ManagedDisk, ManagedImage, DiskEncryptionSet, ResourceGroup}

var modeWords = map[mode]string{updatable: "updatable", immutable: "immutable", readOnly: "read-only"}

const conventions = `
These rules apply to every resource type and api-version:

- Property names match in any letter case. Two spellings of one name in an object are an error. Unknown names are ignored.
- An empty string for an optional field means unset. A field that is kept or immutable keeps its value; any other is cleared.
- endOfLifeDate is returned in UTC, without a fraction for whole seconds. Tags are always returned, if only as an empty object.
- Features that differ only in order, spacing or letter case are no change.
`

// Page generates the field tables of the compatibility page, which say how each field differs from Azure.
func Page() string {
	var b strings.Builder
	b.WriteString("\n## Fields\n\n*Kept* means that a PUT that omits the field preserves its value. " +
		"A write also preserves fields newer than its api-version.\n")
	b.WriteString(conventions)
	for _, k := range pageOrder {
		fmt.Fprintf(&b, "\n### %s\n\n| fields | since | access | support |\n|---|---|---|---|\n", k)
		var table fieldTable
		table.add(kinds[k], "")
		for _, row := range table {
			fmt.Fprintf(&b, "| `%s` | %s |\n", strings.Join(row.names, "`, `"), row.rules)
		}
	}
	return b.String()
}

// A fieldRow holds the fields that have the same rules.
type fieldRow struct {
	names []string
	rules string
}

type fieldTable []fieldRow

func (t *fieldTable) put(name, rules string) {
	if i := slices.IndexFunc(*t, func(row fieldRow) bool { return row.rules == rules }); i >= 0 {
		(*t)[i].names = append((*t)[i].names, name)
		return
	}
	*t = append(*t, fieldRow{[]string{name}, rules})
}

func (t *fieldTable) add(fields []field, before string) {
	for i := range fields {
		f := &fields[i]
		words := modeWords[f.mode]
		if f.required {
			words += ", required"
		}
		if f.sticky {
			words += ", kept"
		}
		here := "same"
		if f.note != "" {
			here = f.note
		}
		name := before + f.name
		if f.alias != "" {
			name += " (or " + f.alias + ")"
		}
		if f.shape == object && f.note == "" {
			t.add(f.of, name+".")
			continue
		}
		t.put(name, fmt.Sprintf("%s | %s | %s", f.since, words, here))
		if f.shape == list && f.note == "" {
			t.add(f.of, name+"[].")
		}
	}
}
