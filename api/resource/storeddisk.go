package resource

import (
	"loggia/gallery"
	"loggia/internal/digest"
)

// StoredDisk asks a node to make a disk from the data in one of its repositories. The caller's rights have been checked.
type StoredDisk struct {
	Upload     gallery.UploadID      `json:"upload"`
	Repository gallery.RepositoryKey `json:"repository"`
	Target     string                `json:"target"`
	Home       gallery.RegionName    `json:"home"`
	Content    gallery.ContentKind   `json:"content"`
	Size       int64                 `json:"size"`
	Root       digest.Digest         `json:"root"`
	SHA256     digest.Digest         `json:"sha256,omitzero"`
}
