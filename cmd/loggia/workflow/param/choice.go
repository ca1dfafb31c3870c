package param

import (
	"slices"
	"strings"

	"loggia/gallery"
	"loggia/internal/textinput"
)

// choiceSynonyms maps the names that Linux, Go and QEMU use to those of Azure.
var choiceSynonyms = map[string]string{
	"amd64":   gallery.ArchX64,
	"x86_64":  gallery.ArchX64,
	"x86-64":  gallery.ArchX64,
	"aarch64": gallery.ArchArm64,
}

// Choice returns the choice that text names, in any case or by a synonym. Other text is returned as it is.
func Choice(text string, choices ...string) string {
	if name, ok := choiceSynonyms[strings.ToLower(text)]; ok && slices.Contains(choices, name) {
		return name
	}
	return textinput.Choice(text, choices...)
}
