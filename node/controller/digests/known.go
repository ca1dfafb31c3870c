package digests

import (
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feedformat"
)

// knownDigests returns the digests of a version's disk that another version has already. The Incus fingerprint depends
// on the version, so it is never known.
//
// The other version must have the same disk, or the same content in the same gallery. The speed of a listing would
// otherwise tell a publisher what other galleries hold.
func knownDigests(v *state.View, row *gallery.ImageVersion, id gallery.DiskID) (known feedformat.Digests, parts feedformat.Parts) {
	disk := v.Disk(id)
	if disk == nil {
		return known, 0
	}
	for twin := range v.DisksWithContent(disk.Domain, disk.Root) {
		for _, other := range v.VersionsOfDisk(twin.ID) {
			digests := v.FeedDigests(other.Ref)
			related := twin.ID == id || v.Gallery(other.Ref.GalleryRef) == v.Gallery(row.Ref.GalleryRef)
			if !related || !digests.Complete() {
				continue
			}
			for _, file := range digests.Files {
				if file.Disk != twin.ID {
					continue
				}
				known, parts = feedformat.Digests{Size: file.Size, SHA256: file.SHA256, SHA512: file.SHA512}, feedformat.FileSums
				if file.LUN == gallery.LUNOS {
					known.Layer = digests.Layer
					return known, parts | feedformat.LayerSum
				}
			}
		}
	}
	return known, parts
}
