package v1

import "time"

// BootHint is the order in which a boot read one disk of a version.
type BootHint struct {
	LUN      int       `json:"lun"`               // -1 is the OS disk
	Root     string    `json:"root"`              // of the disk that was read
	Order    []byte    `json:"order,omitempty"`   // at most 24 KiB, as loggia nbd --record encodes it
	Recorded time.Time `json:"recorded,omitzero"` // read-only
}
