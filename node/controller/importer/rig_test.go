package importer

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"testing"
	"time"

	v1 "loggia/api/v1"
	"loggia/blobstore"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/outgoing"
	"loggia/node/controller/controllertest"
	"loggia/node/nodetest"
	"loggia/node/status"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/codec"
	"loggia/transfer/manifest"
	"loggia/transfer/publish"
)

const (
	here = gallery.RegionName("b")
	imp1 = gallery.ImportID("00000000-0000-4000-8000-000000000011")
	imp2 = gallery.ImportID("00000000-0000-4000-8000-000000000012")
)

var (
	self = controllertest.Node(1)
	ref  = gallery.SnapshotRef{GroupRef: gallery.GroupRef{Subscription: controllertest.Subscription, Group: gallery.DefaultGroup}, Name: "snap"}
)

// rig runs the importer of node 1. Its uploads are recorded in the cluster state, and their content is discarded.
type rig struct {
	*controllertest.Cluster
	fetch  func(i *gallery.Import) (File, error)
	stored func(id gallery.DiskID) (File, error)
	live   *status.Registry

	mu       sync.Mutex
	requests map[string]v1.UploadRequest
	granted  map[string]*command.UploadGranted
	done     []string // accepted reports, in order
}

func newRig(t *testing.T) *rig {
	r := &rig{Cluster: controllertest.NewCluster(t, time.Now, 1, command.CurrentVersion),
		live:     status.NewRegistry(nodetest.Clock(time.Now)),
		requests: map[string]v1.UploadRequest{}, granted: map[string]*command.UploadGranted{}}
	r.After = r.record
	return r
}

func (r *rig) record(c command.Command, err error) {
	if err != nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	root := func(id gallery.UploadID) string { return r.View().Disk(gallery.DiskID(id)).Root.String() }
	switch c := c.(type) {
	case *command.SnapshotComplete:
		r.done = append(r.done, "snapshot "+root(c.Upload))
	case *command.SnapshotFail:
		r.done = append(r.done, "failed "+string(c.Reason))
	case *command.VersionImported:
		r.done = append(r.done, string(c.Import)+" "+root(c.Upload))
	}
}

// snapshot creates a snapshot that waits for its disk.
func (r *rig) snapshot(i gallery.Import) {
	r.T.Helper()
	r.Do(&command.SnapshotPut{Snapshot: gallery.Snapshot{Ref: ref, Tenant: controllertest.Tenant, Location: here, Import: &i}})
}

func (r *rig) start() (stop func()) {
	dec, err := codec.NewDecoder(1)
	r.Must(err)
	r.T.Cleanup(dec.Close)
	return r.Start(New(Options{Self: self, Region: here, State: r.Machine, Uploads: r, Reports: r, Fetch: fetcher{r}, Live: r.live,
		Nodes: controllertest.Liveness(func(gallery.NodeID) bool { return true }),
		Disk:  func(_ context.Context, id gallery.DiskID) (File, error) { return r.stored(id) },
		Pool:  buffer.New(64 << 20), Zstd: dec, TempDir: r.T.TempDir(), Log: slog.New(slog.DiscardHandler)}).Run)
}

func (r *rig) reports() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return fmt.Sprint(r.done)
}

// file is a File in memory.
type file struct {
	*bytes.Reader
	identity string
}

func of(b []byte) (File, error) {
	return file{bytes.NewReader(b), chunk.Hash(b).String()}, nil
}

func (file) Close() error       { return nil }
func (f file) Identity() string { return f.identity }

// broken is a file whose reads fail halfway.
type broken struct{ file }

func (b broken) ReadAt(p []byte, off int64) (int, error) {
	if middle := b.Size() / 2; off <= middle && off+int64(len(p)) > middle {
		return 0, blobstore.ErrUnavailable
	}
	return b.file.ReadAt(p, off)
}

// Open implements Fetcher.
func (r fetcher) Open(_ context.Context, i *gallery.Import, _ string, _ outgoing.Progress) (Fetched, error) {
	f, err := r.fetch(i)
	if err != nil {
		return nil, err
	}
	if f, ok := f.(Fetched); ok {
		return f, nil
	}
	return steady{f}, nil
}

// steady is a source that never changes.
type steady struct{ File }

func (steady) Identity() string { return "" }

type fetcher struct{ *rig }

// root returns the manifest root of some content.
func (r *rig) root(b []byte) string {
	res, err := publish.Root(r.T.Context(), plain(b), publish.Options{Pool: buffer.New(64 << 20), Workers: 2, TempDir: r.T.TempDir()})
	if err != nil {
		r.T.Fatal(err)
	}
	return res.Root.String()
}

// plain is a disk without information about holes.
type plain []byte

func (p plain) Size() int64                                              { return int64(len(p)) }
func (p plain) ReadAt(b []byte, off int64) (int, error)                  { return bytes.NewReader(p).ReadAt(b, off) }
func (p plain) NextData(off int64) (int64, int64, error)                 { return off, p.Size(), nil }
func (r *rig) Known(context.Context, string, func(chunk.ID) error) error { return nil }
func (r *rig) Abandon(context.Context, string) error                     { return nil }
func (r *rig) Spans(context.Context, string, func(manifest.SpanRef) error) error {
	return nil
}

func (r *rig) Batch(_ context.Context, _ string, _ int, body io.Reader) error {
	_, err := io.Copy(io.Discard, body)
	return err
}

func (r *rig) Take(_ context.Context, q v1.UploadRequest) (v1.Upload, error) { return r.Get(q.ID) }

func (r *rig) Get(id string) (v1.Upload, error) {
	row := r.View().Upload(gallery.UploadID(id))
	if row == nil {
		return v1.Upload{}, &gallery.Error{Kind: gallery.ErrNotFound}
	}
	return v1.Upload{ID: id, State: string(row.State), Size: row.Size}, nil
}

func (r *rig) Open(ctx context.Context, q v1.UploadRequest) (v1.Upload, error) {
	if known, err := r.Get(q.ID); err == nil {
		return known, nil
	}
	res, err := r.Report(ctx, &command.UploadOpen{ID: gallery.UploadID(q.ID), Domain: gallery.DomainOf(controllertest.Tenant),
		Region: here, Store: controllertest.Store(2), Node: self, Content: gallery.ContentKind(q.Kind), Size: q.Size,
		Lease: controllertest.Lease, Life: 24 * time.Hour})
	if err != nil {
		return v1.Upload{}, err
	}
	r.mu.Lock()
	r.requests[q.ID], r.granted[q.ID] = q, res.Value.(*command.UploadGranted)
	r.mu.Unlock()
	return r.Get(q.ID)
}

func (r *rig) Commit(ctx context.Context, id string, c v1.UploadCommit) (v1.Upload, error) {
	root, err := digest.Parse(c.Root)
	if err != nil {
		return v1.Upload{}, err
	}
	r.mu.Lock()
	granted := r.granted[id]
	r.mu.Unlock()
	if _, err := r.Report(ctx, controllertest.Completion(granted, gallery.DiskID(id), root)); err != nil {
		return v1.Upload{}, err
	}
	return r.Get(id)
}

func (fetcher) MaxSize() int64 { return 0 }

// sizeLimit is a Fetcher for tests that open no URL.
type sizeLimit struct {
	Fetcher
	max int64
}

func (l sizeLimit) MaxSize() int64 { return l.max }
