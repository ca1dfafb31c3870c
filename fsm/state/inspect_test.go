package state

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"errors"
	"testing"
)

// newerSnapshot has a table and fields that this release does not know.
func newerSnapshot(t testing.TB) []byte {
	var b bytes.Buffer
	out := &hashingWriter{w: bufio.NewWriter(&b), h: sha256.New()}
	out.write([]byte(snapshotMagic + "\x00\x01"))
	header := map[int]any{1: 7, 5: []tableCount{{clusters.name, 1}, {versions.name, 1}, {"future", 1}}, 99: true}
	row := map[int]any{1: "id", 99: true}
	if err := errors.Join(out.record(header), out.record(row), out.record(row), out.record(row), out.w.Flush()); err != nil {
		t.Fatal(err)
	}
	return out.h.Sum(b.Bytes())
}

func TestInspectAcceptsANewerRelease(t *testing.T) {
	s, err := Inspect(bytes.NewReader(newerSnapshot(t)))
	if err != nil || s.Index != 7 || s.Versions != 1 || s.Cluster.ID != "id" {
		t.Errorf("%+v, %v", s, err)
	}
}

func FuzzInspect(f *testing.F) {
	f.Add(newerSnapshot(f))
	f.Fuzz(func(t *testing.T, b []byte) {
		_, err := Inspect(bytes.NewReader(b))
		if end := len(b) - sha256.Size; err == nil && sha256.Sum256(b[:end]) != [sha256.Size]byte(b[end:]) {
			t.Error("a wrong digest was accepted")
		}
	})
}
