package machine

import (
	"strings"

	"loggia/gallery"
)

// scopeNames holds the names in a resource id, in lower case. Which of the references is valid depends on depth and collection.
type scopeNames struct {
	depth      int    // the number of segments
	collection string // galleries, snapshots, disks or images
	group      gallery.GroupRef
	snapshot   gallery.SnapshotRef
	version    gallery.VersionRef
	badVersion error // why the last segment is not a version number
}

func parseScope(scope string) (n scopeNames) {
	// /subscriptions/2/resourceGroups/4/providers/Microsoft.Compute/galleries/8/images/10/versions/12
	var part [14]string
	n.depth = copy(part[:], strings.Split(gallery.FoldScope(scope), "/")) - 1
	n.collection = part[7]
	n.group = gallery.GroupRef{Subscription: gallery.SubscriptionID(part[2]), Group: gallery.GroupName(part[4])}
	n.snapshot = gallery.SnapshotRef{GroupRef: n.group, Name: gallery.SnapshotName(part[8])}
	switch n.collection {
	case "disks":
		n.snapshot.Kind = gallery.ManagedDisk
	case "images":
		n.snapshot.Kind = gallery.ManagedImage
	}
	n.version.Subscription = n.group.Subscription
	n.version.Gallery, n.version.Image = gallery.GalleryName(part[8]), gallery.ImageName(part[10])
	n.version.Version, n.badVersion = gallery.ParseVersion(part[12])
	if part[9] == "applications" {
		n.version.Kind = gallery.ArtifactApplication
	}
	return n
}
