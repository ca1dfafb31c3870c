package machine

import (
	"slices"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/signature"
)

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
	return fail(gallery.ErrVerification, "", "version %s is not signed by the key that the channel requires; run loggia sign", number)
}

// dropUnsigned removes the versions that do not satisfy the channel's key from its stacks, and reports whether there
// were any. It fails if a region serves one of them or is moving to it.
func dropUnsigned(e *entry, c *gallery.Channel) (dropped bool, err error) {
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
			return false, fail(gallery.ErrConflict, c.String(), "version %s is on the channel%s, and would have no signature "+
				"by the required key; sign it with that key, or move the channel first", number, inRegions(regions))
		}
		changeStacks(c, nil, func(stack channelStack) channelStack { return withoutVersion(stack, number) })
		e.addNote("unsigned version " + number.String() + " is no longer a rollback target of " + string(c.Name))
		dropped = true
	}
	return dropped, nil
}

// dropUnsignedFromChannels runs after a signature was deleted or invalidated.
func dropUnsignedFromChannels(e *entry, image gallery.ImageRef) error {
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
