package machine

import (
	"slices"

	"loggia/fsm/command"
	"loggia/gallery"
)

func retentionApply(e *entry, c *command.RetentionApply) (*none, error) {
	image, old := e.Image(c.Ref.ImageRef), e.Version(c.Ref)
	if image == nil || old == nil {
		return nil, notFound("version", c.Ref)
	}
	if expiryHeld(e.View) {
		return nil, fail(gallery.ErrPrecondition, c.Ref.String(), "expiry is held")
	}
	if action, reason := e.Retention(image.Ref, image.Retention, e.Now()).Decide(old); action != c.Do {
		return nil, fail(gallery.ErrPrecondition, c.Ref.String(), "the retention policy now says %s: %s", action, reason)
	}
	if c.Do == gallery.RetentionDelete {
		return versionDelete(e, &command.VersionDelete{Ref: c.Ref})
	}
	row := *old
	row.Publishing.TargetRegions = slices.DeleteFunc(slices.Clone(old.Publishing.TargetRegions),
		func(t gallery.TargetRegion) bool { return t.Region != row.Location })
	row.Encryption = slices.DeleteFunc(slices.Clone(old.Encryption),
		func(x gallery.DiskEncryption) bool { return x.Region != row.Location })
	_, err := versionPut(e, &command.VersionPut{Version: row, AllowRemoval: true})
	return nil, err
}
