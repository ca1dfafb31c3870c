package pull

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"testing"
	"testing/synctest"

	"loggia/transfer/chunk"
	"loggia/transfer/serve/servetest"
)

// lateTree holds back the last node of a manifest until release is closed.
type lateTree struct {
	*node
	nodes   *list
	release chan struct{}
}

func (l *lateTree) Tree(ctx context.Context) (NodeReader, error) {
	nodes, err := l.node.Tree(ctx)
	l.nodes, _ = nodes.(*list)
	return l, err
}

func (l *lateTree) Next() ([]byte, error) {
	if len(*l.nodes) == 1 {
		<-l.release
	}
	return l.nodes.Next()
}

func (l *lateTree) Close() error { return nil }

// The manifest of a disk with 1 TB has 1.4 GB. The bubble fails if the stream waits for all of it.
func TestStreamBeginsBeforeTheManifestEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		block := servetest.Solid(servetest.Random(t), 1<<20)
		g := rigOf(t, servetest.Disk(bytes.Repeat(block, 2*windowSize>>20)), servetest.Params())
		source := &lateTree{node: newNode(g.g, g.d), release: make(chan struct{})}
		r, w := io.Pipe()
		go func() {
			_, err := Stream(t.Context(), source, w, g.options())
			w.CloseWithError(err)
		}()
		first := make([]byte, 1)
		_, err := io.ReadFull(r, first)
		close(source.release)
		rest, restErr := io.ReadAll(r)
		if err := errors.Join(err, restErr); err != nil || !bytes.Equal(append(first, rest...), g.disk) {
			t.Errorf("got %d of %d bytes, %v", 1+len(rest), len(g.disk), err)
		}
	})
}

func TestStreamFailsWithItsManifest(t *testing.T) {
	g := newRig(t, 1<<20)
	for name, spoil := range map[string]func(list) list{
		"truncated": func(l list) list { return l[:len(l)-1] },
		"extended":  func(l list) list { return append(l, l[0]) },
	} {
		source := newNode(g.g, g.d)
		source.tree = spoil
		var got bytes.Buffer
		if _, err := Stream(t.Context(), source, &got, g.options()); !errors.Is(err, ErrVerification) || !bytes.HasPrefix(g.disk, got.Bytes()) {
			t.Errorf("%s: wrote %d bytes, %v", name, got.Len(), err)
		}
	}
}

func TestStream(t *testing.T) {
	g := scaledRig(t, 24<<20, 40<<20) // more data than one window
	var whole, partial bytes.Buffer
	p, err := Stream(t.Context(), newNode(g.g, g.d), &whole, g.options())
	if err := errors.Join(err, os.WriteFile(g.out, whole.Bytes(), 0o600)); err != nil || p.Done() != p.Total {
		t.Fatalf("%+v, %v", p, err)
	}
	g.check()

	damaged := newNode(g.g, g.d)
	damaged.alter = func(n int, stored []byte, refs []chunk.Ref, pass func([]byte, []chunk.Ref) error) error {
		if n > 2 {
			stored = stored[:len(stored)/2]
		}
		return pass(stored, refs)
	}
	_, err = Stream(t.Context(), damaged, &partial, g.options())
	if !errors.Is(err, ErrVerification) || !bytes.HasPrefix(whole.Bytes(), partial.Bytes()) {
		t.Errorf("damaged source: wrote %d bytes, %v; want only verified bytes and an error", partial.Len(), err)
	}
}
