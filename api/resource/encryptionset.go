package resource

import "loggia/gallery"

// EncryptionSet is an encryption set with the data keys that it wraps.
type EncryptionSet struct {
	gallery.EncryptionSet
	DataKeys []DataKey
}

// DataKey is a region's copy of the data key of the set Owner.
type DataKey struct {
	gallery.RegionKey
	Owner gallery.EncryptionSetRef
}
