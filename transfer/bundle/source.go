package bundle

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
	"loggia/transfer/publish"
	"loggia/transfer/pull"
	"loggia/transfer/wire"
)

// chunkingMemory is the buffer memory for chunking a local disk.
const chunkingMemory = 32 << 20

// Source is a disk outside a bundle: one to write, or a base. It is safe for concurrent use.
type Source struct {
	root    manifest.Root
	records *records // its manifest, and the frames fetched from remote
	offsets refTable // offset of each chunk's first use in the disk
	runEnds table    // the chunks that precede a hole or the end of a span

	// Exactly one of remote and local is set, and supplies the chunks.
	remote pull.Source
	local  io.ReaderAt
}

// Remote downloads and verifies the manifest of a disk. Its chunks are fetched when they are needed.
func (s *Scratch) Remote(ctx context.Context, from pull.Source, root chunk.ID) (*Source, error) {
	tree, err := from.Tree(ctx)
	if err != nil {
		return nil, err
	}
	defer tree.Close()
	return s.remote(ctx, from, root, nodeStream{tree})
}

// RemoteDisk is a source that can also send parts of its manifest.
type RemoteDisk interface {
	pull.Source
	pull.PartSource
}

// RemoteLike is like Remote, but downloads only the leaves that another disk lacks.
func (s *Scratch) RemoteLike(ctx context.Context, from RemoteDisk, root chunk.ID, like *Source) (*Source, error) {
	tree, err := pull.OpenRemoteTree(ctx, from, root, like.records)
	if err != nil {
		return nil, err
	}
	return s.remote(ctx, from, root, tree)
}

func (s *Scratch) remote(ctx context.Context, from pull.Source, root chunk.ID, tree manifest.Getter) (_ *Source, err error) {
	src := &Source{records: s.newRecords(nil), offsets: s.newRefTable(), runEnds: s.newTable(), remote: from}
	nodes := savedNodes{tree, src.records}
	if src.root, err = manifest.Open(ctx, nodes, root); err == nil {
		err = src.index(ctx, nodes)
	}
	if isManifestFault(err) {
		err = fmt.Errorf("%w: %w", pull.ErrVerification, err)
	}
	return src, err
}

// Local chunks a local disk to compute its manifest. The caller must check that Root is the one that it expects.
func (s *Scratch) Local(ctx context.Context, disk publish.Source) (*Source, error) {
	src := &Source{records: s.newRecords(nil), offsets: s.newRefTable(), runEnds: s.newTable(), local: disk}
	result, err := publish.Root(ctx, disk,
		publish.Options{Pool: buffer.New(chunkingMemory), TempDir: s.dir, Nodes: src.records.putNode})
	if err != nil {
		return nil, err
	}
	src.root = result.Manifest
	return src, src.index(ctx, src.records)
}

// Root identifies the disk's content.
func (s *Source) Root() chunk.ID { return s.root.ID() }

func (s *Source) index(ctx context.Context, nodes manifest.Getter) error {
	return manifest.Walk(ctx, nodes, s.root, func(span int64, leaf *manifest.Leaf) error {
		extents := extentsOf(s.root, span, leaf)
		for i, e := range extents {
			_, err := s.offsets.add(e.Ref, e.offset)
			if err == nil && (i+1 == len(extents) || extents[i+1].offset != e.end()) {
				_, err = s.runEnds.add(e.ID, 0)
			}
			if err != nil {
				return err
			}
		}
		return ctx.Err()
	})
}

// eachChunk calls fn for each use of a chunk, in disk order.
func eachChunk(ctx context.Context, nodes manifest.Getter, root manifest.Root, fn func(ref chunk.Ref, offset int64) error) error {
	return manifest.Walk(ctx, nodes, root, func(span int64, leaf *manifest.Leaf) error {
		for _, e := range extentsOf(root, span, leaf) {
			if err := fn(e.Ref, e.offset); err != nil {
				return err
			}
		}
		return ctx.Err()
	})
}

func isManifestFault(err error) bool {
	return errors.Is(err, manifest.ErrDamaged) || errors.Is(err, manifest.ErrInvalid) || errors.Is(err, manifest.ErrLimit) ||
		errors.Is(err, manifest.ErrVersion)
}

// nodeStream adapts a stream of nodes to manifest.Getter for one walk. It ignores the requested id, because the walk
// requests nodes in the order of the stream and verifies each.
type nodeStream struct{ pull.NodeReader }

func (s nodeStream) Node(context.Context, chunk.ID) ([]byte, error) {
	node, err := s.Next()
	if errors.Is(err, io.EOF) { // a walk would mistake io.EOF for the end of the tree
		return nil, fmt.Errorf("%w: the manifest is truncated", pull.ErrVerification)
	}
	return node, err
}

