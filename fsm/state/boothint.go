package state

import (
	"fmt"
	"slices"

	"loggia/gallery"
)

var bootHints = &table[gallery.BootHint]{name: "bootHint",
	key: func(h *gallery.BootHint) []byte { return number(versionKey(h.Version), uint64(h.LUN-gallery.LUNOS)) }}

// bootHintOverhead is what a row counts against the limits in addition to its order, in bytes.
const bootHintOverhead = 1024

// BootHints returns the boot hints of a version, which may be soft-deleted, ordered by LUN.
func (v *View) BootHints(ref gallery.VersionRef) []*gallery.BootHint {
	return list(v, bootHints, "id", versionKey(ref))
}

// CheckBootHint reports whether a hint can be stored. It returns ErrNotFound without the version, ErrConflict if that
// has no disk with the hint's LUN and root, and ErrQuota if the subscription or the cluster has no room.
func (v *View) CheckBootHint(hint *gallery.BootHint) error {
	refuse := func(kind gallery.Kind, format string, args ...any) error {
		return &gallery.Error{Kind: kind, Resource: hint.Version.String(), Message: fmt.Sprintf(format, args...)}
	}

	version := v.Version(hint.Version)
	if version == nil {
		return refuse(gallery.ErrNotFound, "no such image version")
	}
	if !slices.ContainsFunc(version.Disks, func(d gallery.VersionDisk) bool {
		disk := v.Disk(d.Disk)
		return d.LUN == hint.LUN && disk != nil && disk.Root == hint.Root
	}) {
		return refuse(gallery.ErrConflict, "the version has no disk with LUN %d and root %s; record the boot again",
			hint.LUN, hint.Root.Short())
	}

	growth := len(hint.Order) + bootHintOverhead
	for _, old := range v.BootHints(hint.Version) {
		if old.LUN == hint.LUN {
			growth = len(hint.Order) - len(old.Order)
		}
	}
	inCluster := growth
	inSubscription := growth
	for _, h := range list(v, bootHints, "id", nil) {
		inCluster += len(h.Order) + bootHintOverhead
		if h.Version.Subscription == hint.Version.Subscription {
			inSubscription += len(h.Order) + bootHintOverhead
		}
	}

	const full = "the boot hints of a %s are limited to %d MiB; remove some with loggia version delete-boot-hint"
	switch {
	case inSubscription > gallery.MaxSubscriptionBootHints:
		return refuse(gallery.ErrQuota, full, "subscription", gallery.MaxSubscriptionBootHints>>20)
	case inCluster > gallery.MaxClusterBootHints:
		return refuse(gallery.ErrQuota, full, "cluster", gallery.MaxClusterBootHints>>20)
	}
	return nil
}
