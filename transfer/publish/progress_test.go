package publish

import (
	"bytes"
	"testing"

	"loggia/diskformat"
	"loggia/transfer/buffer"
)

func TestProgressCountsAllocatedBytes(t *testing.T) {
	data := bytes.NewReader(bytes.Repeat([]byte("data"), 3<<20))
	disk, err := diskformat.Blob(diskformat.Assemble(4<<30, diskformat.Piece{At: 62 << 20, Length: data.Size(), Source: data}))
	if err != nil {
		t.Fatal(err)
	}
	var last Progress
	_, err = Root(t.Context(), disk, Options{Pool: buffer.New(64 << 20), Workers: 1, TempDir: t.TempDir(), Progress: func(p Progress) {
		pastData := p.BytesRead >= 128<<20
		if p.Allocated != data.Size() || p.AllocatedRead < last.AllocatedRead || pastData && p.AllocatedRead != p.Allocated {
			t.Errorf("progress from %+v to %+v", last, p)
		}
		last = p
	}})
	if err != nil || last.AllocatedRead != data.Size() {
		t.Errorf("ended at %+v, %v", last, err)
	}
}
