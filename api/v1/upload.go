package v1

import "time"

// TargetUploads is the target of the Unavailable error of a node whose upload slots are all taken. The node is healthy,
// and the upload keeps its position in the queue.
const TargetUploads = "uploads"

// UploadRequest opens an upload of one disk into the region of the node that receives it.
type UploadRequest struct {
	ID   string `json:"id"`             // UUID chosen by the client, which makes the request idempotent
	Size int64  `json:"size"`           // guest bytes
	Kind string `json:"kind,omitempty"` // disk (a multiple of 512, default) or blob
	// readable versions (g/i/v or g/i/v/lun) whose chunks need not be sent; null lets the node choose, [] means none
	Base []string `json:"base,omitzero"`
	// Target is the ARM id of the image version, application version or snapshot that the disk is for. The caller needs
	// the right to write it. If it is empty, the caller needs the right to write in the default group.
	Target string `json:"target,omitempty"`
	// EncryptionSet is the ARM id of the set that encrypts the disk. The caller needs the right to read it.
	EncryptionSet string `json:"encryptionSet,omitempty" omitted:"for the default encryption"`
	// Location is the home region that the target will have, if that is not the node's. Its quotas apply.
	Location string `json:"location,omitempty"`
	// Sample is the header Loggia-Sample: some chunks of the disk, by which the node chooses bases. It is optional.
	// If Base names versions, a sample makes the node add its own choice to them.
	Sample string `json:"-"`
	// StoredSize is the header Loggia-Stored-Size: the bytes that the disk takes in an empty store, or 0 if that is unknown.
	StoredSize int64 `json:"-"`
}

// Upload is the state of a disk upload.
type Upload struct {
	ID      string    `json:"id"`
	Region  string    `json:"region"`
	Node    string    `json:"node"`
	State   string    `json:"state"` // Open, Completed, Abandoned
	Size    int64     `json:"size"`
	Epoch   uint64    `json:"epoch"`
	Expires time.Time `json:"expires,omitzero"`
	Stored  int64     `json:"bytesDurable"`   // stored bytes that a resumed upload need not send again
	Disk    string    `json:"disk,omitempty"` // once Completed
	Root    string    `json:"root,omitempty"`
}

// UploadCommit completes an upload. The node refuses it unless Root equals the root that it computes itself.
type UploadCommit struct {
	Root   string `json:"root"`
	SHA256 string `json:"sha256,omitempty"` // flat digest of the disk, kept as given
}