// savedNodes saves each node that is read in keep.
type savedNodes struct {
	from manifest.Getter
	keep *records
}

func (s savedNodes) Node(ctx context.Context, id chunk.ID) ([]byte, error) {
	node, err := s.from.Node(ctx, id)
	if err != nil {
		return nil, err
	}
	return node, s.keep.putNode(ctx, id, node)
}

// locate returns the offset of a chunk in the disk. It returns errAbsent if no chunk has that id and that length.
func (s *Source) locate(ref chunk.Ref) (int64, error) {
	offset, ok, err := s.offsets.get(ref)
	if err == nil && !ok {
		err = fmt.Errorf("chunk %s is %w", ref.ID.Short(), errAbsent)
	}
	return offset, err
}

// ReadChunks implements delta.Reader. It keeps the frames that it fetches in the Scratch, and verifies them.
// Chunks of a local disk are not verified again.
func (s *Source) ReadChunks(ctx context.Context, refs []chunk.Ref, dst []byte) error {
	if s.local != nil {
		return s.readLocal(refs, dst)
	}
	var missing []chunk.Ref
	for _, ref := range refs {
		if _, ok, err := s.records.chunks.get(ref.ID); err != nil {
			return err
		} else if !ok {
			missing = append(missing, ref)
		}
	}
	err := s.fetch(ctx, missing, func(stored []byte, refs []chunk.Ref) error {
		return s.records.spool(wire.Record{Kind: wire.KindFrame, Refs: refs, Data: stored})
	})
	if err != nil {
		return err
	}
	for _, ref := range refs {
		data, err := s.records.chunk(ref, s.decodeFetched)
		if errors.Is(err, errAbsent) {
			return s.explainAbsent(ref)
		}
		if err != nil {
			return err
		}
		dst = dst[copy(dst, data):]
	}
	return nil
}

// explainAbsent returns the error for a chunk that the fetched frames lack. The remote source is at fault if the disk's
// manifest lists the chunk. Otherwise the request was wrong, and the error is errAbsent.
func (s *Source) explainAbsent(ref chunk.Ref) error {
	if _, err := s.locate(ref); err != nil {
		return err
	}
	return fmt.Errorf("%w: the source left out chunk %s", pull.ErrVerification, ref.ID.Short())
}

// readOnce is like ReadChunks, but does not keep the fetched frames in the Scratch. refs must not repeat a chunk.
func (s *Source) readOnce(ctx context.Context, refs []chunk.Ref, dst []byte) error {
	if s.local != nil {
		return s.readLocal(refs, dst)
	}
	pending := make(map[chunk.ID][]byte, len(refs))
	for _, ref := range refs {
		pending[ref.ID], dst = dst[:ref.Length], dst[ref.Length:]
	}
	err := s.fetch(ctx, refs, func(stored []byte, refs []chunk.Ref) error {
		chunks, err := s.decodeFetched(stored, refs)
		for id, data := range chunks {
			if to, ok := pending[id]; ok && len(to) == len(data) {
				copy(to, data)
				delete(pending, id)
			}
		}
		return err
	})
	if err == nil && len(pending) > 0 {
		err = fmt.Errorf("%w: the source left out %d chunks", pull.ErrVerification, len(pending))
	}
	return err
}

func (s *Source) decodeFetched(stored []byte, refs []chunk.Ref) (decoded, error) {
	chunks, err := s.records.scratch.decodeFrame(stored, refs)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", pull.ErrVerification, err)
	}
	return chunks, nil
}

func (s *Source) fetch(ctx context.Context, refs []chunk.Ref, fn func(stored []byte, refs []chunk.Ref) error) error {
	offsets := make(map[chunk.ID]int64, len(refs))
	for _, ref := range refs {
		offset, err := s.locate(ref)
		if err != nil {
			return err
		}
		offsets[ref.ID] = offset
	}
	var want []pull.Want
	for _, id := range slices.SortedFunc(maps.Keys(offsets), func(a, b chunk.ID) int { return cmp.Compare(offsets[a], offsets[b]) }) {
		if span := offsets[id] / s.root.Shape().Span; len(want) == 0 || want[len(want)-1].Span != span {
			want = append(want, pull.Want{Span: span})
		}
		want[len(want)-1].IDs = append(want[len(want)-1].IDs, id)
	}
	if len(want) == 0 {
		return nil
	}
	return s.remote.Fetch(ctx, want, true, fn)
}

func (s *Source) readLocal(refs []chunk.Ref, dst []byte) error {
	for _, ref := range refs {
		offset, err := s.locate(ref)
		if err == nil {
			err = readFullAt(s.local, dst[:ref.Length], offset)
		}
		if err != nil {
			return err
		}
		dst = dst[ref.Length:]
	}
	return nil
}
