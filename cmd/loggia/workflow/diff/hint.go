package diff

import (
	"context"
	"fmt"

	"loggia/api/v1"
	"loggia/internal/printable"
)

// Rebuild describes a disk that was compared with an earlier one, in bytes.
type Rebuild struct {
	Data       int64 // without holes
	New        int64 // the part of Data that the earlier disk lacks
	Compressed int64 // the size of New after compression
}

// sharesLittle reports whether at least 32 MiB and 25% of the data are new.
func (r Rebuild) sharesLittle() bool { return r.New >= 32<<20 && 4*r.New >= r.Data }

// Hint returns one line of advice if much of the disk is new and compresses by less than 25%, and otherwise "".
func (r Rebuild) Hint() string {
	if !r.sharesLittle() || 4*r.Compressed < 3*r.New {
		return ""
	}
	return fmt.Sprintf("hint: %s of %s is new and hardly compresses, as with archives, encryption or untrimmed free space; "+
		"see docs/reference/performance.md#build-images-that-share-data", printable.Size(r.New), printable.Size(r.Data))
}

// Statuses reads the replicas of a version. *client.Client implements it.
type Statuses interface {
	VersionStatus(ctx context.Context, g, i, v string) (v1.VersionStatus, error)
}

// Hint returns the first Rebuild.Hint of the changed disks, or "". to is the report's second version.
func (r Report) Hint(ctx context.Context, cl Statuses, to v1.Version) string {
	for _, d := range r.Disks {
		if d.Change != "changed" || d.Bytes == nil {
			continue
		}
		rebuild := Rebuild{Data: d.Bytes.Added + d.Bytes.Shared, New: d.Bytes.Added}
		if !rebuild.sharesLittle() {
			continue
		}
		status, err := cl.VersionStatus(ctx, to.Gallery, to.Image, to.Name)
		if err != nil {
			return "" // the report is complete without advice
		}
		rebuild.Compressed = compressedAddition(status, d)
		if hint := rebuild.Hint(); hint != "" {
			return hint
		}
	}
	return ""
}

// compressedAddition estimates the compressed size of a disk's added data, which manifests do not record. It is at least
// what the shared data cannot account for. A transfer that found much of the disk in place gives a better figure.
func compressedAddition(status v1.VersionStatus, d Disk) (bytes int64) {
	for _, region := range status.Regions {
		for _, p := range region.Replicas {
			if p.LUN != d.LUN {
				continue
			}
			bytes = max(bytes, p.Compressed-d.Bytes.Shared)
			if p.Have > d.Bytes.Shared/10 && p.Sent <= d.Bytes.Added {
				bytes = max(bytes, p.Sent)
			}
		}
	}
	return bytes
}
