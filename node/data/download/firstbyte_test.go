package download

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"loggia/blobstore"
	"loggia/diskformat"
	"loggia/transfer/chunk"
	"loggia/transfer/intake"
	"loggia/transfer/manifest"
	"loggia/transfer/serve/servetest"
)

// nodeCounter counts the reads of packs with tree nodes.
type nodeCounter struct {
	blobstore.Store
	reads atomic.Int64
}

func (c *nodeCounter) Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	if strings.Contains(key, "/m/") {
		c.reads.Add(1)
	}
	return c.Store.Get(ctx, key, off, n)
}

// repeatBlock stores a disk that has the content of a small one, of one cluster, once in every 512 MiB. Each tree node
// gets its own pack.
func repeatBlock(t *testing.T, region *servetest.Region, small chunk.ID, times int64) chunk.ID {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	view := region.View()
	root, err := manifest.Open(t.Context(), view, small)
	must(err)
	_, block, err := manifest.Leaves(view, root).Next(t.Context())
	must(err)

	params := chunk.DefaultParams()
	w := region.Writer(view)
	tree, err := manifest.NewBuilder(params, times*diskformat.QCOW2TableRange, func(ctx context.Context, id chunk.ID, node []byte) error {
		return errors.Join(w.PutNode(ctx, id, node), w.Flush(ctx))
	})
	must(err)
	for i := range times {
		var leaf manifest.Leaf
		leaf.AddHole(uint32(i * diskformat.QCOW2Cluster))
		leaf.Entries = append(leaf.Entries, block.Entries...)
		leaf.AddHole(uint32(int64(params.Span) - (i+1)*diskformat.QCOW2Cluster))
		_, err := tree.AddLeaf(t.Context(), i*diskformat.QCOW2TableRange/int64(params.Span), &leaf)
		must(err)
	}
	root, err = tree.Finish(t.Context())
	must(err)
	region.Finish(w, intake.Result{Root: root.ID(), Table: root.ID(), Size: root.Length})
	return root.ID()
}

// Feeds, download URLs and SAS URLs all serve these files.
func TestFirstBytesOfAFileNeedOneLeaf(t *testing.T) {
	content := servetest.Solid(servetest.Random(t), diskformat.QCOW2Cluster)
	for _, times := range []int64{4, 32} {
		for _, format := range formats {
			region := servetest.In(t, servetest.Memory(), plainDomain, 1)
			s := newStoredDisk(t, region, plainDomain)
			s.disk.Root = repeatBlock(t, region, region.Publish(content, servetest.Params()).Root, times)
			counter := &nodeCounter{Store: s.Store}
			s.Store = counter
			s.serve(0)

			got := make([]byte, 4*diskformat.QCOW2Cluster)
			if _, err := s.open(format).ReadAt(got, 0); err != nil || !bytes.Contains(got, content) {
				t.Fatalf("%s: wrong bytes; error: %v", format, err)
			}
			if n := counter.reads.Load(); n != 3 {
				t.Errorf("%s of %d leaves: read %d tree nodes, want the root, its child and a leaf", format, times, n)
			}
		}
	}
}
