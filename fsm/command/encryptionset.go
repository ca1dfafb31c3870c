package command

import (
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feature"
)

const (
	KindEncryptionSetPut    Kind = 280
	KindEncryptionSetDelete Kind = 281
	KindDataKeyReport       Kind = 282
)

var encryptionSetDefs = []Def{
	declare[EncryptionSetPut, gallery.EncryptionSet]("encryptionSet.put", feature.EncryptionSets, byUser),
	declare[EncryptionSetDelete, noValue]("encryptionSet.delete", feature.EncryptionSets, byUser),
	declare[DataKeyReport, noValue]("dataKey.report", feature.EncryptionSets, byAnyNode),
}

func encryptionSetTarget(ref gallery.EncryptionSetRef) Target {
	return Target{Type: gallery.EncryptionSetType, ID: ref.Scope()}
}

// EncryptionSetPut creates or changes an encryption set. A new key URL makes the regions rewrap their data keys.
// Its result is the *gallery.EncryptionSet.
type EncryptionSetPut struct {
	Set gallery.EncryptionSet `cbor:"1,keyasint"`
	If  Precondition          `cbor:"2,keyasint,omitzero"`
}

func (*EncryptionSetPut) Kind() Kind { return KindEncryptionSetPut }

func (c *EncryptionSetPut) Check() error { return c.Set.Validate() }

func (c *EncryptionSetPut) Action(Resolver) Action { return encryptionSetTarget(c.Set.Ref).write() }

// EncryptionSetDelete deletes an encryption set and its data key. It fails with ErrInUse if a version needs the set.
type EncryptionSetDelete struct {
	Ref gallery.EncryptionSetRef `cbor:"1,keyasint"`
	If  Precondition             `cbor:"2,keyasint,omitzero"`
}

func (*EncryptionSetDelete) Kind() Kind { return KindEncryptionSetDelete }

func (c *EncryptionSetDelete) Check() error { return c.Ref.Validate() }

func (c *EncryptionSetDelete) Action(Resolver) Action { return encryptionSetTarget(c.Ref).delete() }

// DataKeyReport is a node's report on its region's copy of a data key. It sets or clears the error, and replaces the
// copy if Wrapped is set. It fails with ErrConflict if another node or a key rotation has changed the copy since the
// node read it.
type DataKeyReport struct {
	Domain      gallery.Domain     `cbor:"1,keyasint"`
	Region      gallery.RegionName `cbor:"2,keyasint"`
	Node        gallery.NodeID     `cbor:"3,keyasint"`
	Previous    string             `cbor:"4,keyasint,omitempty"` // the ciphertext that the node saw
	Wrapped     gallery.WrappedKey `cbor:"5,keyasint,omitzero"`
	Fingerprint digest.Digest      `cbor:"6,keyasint,omitzero"` // of the key in Wrapped
	Error       string             `cbor:"7,keyasint,omitempty"`
	Unreadable  bool               `cbor:"8,keyasint,omitempty" since:"11"` // see gallery.RegionKey
}

func (*DataKeyReport) Kind() Kind { return KindDataKeyReport }

const maxWrappedKey = 4 << 10

func (c *DataKeyReport) Check() error {
	size := len(c.Wrapped.Ciphertext)
	if size > maxWrappedKey || (size == 0) != c.Fingerprint.IsZero() || len(c.Error) > gallery.MaxLastError {
		return &gallery.Error{Kind: gallery.ErrInvalid, Field: "wrapped", Message: "is too long or lacks its fingerprint"}
	}
	return first(checkDomain(c.Domain), checkRegion("region", c.Region), checkID("node", c.Node))
}

func checkDomain(d gallery.Domain) error {
	if d.Encrypted() {
		return nil
	}
	return checkID("domain", d)
}
