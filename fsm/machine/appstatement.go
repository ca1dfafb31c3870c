package machine

import (
	"crypto/sha256"
	"encoding/json"
	"reflect"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
	"loggia/internal/signature"
)

// The signed statement of an image version never changes. That of an application version includes custom actions, which
// can change.

// coversStatement reports whether a signature's digest still matches the statement of the version under its own name.
func coversStatement(view *state.View, ref gallery.VersionRef, digest [sha256.Size]byte) bool {
	version := view.Version(ref)
	if !knows(view, feature.CurrentSignatures) || version == nil || version.App == nil {
		return true
	}
	a := version.App
	s := signature.Statement{Name: version.Ref.String(), App: &signature.App{Install: a.Install, Update: a.Update,
		Remove: a.Remove, PackageFile: a.PackageFile, ConfigFile: a.ConfigFile, Rerun: a.AfterReboot == gallery.AfterRebootRerun,
		Actions: append(customActions(view.Image(ref.ImageRef).Wire), customActions(version.Wire)...)}}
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

// recheckSignatures runs after the ARM body of a definition or version was replaced. It refuses a change of custom
// actions that invalidates the signature of a version on a channel that requires one.
func recheckSignatures(e *entry, image gallery.ImageRef, before, after []byte) error {
	if !e.knows(feature.CurrentSignatures) || image.Kind == gallery.ArtifactImage ||
		reflect.DeepEqual(customActions(before), customActions(after)) {
		return nil
	}
	if err := dropUnsignedFromChannels(e, image); err != nil {
		return fail(gallery.ErrConflict, image.String(), "signatures cover custom actions, and a channel requires a signature of "+
			"a version that this change affects; set the actions on a new version, or remove the channel's key with "+
			"--require-key none, change them and sign again")
	}
	return nil
}
