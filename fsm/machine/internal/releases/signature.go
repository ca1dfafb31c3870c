package releases

import (
	"crypto/sha256"
	"encoding/json"
	"reflect"
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
	"loggia/internal/signature"
)

func signatureAdd(e *apply.Entry, c *command.SignatureAdd) (*gallery.Signature, error) {
	version := e.View.Version(c.Version)
	name := c.Version.String()
	if version == nil {
		return nil, apply.NotFound("image version", c.Version)
	}
	sameDisk := func(d gallery.VersionDisk, id gallery.DiskID) bool { return d.Disk == id }
	if !version.Created.Equal(c.Published) || len(version.Imports) > 0 || !slices.EqualFunc(version.Disks, c.Disks, sameDisk) {
		return nil, apply.Fail(gallery.ErrConflict, name, "the version changed while it was being signed; check it and sign again")
	}

	existing := e.Signatures(c.Version)
	id := c.ID()
	if i := slices.IndexFunc(existing, func(s *gallery.Signature) bool { return s.ID == id }); i >= 0 {
		return existing[i], nil
	}
	if len(existing) >= gallery.MaxSignatures {
		return nil, apply.Fail(gallery.ErrQuota, name,
			"a version can have at most %d signatures; remove one with loggia signature delete", gallery.MaxSignatures)
	}

	bundle, err := signature.ParseBundle(c.Bundle)
	if err != nil {
		return nil, apply.Invalid(name, "bundle", "%v", err)
	}
	row := &gallery.Signature{
		Version:   version.Ref,
		ID:        id,
		SignedAs:  c.SignedAs,
		Key:       bundle.KeyHint,
		Bundle:    c.Bundle,
		Created:   e.Now(),
		CreatedBy: e.Principal,
	}
	state.Put(e.Tx, row)
	return row, nil
}

func signatureDelete(e *apply.Entry, c *command.SignatureDelete) (*apply.None, error) {
	if e.View.Version(c.Version) == nil {
		return nil, apply.NotFound("image version", c.Version)
	}
	for _, s := range e.Signatures(c.Version) {
		if s.ID == c.ID {
			state.Delete(e.Tx, s)
			return nil, dropUnsignedFromChannels(e, c.Version.ImageRef)
		}
	}
	return nil, apply.NotFound("signature", c.ID)
}

// DropSignatures runs after a version's row was removed. A soft-deleted version keeps its signatures.
func DropSignatures(tx *state.Tx, ref gallery.VersionRef) {
	if tx.DeletedVersion(ref) != nil {
		return
	}
	for _, s := range tx.Signatures(ref) {
		state.Delete(tx, s)
	}
}

// Invariant: every version on the stacks of a channel with a RequiredKey is signed by that key. Each command that could
// break this rule restores it. A rollback or revocation therefore never reaches an unsigned version, and reads need not
// verify signatures.

// signedForChannel reports whether a version satisfies the channel's key. Signatures under another name do not count.
func signedForChannel(view *state.View, c *gallery.Channel, number gallery.Version) bool {
	if c.RequiredKey == "" {
		return true
	}
	keys, _ := signature.ParsePublicKeys([]byte(c.RequiredKey)) // checked by ChannelSet
	ref := gallery.VersionRef{ImageRef: c.Image, Version: number}
	for _, s := range view.Signatures(ref) {
		b, err := signature.ParseBundle(s.Bundle) // SignatureAdd checked its digest against the statement
		if err == nil && s.SignedAs == "" && coversStatement(view, ref, b.Digest) &&
			slices.ContainsFunc(keys, func(k signature.PublicKey) bool { return k.Signed(b.Digest, b.Value) }) {
			return true
		}
	}
	return false
}

func checkSignedForChannel(view *state.View, c *gallery.Channel, number gallery.Version) error {
	if signedForChannel(view, c, number) {
		return nil
	}
	return apply.Fail(gallery.ErrVerification, "", "version %s is not signed by the key that the channel requires; run loggia sign", number)
}

