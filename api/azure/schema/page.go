package schema

import (
	"fmt"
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
		fmt.Fprintf(&b, "\n### %s\n\n| field | since | access | support |\n|---|---|---|---|\n", k)
		lines(&b, kinds[k], "")
	}
	return b.String()
}

func lines(b *strings.Builder, fields []field, before string) {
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
			lines(b, f.of, name+".")
			continue
		}
		fmt.Fprintf(b, "| `%s` | %s | %s | %s |\n", name, f.since, words, here)
		if f.shape == list && f.note == "" {
			lines(b, f.of, name+"[].")
		}
	}
}
