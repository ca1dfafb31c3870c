package pull

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
)

// tree supplies the nodes of the disk's manifest to one walk.
type tree interface {
	manifest.Getter
	// end is called after the walk, and fails if the source has sent more than the manifest.
	end() error
	Close() error
}

// openTree requests the manifest, which gives the first measurement of the link, and reads its root into p.root. With a
// seed, only the leaves that it lacks will be fetched.
func (p *puller) openTree(ctx context.Context) (t tree, err error) {
	began := time.Now()
	parts, hasParts := p.src.(PartSource)
	if hasParts && p.o.Seed != nil {
		base, _ := p.o.Known.(manifest.Getter)
		p.remote, err = OpenRemoteTree(ctx, parts, p.o.Root, base)
		t = &partialTree{p.remote, &p.manifest}
	} else {
		stream := streamedTree{bytes: &p.manifest}
		stream.NodeReader, err = p.src.Tree(ctx)
		t = stream
	}
	p.link.RecordLatency(time.Since(began))
	if err != nil {
		return nil, fmt.Errorf("read manifest: %w", err)
	}

	if p.o.Nodes != nil {
		t = reportedTree{t, p.o.Nodes}
	}
	if p.root, err = manifest.Open(ctx, t, p.o.Root); err != nil {
		_ = t.Close()
		return nil, classify(err)
	}
	return t, nil
}

// streamedTree adapts a NodeReader to manifest.Getter. That works because a walk requests the nodes in the order in which
// manifest.Nodes sends them, and verifies each digest.
type streamedTree struct {
	NodeReader
	bytes *atomic.Int64
}

func (s streamedTree) Node(context.Context, chunk.ID) ([]byte, error) {
	b, err := s.Next()
	s.bytes.Add(int64(len(b)))
	if errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%w: the manifest is truncated", ErrVerification)
	}
	return b, err
}

// end ignores stream errors, because everything needed has arrived.
func (s streamedTree) end() error {
	if _, err := s.Next(); err == nil {
		return fmt.Errorf("%w: extra nodes after the end of the manifest", ErrVerification)
	}
	return nil
}

// partialTree is a RemoteTree that publishes its received bytes.
type partialTree struct {
	*RemoteTree
	bytes *atomic.Int64
}

func (t *partialTree) Node(ctx context.Context, id chunk.ID) ([]byte, error) {
	b, err := t.RemoteTree.Node(ctx, id)
	t.bytes.Store(t.Received())
	return b, err
}

func (*partialTree) end() error   { return nil }
func (*partialTree) Close() error { return nil }

// reportedTree passes the nodes of a tree to Options.Nodes.
type reportedTree struct {
	tree
	report manifest.PutFunc
}

func (t reportedTree) Node(ctx context.Context, id chunk.ID) ([]byte, error) {
	b, err := t.tree.Node(ctx, id)
	if err == nil && digest.Of(b) == id { // a wrong node is not passed on, and the walk rejects it
		err = t.report(ctx, id, b)
	}
	return b, err
}
