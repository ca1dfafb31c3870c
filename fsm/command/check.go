package command

import (
	"fmt"

	"loggia/gallery"
)

func invalid(field, rule string, args ...any) error {
	return &gallery.Error{Kind: gallery.ErrInvalid, Field: field, Message: fmt.Sprintf(rule, args...)}
}

func positive(field string, n uint64) error {
	if n == 0 {
		return invalid(field, "at least 1")
	}
	return nil
}

// checkID rejects an id that is not a UUID in canonical form.
func checkID[T ~string](field string, id T) error {
	if !gallery.ValidID(string(id)) {
		return invalid(field, "must be a lowercase UUID, such as 3f2b8c1e-5d4a-4b6f-9c7e-1a2b3c4d5e6f")
	}
	return nil
}

func checkRegion(field string, r gallery.RegionName) error {
	if n, err := gallery.ParseRegionName(string(r)); err != nil || n != r {
		return invalid(field, "must be a lowercase region name without spaces")
	}
	return nil
}

// first returns the first non-nil error.
func first(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

func checkRef(r gallery.GalleryRef) error {
	_, err := gallery.ParseGalleryName(string(r.Gallery))
	return first(checkID("subscription", r.Subscription), err)
}

func checkImageRef(r gallery.ImageRef) error {
	if !r.Kind.Valid() {
		return invalid("kind", "an image or an application")
	}
	if r.Kind == gallery.ArtifactApplication {
		_, err := gallery.ParseApplicationName(string(r.Image))
		return first(checkRef(r.GalleryRef), err)
	}
	_, err := gallery.ParseImageName(string(r.Image))
	return first(checkRef(r.GalleryRef), err)
}

func checkVersionRef(r gallery.VersionRef) error {
	if !r.Version.Valid() {
		return invalid("version", "each part must be 0 to %d", gallery.MaxVersionPart)
	}
	return checkImageRef(r.ImageRef)
}

func checkSlot(n int) error {
	if gallery.ClassOfSlot(n) == "" {
		return invalid("slot", "must be 1 to %d", gallery.MaxSlot)
	}
	return nil
}

func checkReplica(k gallery.ReplicaKey) error {
	return first(checkID("disk", k.Disk), checkRegion("region", k.Region), checkSlot(k.Final().Slot))
}

func checkRepository(k gallery.RepositoryKey) error {
	return first(checkID("store", k.Store), checkSlot(k.Slot), checkDomain(k.Domain))
}

// maxBytes bounds sizes so that sums never overflow.
const maxBytes = 1 << 56

func checkBytes(field string, n int64) error {
	if n < 0 || n > maxBytes {
		return invalid(field, "0 to %d bytes", int64(maxBytes))
	}
	return nil
}

// Precondition is checked in apply, before anything changes. The zero value always passes.
type Precondition struct {
	ETag   uint64 `cbor:"1,keyasint,omitempty"` // If-Match: the resource exists with this etag
	Exists bool   `cbor:"2,keyasint,omitempty"` // If-Match: *
	Absent bool   `cbor:"3,keyasint,omitempty"` // If-None-Match: *
}