// dropUnsigned removes the versions that do not satisfy the channel's key from its stacks, and reports whether there
// were any. It fails if a region serves one of them or is moving to it.
func dropUnsigned(e *apply.Entry, c *gallery.Channel) (dropped bool, err error) {
	var versions []gallery.Version
	for _, stack := range append([]gallery.ChannelStack{{Entries: c.Default}}, c.Regional...) {
		for _, x := range stack.Entries {
			if !slices.Contains(versions, x.Version) {
				versions = append(versions, x.Version)
			}
		}
	}
	for _, number := range versions {
		if signedForChannel(e.View, c, number) {
			continue
		}
		if regions := e.ChannelRegions(c, number); len(regions) > 0 {
			return false, apply.Fail(gallery.ErrConflict, c.String(), "version %s is on the channel%s, and would have no signature "+
				"by the required key; sign it with that key, or move the channel first", number, inRegions(regions))
		}
		changeStacks(c, nil, func(stack channelStack) channelStack { return withoutVersion(stack, number) })
		e.AddNote("unsigned version " + number.String() + " is no longer a rollback target of " + string(c.Name))
		dropped = true
	}
	return dropped, checkAssignmentsSigned(e.View, c)
}

// dropUnsignedFromChannels runs after a signature was deleted or invalidated.
func dropUnsignedFromChannels(e *apply.Entry, image gallery.ImageRef) error {
	for _, old := range e.Channels(image) {
		row := *old
		dropped, err := dropUnsigned(e, &row)
		if err != nil {
			return err
		}
		if dropped {
			putChannel(e, &row)
		}
	}
	return nil
}

// The signed statement of an image version never changes. That of an application version includes custom actions, which
// can change.

// coversStatement reports whether a signature's digest still matches the statement of the version under its own name.
func coversStatement(view *state.View, ref gallery.VersionRef, digest [sha256.Size]byte) bool {
	version := view.Version(ref)
	if !apply.Knows(view, feature.CurrentSignatures) || version == nil || version.App == nil {
		return true
	}
	a := version.App
	s := signature.Statement{
		Name: version.Ref.String(),
		App: &signature.App{
			Install:     a.Install,
			Update:      a.Update,
			Remove:      a.Remove,
			PackageFile: a.PackageFile,
			ConfigFile:  a.ConfigFile,
			Rerun:       a.AfterReboot == gallery.AfterRebootRerun,
			Actions:     append(customActions(view.Image(ref.ImageRef).Wire), customActions(version.Wire)...),
		},
	}
	for _, d := range version.Disks {
		if disk := view.Disk(d.Disk); disk != nil {
			s.Disks = append(s.Disks, signature.Disk{LUN: d.LUN, Size: d.SizeBytes, Root: disk.Root.String()})
		}
	}
	statement, err := s.Bytes()
	return err == nil && sha256.Sum256(statement) == digest
}

// customActions reads the stored ARM body of an application or of one of its versions.
func customActions(wire []byte) []signature.Action {
	var body struct {
		Properties struct {
			CustomActions     []signature.Action
			PublishingProfile struct{ CustomActions []signature.Action }
		}
	}
	_ = json.Unmarshal(wire, &body) // validated when written, and absent for resources created through /v1
	return append(body.Properties.CustomActions, body.Properties.PublishingProfile.CustomActions...)
}

// RecheckSignatures runs after the ARM body of a definition or version was replaced. It refuses a change of custom
// actions that invalidates the signature of a version on a channel that requires one.
func RecheckSignatures(e *apply.Entry, image gallery.ImageRef, before, after []byte) error {
	if !e.Knows(feature.CurrentSignatures) || image.Kind == gallery.ArtifactImage ||
		reflect.DeepEqual(customActions(before), customActions(after)) {
		return nil
	}
	if err := dropUnsignedFromChannels(e, image); err != nil {
		return apply.Fail(gallery.ErrConflict, image.String(), "signatures cover custom actions, and a channel requires a signature of "+
			"a version that this change affects; set the actions on a new version, or remove the channel's key with "+
			"--require-key none, change them and sign again")
	}
	return nil
}
