package resource

import "loggia/gallery"

// Traits say what an OS disk needs in order to boot. An empty one is unknown.
type Traits struct{ OSType, OSState, Generation, Architecture string }

// TraitsOf returns what a definition promises of its versions.
func TraitsOf(i *gallery.Image) Traits {
	return Traits{i.OSType, i.OSState, i.HyperVGeneration, i.Architecture}
}

// Contradiction returns the first trait that t and other both know and that differs. Its name is empty if there is none.
func (t Traits) Contradiction(other Traits) (name, value, otherValue string) {
	for _, trait := range [][3]string{{"OS type", t.OSType, other.OSType}, {"OS state", t.OSState, other.OSState},
		{"generation", t.Generation, other.Generation}, {"architecture", t.Architecture, other.Architecture}} {
		if trait[1] != "" && trait[2] != "" && trait[1] != trait[2] {
			return trait[0], trait[1], trait[2]
		}
	}
	return "", "", ""
}
