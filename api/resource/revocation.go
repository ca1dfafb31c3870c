package resource

import (
	v1 "loggia/api/v1"
	"loggia/gallery"
)

// Revocation converts a revocation, which may be nil. byName is the name of the principal that has revoked, if it is known.
func Revocation(r *gallery.Revocation, byName string) *v1.Revocation {
	if r == nil {
		return nil
	}
	return &v1.Revocation{Reason: r.Reason, By: r.By, ByName: byName, Time: r.Time}
}
