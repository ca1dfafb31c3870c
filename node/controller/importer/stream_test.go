package importer

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"log/slog"
	"math"
	"strings"
	"testing"
	"testing/iotest"

	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/transfer/buffer"
)

// abandoning is the rig's uploads, with Abandon.
type abandoning struct{ *rig }

func (a abandoning) Abandon(ctx context.Context, id string) error {
	_, err := a.Report(ctx, &command.UploadAbandon{ID: gallery.UploadID(id)})
	return err
}

func (r *rig) streams() *Streams {
	return NewStreams(New(Options{Self: self, Region: here, State: r.Machine, Uploads: abandoning{r}, Pool: buffer.New(64 << 20),
		Fetch: sizeLimit{max: 1 << 20}, TempDir: r.T.TempDir(), Log: slog.New(slog.DiscardHandler)}))
}

func bootSector(size int) []byte {
	disk := bytes.Repeat([]byte{1, 2, 3, 4}, size/4)
	disk[510], disk[511] = 0x55, 0xaa
	return disk
}

func gzipped(t *testing.T, content []byte) io.Reader {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	if _, err := w.Write(content); errors.Join(err, w.Close()) != nil {
		t.Fatal(err)
	}
	return &out
}

var diskUpload = v1.UploadRequest{Kind: string(gallery.ContentDisk)}

func TestStreamIsDecodedAndStored(t *testing.T) {
	r, disk := newRig(t), bootSector(64<<10)
	uploads, err := r.streams().Ingest(t.Context(), diskUpload, gallery.ImportOptions{}, gzipped(t, disk), -1)
	if err != nil || len(uploads) != 1 {
		t.Fatal(uploads, err)
	}
	if got := r.View().Disk(gallery.DiskID(uploads[0].ID)).Root.String(); got != r.root(disk) {
		t.Errorf("stored %s, want %s", got, r.root(disk))
	}
}

func TestRefusedStreamLeavesNothing(t *testing.T) {
	r := newRig(t)
	streams, disk := r.streams(), bootSector(64<<10)
	for _, x := range []struct {
		body     io.Reader
		size     int64
		checksum string
		kind     gallery.Kind
		text     string
	}{
		{body: strings.NewReader(""), kind: gallery.ErrInvalid, text: "empty"},
		{body: strings.NewReader("<!doctype html><html>Not found</html>"), kind: gallery.ErrInvalid, text: "HTML"},
		{body: bytes.NewReader(disk), checksum: "sha256:" + strings.Repeat("0", 64), kind: gallery.ErrInvalid, text: "checksum mismatch"},
		{body: gzipped(t, bootSector(2<<20)), kind: gallery.ErrInvalid, text: "more than 1048576 bytes"},
		{body: io.MultiReader(bytes.NewReader(disk), iotest.ErrReader(io.ErrUnexpectedEOF)), kind: gallery.ErrInvalid, text: "incomplete"},
		{body: iotest.ErrReader(errors.New("the body was read")), size: math.MaxInt64, kind: gallery.ErrLimit, text: "scratch space"},
	} {
		_, err := streams.Ingest(t.Context(), diskUpload, gallery.ImportOptions{Checksum: x.checksum}, x.body, x.size)
		if !errors.Is(err, x.kind) || !strings.Contains(err.Error(), x.text) {
			t.Errorf("got %v, want %s with %q", err, x.kind, x.text)
		}
	}
	if open := r.View().OpenUploadsOfNode(self); len(open) > 0 || streams.active > 0 {
		t.Errorf("%d uploads and %d streams are left", len(open), streams.active)
	}
}
