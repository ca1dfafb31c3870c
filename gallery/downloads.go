package gallery

import "time"

// Downloads records the use of one version. The row exists from the first download until the version is purged.
type Downloads struct {
	Version VersionRef `cbor:"1,keyasint"`
	Count   int64      `cbor:"2,keyasint,omitempty"`
	Last    time.Time  `cbor:"3,keyasint"`           // of any read, also one that continues a download
	Batch   uint64     `cbor:"4,keyasint,omitempty"` // ID of the last report, to ignore duplicates
}
