package client

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"loggia/api/v1"
	"loggia/gallery"
	"loggia/transfer/buffer"
	"loggia/transfer/publish"
)

// plain is a disk without information about holes.
type plain []byte

func (p plain) Size() int64                              { return int64(len(p)) }
func (p plain) ReadAt(b []byte, off int64) (int, error)  { return bytes.NewReader(p).ReadAt(b, off) }
func (p plain) NextData(off int64) (int64, int64, error) { return off, p.Size(), nil }

// An upload whose disk no longer exists is not resumed.
func TestEndedUploadIsNotResumed(t *testing.T) {
	for _, dead := range []v1.Upload{{State: "Abandoned"}, {State: "Completed", Disk: "removed"}} {
		c := clientOf(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodPost || !strings.HasSuffix(r.URL.Path, "/v1/uploads") {
				t.Errorf("%s %s", r.Method, r.URL.Path)
			}
			var q v1.UploadRequest
			if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
				t.Error(err)
			}
			out := dead
			if q.ID == "new" {
				out = v1.Upload{State: "Completed", Disk: "disk", Root: "root"}
			}
			w.Header().Set("Content-Type", "application/json")
			if err := json.NewEncoder(w).Encode(out); err != nil {
				t.Error(err)
			}
		}))
		ask := func(_ context.Context, fresh bool) (v1.UploadRequest, error) {
			if fresh {
				return v1.UploadRequest{ID: "new"}, nil
			}
			return v1.UploadRequest{ID: "old"}, nil
		}
		u, _, err := c.PublishDisk(t.Context(), ask, plain("disk"), publish.Options{Pool: buffer.New(64 << 20), TempDir: t.TempDir()}, func(string) {})
		if err != nil || u.Disk != "disk" {
			t.Errorf("%+v: %+v, %v", dead, u, err)
		}
	}
}

// An upload keeps waiting in the queue of a full node, however long that takes.
func TestUploadWaitsForAFullNode(t *testing.T) {
	for field, want := range map[string]bool{v1.TargetUploads: true, "": false} {
		_, told := v1.FromError(&gallery.Error{Kind: gallery.ErrUnavailable, Op: "upload", Field: field, Message: "try again later"})
		if err := v1.ToGallery(told); nodeFull(err) != want || !resumable(err) {
			t.Errorf("%+v: full %v", told, nodeFull(err))
		}
	}
}
