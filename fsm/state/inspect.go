package state

import (
	"bufio"
	"crypto/sha256"
	"fmt"
	"io"
	"time"

	"github.com/fxamacker/cbor/v2"

	"loggia/gallery"
)

// Summary describes a snapshot.
type Summary struct {
	Index    uint64           // of the last command
	Time     time.Time        // of the last command
	Versions uint64           // the number of versions
	Cluster  *gallery.Cluster // nil before bootstrap
}

// Inspect verifies a snapshot's layout and digest in constant memory. Unlike Read, it accepts the unknown tables and
// fields of a newer release. Every error wraps ErrSnapshot.
func Inspect(r io.Reader) (Summary, error) {
	in := &snapshotReader{r: bufio.NewReaderSize(r, 1<<16), h: sha256.New()}
	var h snapshotHeader
	record, err := in.headerRecord()
	if err == nil {
		err = cbor.Unmarshal(record, &h)
	}
	s := Summary{Index: h.Index, Time: h.Time}
	for _, t := range h.Tables {
		if t.Name == versions.name {
			s.Versions = t.Rows
		}
		for n := uint64(0); n < t.Rows && err == nil; n++ {
			if record, err = in.record(); err == nil && t.Name == clusters.name {
				err = cbor.Unmarshal(record, &s.Cluster)
			}
		}
	}
	if err == nil {
		err = in.end()
	}
	if err != nil {
		return Summary{}, fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	return s, nil
}
