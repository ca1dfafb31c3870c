package download

import (
	"bytes"
	"testing"
	"time"

	"loggia/api/fileserver"
	"loggia/blobstore/compose"
	"loggia/diskformat"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/data/stores"
	"loggia/transfer/buffer"
	"loggia/transfer/serve"
	"loggia/transfer/serve/servetest"
)

// storedAs publishes disks into one repository and opens the last one in each format.
func storedAs(t *testing.T, versions ...servetest.Disk) (*servetest.Region, map[diskformat.Output]fileserver.File) {
	region, s := servetest.In(t, servetest.Memory(), "00000001", 1), state.New()
	disk := &gallery.Disk{ID: "d", Domain: "00000001"}
	for _, content := range versions {
		disk.Root = region.Publish(content, servetest.Params()).Root
	}
	row := &gallery.Replica{Key: gallery.ReplicaKey{Disk: disk.ID, Region: "a", Slot: 1}, Domain: disk.Domain, Store: "s",
		State: gallery.ReplicaCompleted}
	tx := s.Begin(1, 1, time.Now())
	state.Put(tx, row)
	state.Put(tx, &gallery.Repository{Key: row.Repository(), Segments: stores.Segments(region.Live)})
	state.Put(tx, &gallery.Store{ID: "s", Region: "a", Name: "s", State: gallery.StoreOK})
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	pool := buffer.New(24 << 20)
	depot := stores.NewDepot(stores.DepotOptions{Cache: t.TempDir(), Pool: pool, Decoder: region.Decoder})
	t.Cleanup(func() { _ = depot.Close() })
	depot.Add("s", compose.Wrap(region.Store, compose.Options{}))
	reader := New(Options{Region: "a", State: s.View, Depot: depot, Serve: serve.Options{Pool: pool, Decoder: region.Decoder}})
	out := map[diskformat.Output]fileserver.File{}
	for _, format := range []diskformat.Output{diskformat.OutputRaw, diskformat.OutputQCOW2, diskformat.OutputVHD} {
		f, err := NewFiles(reader).open(t.Context(), &replicaSet{reader: reader, disk: disk}, format, time.Unix(1e9, 0))
		if err != nil {
			t.Fatal(err)
		}
		out[format] = f
	}
	return region, out
}

// checkFrames compares ReadFrames with ReadAt, and returns the number of bytes that stayed compressed.
func checkFrames(t *testing.T, region *servetest.Region, f fileserver.File, blockSize int) (passed int) {
	t.Helper()
	want := make([]byte, f.Size)
	if _, err := f.ReadAt(want, 0); err != nil {
		t.Fatal(err)
	}
	for off := 0; off < len(want); {
		p := bytes.Repeat([]byte{0xAA}, min(blockSize, len(want)-off))
		n, frames, err := f.ReadFrames(p, int64(off))
		if err != nil || n < 1 {
			t.Fatalf("at %d: %d bytes, %v", off, n, err)
		}
		end := 0
		for _, x := range frames {
			plain, err := region.Decoder.Decompress(make([]byte, 0, x.Length), p[x.Offset:][:x.Stored])
			if err != nil || len(plain) != x.Length || x.Offset < end {
				t.Fatalf("at %d: frame %+v after %d: %d bytes, %v", off, x, end, len(plain), err)
			}
			copy(p[x.Offset:], plain)
			passed, end = passed+x.Length, x.Offset+x.Length
		}
		if end > n || !bytes.Equal(p[:n], want[off:][:n]) {
			t.Fatalf("wrong bytes in the block of %d at %d", n, off)
		}
		off += n
	}
	return passed
}

func TestFramesDecodeToTheFile(t *testing.T) {
	r := servetest.Random(t)
	first := servetest.NewDisk(r, 9<<20)
	copy(first[3<<20:], first[100<<10:300<<10]) // chunks that occur twice in a block
	for _, versions := range [][]servetest.Disk{{first}, {first, servetest.Change(r, first, 12)}} {
		region, formats := storedAs(t, versions...)
		for _, f := range formats {
			checkFrames(t, region, f, 4<<20)
			checkFrames(t, region, f, 256<<10+r.IntN(1<<20))
		}
	}
}

func TestFramesOfAFirstVersionPassThrough(t *testing.T) {
	r := servetest.Random(t)
	text := make(servetest.Disk, 4<<20)
	for i := range text {
		text[i] = 'a' + byte(r.IntN(4))
	}
	region, formats := storedAs(t, text)
	for format, f := range formats {
		for _, blockSize := range []int{4 << 20, 768 << 10} {
			if passed := checkFrames(t, region, f, blockSize); passed != len(text) {
				t.Errorf("%s in blocks of %d: %d of %d bytes stayed compressed", format, blockSize, passed, len(text))
			}
		}
	}
}
