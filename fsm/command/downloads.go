package command

import (
	"time"

	"loggia/gallery"
	"loggia/internal/feature"
)

// KindDownloadReport is the kind of DownloadReport.
const KindDownloadReport Kind = 570

const (
	// DownloadsSince is the cluster version from which downloads are counted.
	DownloadsSince = feature.DownloadCounts
	// MaxDownloadEntries limits one DownloadReport.
	MaxDownloadEntries = 100
)

func downloadDefs() []Def {
	return from(DownloadsSince, report[DownloadReport, *DownloadReport, noValue](KindDownloadReport, "download.report"))
}

// DownloadReport adds the downloads that a node has served. Entries of purged versions are ignored.
type DownloadReport struct {
	Batch   uint64          `cbor:"1,keyasint"` // random; the same when the report is sent again
	Entries []DownloadEntry `cbor:"2,keyasint"`
}

// DownloadEntry is the use of one version since the node's previous report.
type DownloadEntry struct {
	Version   gallery.VersionRef `cbor:"1,keyasint"`
	Published time.Time          `cbor:"2,keyasint"` // distinguishes the version from a later one with the same number
	Count     uint32             `cbor:"3,keyasint,omitempty"`
	Last      time.Time          `cbor:"4,keyasint"`
}

func (*DownloadReport) Kind() Kind { return KindDownloadReport }

func (c *DownloadReport) Check() error {
	if len(c.Entries) > MaxDownloadEntries {
		return invalid("entries", "at most %d", MaxDownloadEntries)
	}
	return nil
}
