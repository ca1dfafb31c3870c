package resource

import (
	"loggia/api/v1"
	"loggia/gallery"
)

// Inheritance says what a new version has taken from other versions of its image.
type Inheritance struct {
	RegionsFrom    string // a version's number, or empty
	EncryptionFrom string
	Warnings       []v1.Warning
}

// VersionPlan is a new version that is completed, but not written.
type VersionPlan struct {
	gallery.ImageVersion
	Inheritance
}
