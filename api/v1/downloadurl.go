package v1

import "time"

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
