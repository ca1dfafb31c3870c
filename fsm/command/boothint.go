package command

import (
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feature"
)

// The kinds of boot hints.
const (
	KindBootHintPut    Kind = 660
	KindBootHintDelete Kind = 661
)

func bootHintDefs() []Def {
	return from(feature.BootHints,
		def[BootHintPut, *BootHintPut, noValue](KindBootHintPut, "boothint.put"),
		def[BootHintDelete, *BootHintDelete, noValue](KindBootHintDelete, "boothint.delete"),
	)
}

// BootHintPut sets the boot hint of one disk of a version. It fails as state.CheckBootHint does.
type BootHintPut struct {
	Version gallery.VersionRef `cbor:"1,keyasint"`
	LUN     int                `cbor:"2,keyasint"`
	Root    digest.Digest      `cbor:"3,keyasint"`
	Order   []byte             `cbor:"4,keyasint"`
}

// BootHintDelete removes the boot hints of all disks of a version. It fails with ErrNotFound if there is none.
type BootHintDelete struct {
	Version gallery.VersionRef `cbor:"1,keyasint"`
}

func (*BootHintPut) Kind() Kind    { return KindBootHintPut }
func (*BootHintDelete) Kind() Kind { return KindBootHintDelete }

func (c *BootHintPut) Check() error {
	if len(c.Order) == 0 || len(c.Order) > gallery.MaxBootHint {
		return invalid("order", "must have 1 to %d bytes, got %d", gallery.MaxBootHint, len(c.Order))
	}
	return checkVersionRef(c.Version)
}

func (c *BootHintDelete) Check() error { return checkVersionRef(c.Version) }

func (c *BootHintPut) Action(r Resolver) Action {
	return versionTarget(r, c.Version).child("bootHints", "default").write()
}

func (c *BootHintDelete) Action(r Resolver) Action {
	return versionTarget(r, c.Version).child("bootHints", "default").delete()
}
