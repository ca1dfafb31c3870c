package machine_test

import (
	"fmt"
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
)

// At cluster version 9, a command that breaks two rules must report the same error as the released binary.
func TestQuotaOrderByClusterVersion(t *testing.T) {
	for clusterVersion, duplicateKind := range map[uint32]gallery.Kind{9: gallery.ErrConflict, 10: gallery.ErrQuota} {
		r := newHarness(t)
		r.bootstrapAt(clusterVersion, "a", "b")
		for n := 1; n < gallery.MaxDefinitions; n++ {
			r.do(&command.ImagePut{Image: image(fmt.Sprint("i", n), "a")})
		}
		duplicate, expired := image("extra", "a"), image("extra", "a")
		duplicate.Identifier.SKU, expired.EndOfLife = "debian", r.now.Add(-time.Hour)
		r.refuse(duplicateKind, &command.ImagePut{Image: duplicate})
		r.refuse(gallery.ErrQuota, &command.ImagePut{Image: expired})
		r.do(&command.ImagePut{Image: image("debian", "a")})
		r.do(&command.ImagePut{Image: image("extra", "b")})

		put := func(n int) command.Command {
			return &command.GalleryPut{Gallery: gallery.Gallery{Ref: galleryRef(fmt.Sprint("g", n)), Tenant: tenant,
				ResourceGroup: gallery.DefaultGroup, Location: "b"}}
		}
		for n := range gallery.MaxGalleries {
			r.do(put(n))
		}
		r.refuse(gallery.ErrQuota, put(gallery.MaxGalleries))
	}
}

func TestAdmissionCoversAnyResourceInADeletingGroup(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a")
	d := r.publish(1, 1)
	for n := range command.MaxGroupSweep + 1 {
		r.do(&command.VersionPut{Version: version(n, d, "a", "a")})
	}
	group := gallery.GroupRef{Subscription: sub, Group: gallery.DefaultGroup}
	r.do(&command.GroupDelete{Ref: group})
	r.refuse(gallery.ErrDeleting, &command.AssignmentPut{Assignment: gallery.RoleAssignment{ID: id[gallery.AssignmentID](1, 1),
		Tenant: tenant, Scope: group.Scope(), Principal: principalID(1), Role: id[gallery.RoleID](1, 1)}})
	r.do(&command.VersionDelete{Ref: versionRef(command.MaxGroupSweep)})
}
