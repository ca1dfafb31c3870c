package state

import (
	"slices"
	"strings"
	"time"

	"loggia/gallery"
)

var (
	locks = &table[gallery.Lock]{name: "lock", key: func(l *gallery.Lock) []byte { return extensionKey(l.Scope, l.Name) }}

	deletedVersions = &table[gallery.DeletedVersion]{name: "deletedVersion",
		key: func(d *gallery.DeletedVersion) []byte { return versionKey(d.Version.Ref) },
		indexes: []index[gallery.DeletedVersion]{
			{"disk", false, func(d *gallery.DeletedVersion) [][]byte { return versionDisks(&d.Version) }}}}
)

func extensionKey(scope, name string) []byte { return text(atScopeKey(scope), strings.ToLower(name)) }

// Lock returns one lock.
func (v *View) Lock(scope, name string) *gallery.Lock {
	return find(v, locks, extensionKey(scope, name))
}

// LocksAt returns the locks on the scope itself.
func (v *View) LocksAt(scope string) []*gallery.Lock { return list(v, locks, "id", atScopeKey(scope)) }

// Locks returns the locks that a scope inherits, its own, and optionally those below it.
func (v *View) Locks(scope string, below bool) []*gallery.Lock {
	var found []*gallery.Lock
	for i := 1; i < len(scope); i++ {
		if scope[i] == '/' {
			found = append(found, v.LocksAt(scope[:i])...)
		}
	}
	if below {
		return append(found, list(v, locks, "id", scopeKey(scope))...)
	}
	return append(found, v.LocksAt(scope)...)
}

// BlockingLocks returns the locks that forbid deleting a resource or, if deleting is false, changing it.
func (v *View) BlockingLocks(id string, deleting bool) []*gallery.Lock {
	return slices.DeleteFunc(v.Locks(id, deleting), func(l *gallery.Lock) bool {
		return !deleting && l.Level != gallery.LockReadOnly
	})
}

// DeletedVersion returns one soft-deleted version.
func (v *View) DeletedVersion(ref gallery.VersionRef) *gallery.DeletedVersion {
	return find(v, deletedVersions, versionKey(ref))
}

// DeletedVersions returns the soft-deleted versions of a gallery.
func (v *View) DeletedVersions(ref gallery.GalleryRef) []*gallery.DeletedVersion {
	return list(v, deletedVersions, "id", galleryKey(ref))
}

// DeletedVersionsOfImage returns the soft-deleted versions of a definition, in numeric order.
func (v *View) DeletedVersionsOfImage(ref gallery.ImageRef) []*gallery.DeletedVersion {
	return list(v, deletedVersions, "id", imageKey(ref))
}

// AllDeletedVersions returns every soft-deleted version.
func (v *View) AllDeletedVersions() []*gallery.DeletedVersion {
	return list(v, deletedVersions, "id", nil)
}

// ExpiredVersions returns the soft-deleted versions whose retention has ended.
func (v *View) ExpiredVersions(now time.Time) []*gallery.DeletedVersion {
	return slices.DeleteFunc(v.AllDeletedVersions(), func(d *gallery.DeletedVersion) bool { return now.Before(d.Expires) })
}

// versionsAndDeleted returns the versions of a subscription, followed by its soft-deleted ones.
func (v *View) versionsAndDeleted(sub gallery.SubscriptionID) []*gallery.ImageVersion {
	rows := list(v, versions, "id", key(sub))
	for _, d := range list(v, deletedVersions, "id", key(sub)) {
		rows = append(rows, &d.Version)
	}
	return rows
}
