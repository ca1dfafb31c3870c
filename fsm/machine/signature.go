package machine

import (
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/signature"
)

func signatureAdd(e *entry, c *command.SignatureAdd) (*gallery.Signature, error) {
	version, name := e.View.Version(c.Version), c.Version.String()
	if version == nil {
		return nil, notFound("image version", c.Version)
	}
	sameDisk := func(d gallery.VersionDisk, id gallery.DiskID) bool { return d.Disk == id }
	if !version.Created.Equal(c.Published) || len(version.Imports) > 0 || !slices.EqualFunc(version.Disks, c.Disks, sameDisk) {
		return nil, fail(gallery.ErrConflict, name, "the version changed while it was being signed; check it and sign again")
	}
	existing, id := e.Signatures(c.Version), c.ID()
	if i := slices.IndexFunc(existing, func(s *gallery.Signature) bool { return s.ID == id }); i >= 0 {
		return existing[i], nil
	}
	if len(existing) >= gallery.MaxSignatures {
		return nil, fail(gallery.ErrQuota, name,
			"a version can have at most %d signatures; remove one with loggia signature delete", gallery.MaxSignatures)
	}
	bundle, err := signature.ParseBundle(c.Bundle)
	if err != nil {
		return nil, invalid(name, "bundle", "%v", err)
	}
	row := &gallery.Signature{Version: version.Ref, ID: id, SignedAs: c.SignedAs, Key: bundle.KeyHint, Bundle: c.Bundle,
		Created: e.Now(), CreatedBy: e.Principal}
	state.Put(e.Tx, row)
	return row, nil
}

func signatureDelete(e *entry, c *command.SignatureDelete) (*none, error) {
	if e.View.Version(c.Version) == nil {
		return nil, notFound("image version", c.Version)
	}
	for _, s := range e.Signatures(c.Version) {
		if s.ID == c.ID {
			state.Delete(e.Tx, s)
			return nil, dropUnsignedFromChannels(e, c.Version.ImageRef)
		}
	}
	return nil, notFound("signature", c.ID)
}

// dropSignatures runs after a version's row was removed. A soft-deleted version keeps its signatures.
func dropSignatures(tx *state.Tx, ref gallery.VersionRef) {
	if tx.DeletedVersion(ref) != nil {
		return
	}
	for _, s := range tx.Signatures(ref) {
		state.Delete(tx, s)
	}
}
