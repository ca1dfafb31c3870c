package v1

import "time"

// FeedRequest creates a feed. Its name is unique in the tenant.
type FeedRequest struct {
	Name      string   `json:"name"`
	Gallery   string   `json:"gallery"`
	Images    []string `json:"images,omitempty"` // empty for all, including future ones
	Anonymous bool     `json:"anonymous"`
	Gzip      bool     `json:"gzip"` // compress for clients that accept gzip but not zstd
}

// Feed is a read-only view of a gallery. Its URLs name the node that received the request.
type Feed struct {
	FeedRequest
	Subscription string `json:"subscription"`
	FilesURL     string `json:"filesUrl"`
	Registry     string `json:"registry"` // HOST/FEED, to which clients append /IMAGE:TAG
	// SimplestreamsURL of a private feed contains a secret of its own, which reads only simplestreams and no encrypted
	// version. It and Secret are absent from lists, and for callers who may not share the gallery.
	SimplestreamsURL string `json:"simplestreamsUrl,omitempty"`
	Secret           string `json:"secret,omitempty"`
	// Versions counts the versions that have their digests. PendingVersions counts those that are not listed until they do.
	Versions        int       `json:"versions"`
	PendingVersions int       `json:"pendingVersions"`
	Failure         string    `json:"failure,omitempty"` // why the digests of one pending version could not be computed
	Created         time.Time `json:"created"`
	CreatedBy       string    `json:"createdBy,omitempty"`
	Rotated         time.Time `json:"rotated,omitzero"`
}

// SignatureParam is the query parameter that replaces the bearer token in a download URL. Its value is ID.SIGNATURE.
const SignatureParam = "sig"

// DownloadURLRequest creates a download URL.
type DownloadURLRequest struct {
	Disk       string `json:"disk,omitempty"`       // os or a LUN; default: the OS disk, or an application's package
	Format     string `json:"format,omitempty"`     // raw (default), qcow2 or vhd
	TTLSeconds int64  `json:"ttlSeconds,omitempty"` // default 1 hour, at most 7 days
}

// DownloadURL gives access to one disk without a token. Lists omit URL and SHA256URL.
type DownloadURL struct {
	ID        string    `json:"id"`
	URL       string    `json:"url,omitempty"`
	SHA256URL string    `json:"sha256Url,omitempty"` // returns one line for sha256sum -c
	Version   string    `json:"version"`             // never "latest"
	File      string    `json:"file"`
	CreatedBy string    `json:"createdBy"`
	Created   time.Time `json:"created"`
	Expires   time.Time `json:"expires"`
}
