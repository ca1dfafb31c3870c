package diff

import (
	"context"
	"io"
	"strings"
	"testing"

	"loggia/api/v1"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
	"loggia/transfer/pull"
)

const letterBytes = 4096

// letterManifests treats each letter of a disk's root as a chunk of letterBytes. A "|" starts the next span.
type letterManifests struct {
	err    error
	opened []*pull.RemoteTree
}

func (m *letterManifests) Manifest(ctx context.Context, _ v1.Version, d v1.Disk) (*pull.RemoteTree, error) {
	if m.err != nil {
		return nil, m.err
	}
	params := chunk.Params{Algorithm: chunk.FastCDC1, Min: letterBytes, Average: letterBytes, Max: letterBytes, HoleBlock: 4096, Span: 1 << 20}
	spans := strings.Split(d.Root, "|")
	source := &partSource{nodes: map[chunk.ID][]byte{}}
	builder, err := manifest.NewBuilder(params, int64(len(spans))<<20, source.put)
	if err != nil {
		return nil, err
	}
	for span, letters := range spans {
		var leaf manifest.Leaf
		for _, letter := range []byte(letters) {
			leaf.AddChunk(chunk.Ref{ID: chunk.ID{letter}, Length: letterBytes})
		}
		if rest := 1<<20 - len(letters)*letterBytes; rest > 0 {
			leaf.AddHole(uint32(rest))
		}
		if _, err := builder.AddLeaf(ctx, int64(span), &leaf); err != nil {
			return nil, err
		}
	}
	if source.root, err = builder.Finish(ctx); err != nil {
		return nil, err
	}
	tree, err := pull.OpenRemoteTree(ctx, source, source.root.ID(), nil)
	m.opened = append(m.opened, tree)
	return tree, err
}

// partSource serves a manifest from memory.
type partSource struct {
	nodes map[chunk.ID][]byte
	root  manifest.Root
}

func (s *partSource) put(_ context.Context, id chunk.ID, node []byte) error {
	s.nodes[id] = append([]byte(nil), node...)
	return nil
}

func (s *partSource) Node(_ context.Context, id chunk.ID) ([]byte, error) { return s.nodes[id], nil }

func (s *partSource) Outline(ctx context.Context, _ int64, read func(pull.NodeReader) error) error {
	var response nodeList
	if err := manifest.Outline(ctx, s, s.root, response.add); err != nil {
		return err
	}
	return read(&response)
}

func (s *partSource) Leaves(ctx context.Context, spans []int64, read func(pull.NodeReader) error) error {
	var response nodeList
	if err := manifest.LeafNodes(ctx, s, s.root, spans, response.add); err != nil {
		return err
	}
	return read(&response)
}

type nodeList [][]byte

func (l *nodeList) add(_ chunk.ID, node []byte) error {
	*l = append(*l, node)
	return nil
}

func (l *nodeList) Next() (node []byte, err error) {
	if len(*l) == 0 {
		return nil, io.EOF
	}
	node, *l = (*l)[0], (*l)[1:]
	return node, nil
}

func (*nodeList) Close() error { return nil }

func TestBytes(t *testing.T) {
	large := strings.Repeat("|"+strings.Repeat("z", 256), 20) // 184 KB of leaves
	for name, c := range map[string]struct {
		from, to               string
		added, removed, shared int64 // letters
		maxReceived            int64
	}{
		"moved between spans":                {"ab|cd", "ac|bd", 0, 0, 4, 1000},
		"moved spans":                        {"ab|cd", "cd||ab", 0, 0, 4, 1000},
		"repeated chunks and spans":          {"aab|aab", "bcc|bcc|b", 4, 4, 3, 1000},
		"copied from a common span":          {"ab|c", "ab|aad", 1, 1, 4, 1000},
		"deleted, but kept in a common span": {"ab|aac", "ab|c", 0, 0, 3, 1000},
		"to an empty disk":                   {"ab", "", 0, 2, 0, 1000},
		"a small change to a large disk":     {"ab" + large, "ac" + large, 1, 1, 5121, 3000},
		"a large copy in a large disk":       {"a" + large, strings.Repeat("z", 100) + large, 0, 1, 5220, 200_000},
	} {
		t.Run(name, func(t *testing.T) {
			var m letterManifests
			got, err := compareBytes(t.Context(), &m, v1.Version{}, v1.Version{}, v1.Disk{Root: c.from}, v1.Disk{Root: c.to})
			want := Bytes{Added: c.added * letterBytes, Removed: c.removed * letterBytes, Shared: c.shared * letterBytes}
			if err != nil || got != want {
				t.Fatalf("got %+v, %v, want %+v", got, err, want)
			}
			if received := m.opened[0].Received() + m.opened[1].Received(); received > c.maxReceived {
				t.Errorf("received %d bytes, want at most %d", received, c.maxReceived)
			}
		})
	}
}
