package recovery

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"

	"loggia/gallery"
	"loggia/node/activity"
)

// versionWithActivity is the layout of a backup that has segments of the activity log before the state.
// Each is length:u32, the file and its SHA-256. A length of 0 ends the list.
const versionWithActivity = 2

// writeSegments leaves out segments that no node can supply, so that lost events cannot prevent a backup.
func writeSegments(ctx context.Context, w io.Writer, log *activity.Log, segments []*gallery.ActivitySegment) error {
	for _, s := range segments {
		data, err := log.Segment(ctx, s)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			log.Logger.Warn("the backup lacks a part of the activity log", "error", err)
			continue
		}
		sum := sha256.Sum256(data)
		for _, part := range [][]byte{binary.BigEndian.AppendUint32(nil, uint32(len(data))), data, sum[:]} {
			if _, err := w.Write(part); err != nil {
				return err
			}
		}
	}
	return binary.Write(w, binary.BigEndian, uint32(0))
}

func readSegments(r io.Reader, keep func([]byte) error) error {
	for {
		var size uint32
		if err := binary.Read(r, binary.BigEndian, &size); err != nil || size == 0 {
			return short(err)
		}
		if size > uint32(activity.MaxSegmentSize) {
			return fmt.Errorf("%w: an activity log segment has %d bytes", ErrFormat, size)
		}
		data := make([]byte, size+sha256.Size)
		if _, err := io.ReadFull(r, data); err != nil {
			return short(err)
		}
		if sha256.Sum256(data[:size]) != [sha256.Size]byte(data[size:]) {
			return fmt.Errorf("%w: an activity log segment has a wrong checksum", ErrFormat)
		}
		if err := keep(data[:size]); err != nil {
			return err
		}
	}
}
