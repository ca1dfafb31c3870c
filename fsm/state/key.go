package state

import (
	"encoding/binary"
	"slices"
	"time"

	"loggia/gallery"
)

// A key is a sequence of zero-terminated strings and big-endian numbers, so keys sort by their parts. No name or id
// contains a zero byte.

func text[T ~string](b []byte, s T) []byte { return append(append(b, s...), 0) }

func key[T ~string](parts ...T) []byte {
	size := len(parts)
	for _, p := range parts {
		size += len(p)
	}
	b := slices.Grow([]byte(nil), size)
	for _, p := range parts {
		b = text(b, p)
	}
	return b
}

func galleryKey(r gallery.GalleryRef) []byte {
	return key(string(r.Subscription), string(r.Gallery.Fold()))
}

// applicationMark is the prefix of an application's name in a key. It lets applications share a table with images
// without name collisions.
const applicationMark = "@"

func imageKey(r gallery.ImageRef) []byte {
	b := galleryKey(r.GalleryRef)
	if r.Kind == gallery.ArtifactApplication {
		b = append(b, applicationMark...)
	}
	return text(b, r.Image.Fold())
}

func versionKey(r gallery.VersionRef) []byte {
	b := imageKey(r.ImageRef)
	b = binary.BigEndian.AppendUint32(b, r.Version.Major)
	b = binary.BigEndian.AppendUint32(b, r.Version.Minor)
	return binary.BigEndian.AppendUint32(b, r.Version.Patch)
}

func identifierKey(i *gallery.Image) []byte {
	if i.Ref.Kind != gallery.ArtifactImage {
		return nil
	}
	f := i.Identifier.Fold()
	return append(galleryKey(i.Ref.GalleryRef), key(f.Publisher, f.Offer, f.SKU)...)
}

func replicaKey(k gallery.ReplicaKey) []byte {
	return binary.BigEndian.AppendUint32(append(key(string(k.Disk)), key(string(k.Region))...), uint32(k.Slot))
}

func limitKey(k gallery.LimitKey) []byte {
	return key(string(k.From), string(k.To), string(k.FromNode), string(k.ToNode))
}

func pairKey(p gallery.RegionPair) []byte { return key(string(p.A), string(p.B)) }

func repositoryKey(k gallery.RepositoryKey) []byte {
	return text(binary.BigEndian.AppendUint32(key(string(k.Store)), uint32(k.Slot)), k.Domain)
}

func tombstoneKey(t *gallery.Tombstone) []byte {
	return append(number(repositoryKey(t.Repository), t.Index), key(t.Disk)...)
}

func groupKey(r gallery.GroupRef) []byte { return text(key(string(r.Subscription)), r.Group.Fold()) }

func snapshotKey(r gallery.SnapshotRef) []byte {
	return text(text(groupKey(r.GroupRef), r.Kind), r.Name.Fold())
}

// scopeKey returns the key prefix of everything at or below a scope. It ends with a slash, so only whole segments
// match.
func scopeKey(scope string) []byte {
	s := gallery.FoldScope(scope)
	if s != gallery.RootScope {
		s += "/"
	}
	return []byte(s)
}

// atScopeKey returns the key prefix of everything at exactly this scope.
func atScopeKey(scope string) []byte { return append(scopeKey(scope), 0) }

func assignmentKey(scope string, id gallery.AssignmentID) []byte { return text(atScopeKey(scope), id) }

// The first byte of an open operation's index key says what kind of resource it waits for.
const (
	waitsForVersion  = 'v'
	waitsForSnapshot = 's'
	waitsForGroup    = 'g'
)

func operationWaits(o *gallery.Operation) []byte {
	switch {
	case !o.Open():
		return nil
	case o.Version != nil:
		return append([]byte{waitsForVersion}, versionKey(*o.Version)...)
	case o.Snapshot != nil:
		return append([]byte{waitsForSnapshot}, snapshotKey(*o.Snapshot)...)
	case o.Group != nil:
		return append([]byte{waitsForGroup}, groupKey(*o.Group)...)
	}
	return []byte{0}
}

func number(b []byte, n uint64) []byte { return binary.BigEndian.AppendUint64(b, n) }

// appendTime appends a time so that keys sort chronologically. Times in the state are never before 1970.
func appendTime(b []byte, t time.Time) []byte { return number(b, uint64(t.UnixMilli())) }
