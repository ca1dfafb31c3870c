package main

import (
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/codec"
	"loggia/transfer/frame"
	"loggia/transfer/index"
	"loggia/transfer/manifest"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// A skeleton's tree nodes are framed and packed as a node does it.
const (
	nodeFrameBytes = 256 << 10
	nodePackBytes  = 8 << 20
)

// skeleton writes a model without its data straight into a filesystem store, which costs a fraction of a publish. The
// manifest, the frame table and the index are valid, and have their real size. The ids of the chunks are random, and
// the data packs are sparse files of the right number and length. Lookups and garbage collection cannot tell the
// difference, but a read or a scrub would find the data corrupt.
type skeleton struct {
	objects string // the directory of the store's keys
	keys    repository.Keys
	epoch   uint64

	ids      *rand.ChaCha8
	encoder  frame.Compressor
	segments *index.Writer
	data     pack.Directory // the open data pack
	nodes    *pack.Builder  // the open node pack
	plain    []byte         // the open node frame
	refs     []chunk.Ref    // its nodes
}

// writtenSkeleton is what the cluster state must learn of a skeleton.
type writtenSkeleton struct {
	root     manifest.Root
	table    manifest.Table
	segments []repository.SegmentRef
}

func (s *skeleton) write(ctx context.Context, m model) (w writtenSkeleton, err error) {
	encoder, err := codec.NewEncoder(1, nodeFrameBytes)
	if err != nil {
		return w, err
	}
	defer encoder.Close()
	for _, dir := range []string{s.keys.Packs(pack.Data, s.epoch), s.keys.Packs(pack.Nodes, s.epoch), s.keys.Segments(s.epoch)} {
		if err := os.MkdirAll(s.path(dir), 0o700); err != nil {
			return w, err
		}
	}

	var seed [32]byte
	binary.LittleEndian.PutUint32(seed[:], m.seed)
	s.ids = rand.NewChaCha8(seed)
	s.encoder = encoder
	s.data.Kind = pack.Data
	s.nodes = newNodePack()
	s.segments = index.NewWriter(s.path(s.keys.Segments(s.epoch)), index.MaxSegment)
	defer s.segments.Abort()

	if w.root, w.table, err = s.writeTrees(ctx, m); err != nil {
		return w, err
	}
	if err := errors.Join(s.endDataPack(), s.endNodeFrame(), s.endNodePack()); err != nil {
		return w, err
	}
	files, err := s.segments.Finish()
	for _, f := range files {
		w.segments = append(w.segments, repository.SegmentRef{Epoch: s.epoch, ID: f.ID, Size: f.Size, Chunks: int64(f.Chunks)})
	}
	return w, err
}

func (s *skeleton) path(key string) string { return filepath.Join(s.objects, key) }

func (s *skeleton) writeTrees(ctx context.Context, m model) (root manifest.Root, table manifest.Table, err error) {
	tree, err := manifest.NewBuilder(chunk.DefaultParams(), m.size(), s.addNode)
	if err != nil {
		return root, table, err
	}
	var tableLeaves []manifest.SpanRef
	for span := range m.spans {
		ref, err := s.writeSpan(ctx, tree, span)
		if err != nil {
			return root, table, err
		}
		tableLeaves = append(tableLeaves, ref)
	}
	if root, err = tree.Finish(ctx); err != nil {
		return root, table, err
	}

	tables := manifest.NewTableBuilder(root, s.addNode)
	for _, ref := range tableLeaves {
		if err := tables.AddRef(ref); err != nil {
			return root, table, err
		}
	}
	table, err = tables.Finish(ctx)
	return root, table, err
}

// writeSpan adds a span's leaf to the tree, and returns its table leaf.
func (s *skeleton) writeSpan(ctx context.Context, tree *manifest.Builder, span int64) (ref manifest.SpanRef, err error) {
	leaf := &manifest.Leaf{Entries: make([]manifest.Entry, 0, spanFrames*frameChunks+1)}
	var table manifest.TableLeaf
	for number := span * spanFrames; number < (span+1)*spanFrames; number++ {
		f, err := s.addFrame(number)
		if err != nil {
			return ref, err
		}
		for _, c := range f.Chunks {
			leaf.AddChunk(c)
		}
		table.Frames = append(table.Frames, manifest.Frame{ID: f.ID, Stored: f.Stored, Chunks: f.Chunks})
	}
	leaf.AddHole(spanBytes - spanData)
	if _, err := tree.AddLeaf(ctx, span, leaf); err != nil {
		return ref, err
	}

	node, parts, err := table.Encode(leaf)
	if err != nil {
		return ref, err
	}
	for _, n := range append(parts, node) {
		if err := s.addNode(ctx, digest.Of(n), n); err != nil {
			return ref, err
		}
	}
	return manifest.SpanRef{Span: span, ID: digest.Of(node), Sums: table.Sums()}, nil
}

func (s *skeleton) newID() (id digest.Digest) {
	_, _ = s.ids.Read(id[:]) // never fails
	return id
}

func (s *skeleton) addFrame(number int64) (pack.Frame, error) {
	if startsPack(number) {
		if err := s.endDataPack(); err != nil {
			return pack.Frame{}, err
		}
	}
	f := pack.Frame{ID: s.newID(), Offset: s.data.DataSize(), Stored: frameBytes, Plain: frameBytes}
	f.Chunks = make([]chunk.Ref, frameChunks)
	for i := range f.Chunks {
		f.Chunks[i] = chunk.Ref{ID: s.newID(), Length: uint32(chunkLength(number, i))}
	}
	s.data.Frames = append(s.data.Frames, f)
	return f, nil
}

func (s *skeleton) endDataPack() error {
	p := index.Pack{Kind: pack.Data, Epoch: s.epoch, ID: s.data.ID(), Size: s.data.Size()}
	f, err := os.Create(s.path(s.keys.Pack(p.Kind, p.Epoch, p.ID)))
	if err != nil {
		return err
	}
	err = errors.Join(f.Truncate(p.Size), f.Close(), s.segments.Add(p, &s.data))
	s.data.Frames = nil
	return err
}

// addNode implements manifest.PutFunc.
func (s *skeleton) addNode(ctx context.Context, id chunk.ID, node []byte) error {
	if len(s.plain)+len(node) > nodeFrameBytes {
		if err := s.endNodeFrame(); err != nil {
			return err
		}
	}
	s.plain = append(s.plain, node...)
	s.refs = append(s.refs, chunk.Ref{ID: id, Length: uint32(len(node))})
	return ctx.Err()
}

func (s *skeleton) endNodeFrame() error {
	stored, h, err := frame.Encode(nil, s.plain, s.encoder)
	if err != nil {
		return err
	}
	if !s.nodes.Fits(len(stored), len(s.refs)) {
		if err := s.endNodePack(); err != nil {
			return err
		}
	}
	err = s.nodes.Add(0, stored, frame.ID(stored), h.Plain, s.refs)
	s.plain, s.refs = s.plain[:0], nil
	return err
}

func newNodePack() *pack.Builder {
	return pack.New(make([]byte, nodePackBytes+nodeFrameBytes), pack.Nodes, nodePackBytes)
}

func (s *skeleton) endNodePack() error {
	id, object, dir, err := s.nodes.Finish()
	if err != nil {
		return err
	}
	s.nodes = newNodePack()
	if err := os.WriteFile(s.path(s.keys.Pack(pack.Nodes, s.epoch, id)), object, 0o600); err != nil {
		return err
	}
	return s.segments.Add(index.Pack{Kind: pack.Nodes, Epoch: s.epoch, ID: id, Size: int64(len(object))}, dir)
}
