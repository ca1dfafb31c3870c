package state

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
)

// A snapshot with a valid trailing digest is still rejected if its rows do not match the state hash in its header.
func TestSnapshotWithWrongStateHashIsRejected(t *testing.T) {
	s := New()
	tx := s.Begin(7, 1, time.Unix(1, 0))
	Put(tx, &gallery.Region{Name: "a"})
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if err := s.View().Write(&b); err != nil {
		t.Fatal(err)
	}
	const head = len(snapshotMagic) + 2
	n := head + 4 + int(binary.BigEndian.Uint32(b.Bytes()[head:]))
	var h snapshotHeader
	if err := command.Unmarshal(b.Bytes()[head+4:n], &h); err != nil {
		t.Fatal(err)
	}
	for _, off := range []uint64{0, 1} {
		changed := h
		changed.Sum = append([]uint64{h.Sum[0] + off}, h.Sum[1:]...)
		record, err := command.Marshal(&changed)
		if err != nil {
			t.Fatal(err)
		}
		out := binary.BigEndian.AppendUint32(append([]byte(nil), b.Bytes()[:head]...), uint32(len(record)))
		out = append(append(out, record...), b.Bytes()[n:b.Len()-sha256.Size]...)
		sum := sha256.Sum256(out)
		if _, err := Read(bytes.NewReader(append(out, sum[:]...))); (err == nil) != (off == 0) || err != nil && !errors.Is(err, ErrSnapshot) {
			t.Errorf("hash moved by %d: %v", off, err)
		}
	}
}
