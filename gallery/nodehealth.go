package gallery

import "time"

// NodeHealth is what a node reports about its own machine.
type NodeHealth struct {
	LowDisk Capacity     `cbor:"1,keyasint,omitzero"` // of the data directory's file system; zero while it has room
	Backups BackupStatus `cbor:"2,keyasint,omitzero"` // zero if the node makes none
}

// BackupStatus describes a node's scheduled backups.
type BackupStatus struct {
	Destination string        `cbor:"1,keyasint,omitempty"`
	Interval    time.Duration `cbor:"2,keyasint,omitempty"`
	Last        int64         `cbor:"3,keyasint,omitempty"` // Unix time of the newest backup there; 0: none
	Error       string        `cbor:"4,keyasint,omitempty"` // of the last attempt
}
