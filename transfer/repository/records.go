package repository

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"loggia/blobstore"
	"loggia/blobstore/monitor"
	"loggia/internal/digest"
)

const (
	recordFormat  = 1
	maxRecord     = 1 << 20 // maximum bytes of a version record
	maxCheckpoint = 8 << 20 // maximum bytes of a checkpoint

	maxRecordSegments = 4096 // fit into maxRecord; a reader can find further ones by listing the store
)

// Version is a version record: what is needed to recover one disk from the store without the cluster state.
type Version struct {
	Root     digest.Digest
	Table    digest.Digest
	Length   int64 // guest bytes
	Segments []SegmentRef
}

type versionObject struct {
	Format   int             `json:"format"`
	Root     digest.Digest   `json:"root"`
	Table    digest.Digest   `json:"table"`
	Length   int64           `json:"length"`
	Segments []segmentObject `json:"segments"`
}

type segmentObject struct {
	Epoch  string        `json:"epoch"`
	ID     digest.Digest `json:"id"`
	Size   int64         `json:"size"`
	Chunks int64         `json:"chunks"`
}

// Finish writes the remaining packs, the segments and the version record, in that order. It returns the segments to
// commit to the Raft log. They list every pack that the Writer wrote or adopted.
func (w *Writer) Finish(ctx context.Context, root, table digest.Digest, length int64) ([]SegmentRef, error) {
	refs, err := w.Segment(ctx)
	if err != nil {
		return nil, err
	}
	return refs, w.PutVersion(Version{Root: root, Table: table, Length: length, Segments: refs})
}

// PutVersion writes a version record under the Writer's epoch. Everything that it refers to must already be durable.
func (w *Writer) PutVersion(v Version) error {
	b, err := v.encode()
	if err != nil {
		return err
	}
	if err := w.put(w.repo.Keys.Version(w.opts.Epoch, v.Root), b); err != nil {
		return fmt.Errorf("write version record: %w", err)
	}
	return nil
}

func (v Version) encode() ([]byte, error) {
	o := versionObject{Format: recordFormat, Root: v.Root, Table: v.Table, Length: v.Length, Segments: []segmentObject{}}
	for _, s := range v.Segments[:min(len(v.Segments), maxRecordSegments)] {
		o.Segments = append(o.Segments, segmentObject{fmt.Sprintf("%016x", s.Epoch), s.ID, s.Size, s.Chunks})
	}
	b, err := json.Marshal(o)
	if err == nil && len(b) > maxRecord {
		err = errTooLong
	}
	if err != nil {
		return nil, fmt.Errorf("encode version record: %w", err)
	}
	return append(b, '\n'), nil
}

func decodeVersion(b []byte) (Version, error) {
	var o versionObject
	if err := json.Unmarshal(b, &o); err != nil {
		return Version{}, fmt.Errorf("%w: version record: %w", ErrDamaged, err)
	}
	if o.Format != recordFormat {
		return Version{}, fmt.Errorf("%w: version record of format %d", ErrDamaged, o.Format)
	}
	v := Version{Root: o.Root, Table: o.Table, Length: o.Length}
	for _, s := range o.Segments {
		epoch, err := strconv.ParseUint(s.Epoch, 16, 64)
		if err != nil {
			return Version{}, fmt.Errorf("%w: version record: epoch %q", ErrDamaged, s.Epoch)
		}
		v.Segments = append(v.Segments, SegmentRef{Epoch: epoch, ID: s.ID, Size: s.Size, Chunks: s.Chunks})
	}
	return v, nil
}

// Version reads a version record. It returns ErrMissing, ErrDamaged or a store error.
func (r *Repository) Version(ctx context.Context, epoch uint64, root digest.Digest) (Version, error) {
	key := r.Keys.Version(epoch, root)
	r.requests.Add(1)
	b, err := readAll(ctx, r.Store, key, maxRecord)
	switch {
	case errors.Is(err, blobstore.ErrNotFound):
		return Version{}, fmt.Errorf("%w: %s: %w", ErrMissing, key, err)
	case errors.Is(err, errTooLong):
		return Version{}, fmt.Errorf("%w: %s: %w", ErrDamaged, key, err)
	case err != nil:
		return Version{}, fmt.Errorf("read version record: %w", err)
	}
	v, err := decodeVersion(b)
	if err == nil && v.Root != root {
		err = fmt.Errorf("%w: %s names root %s", ErrDamaged, key, v.Root.Short())
	}
	return v, err
}

// PutCheckpoint writes an upload checkpoint under the Writer's epoch. Call Segment first, so that everything it refers
// to is durable. A sequence number must not be reused.
func (w *Writer) PutCheckpoint(ctx context.Context, seq uint64, data []byte) error {
	if len(data) > maxCheckpoint {
		return fmt.Errorf("write checkpoint: %w: %d bytes", errTooLong, len(data))
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := w.put(w.repo.Keys.Checkpoint(w.opts.Epoch, seq), data); err != nil {
		return fmt.Errorf("write checkpoint: %w", err)
	}
	return nil
}

// Checkpoints calls fn for every checkpoint of an epoch in the order of their numbers. It skips one that is unreadable
// while the store works, because a checkpoint only saves work.
func (r *Repository) Checkpoints(ctx context.Context, epoch uint64, fn func(seq uint64, data []byte) error) error {
	dir := r.Keys.Checkpoints(epoch)
	r.requests.Add(1)
	return r.Store.List(ctx, dir, "", func(info blobstore.Info) error {
		seq, err := strconv.ParseUint(info.Key[len(dir):], 16, 64)
		if err != nil || r.Keys.Checkpoint(epoch, seq) != info.Key {
			return fmt.Errorf("%w: %q", ErrKey, info.Key)
		}
		r.requests.Add(1)
		data, err := readAll(monitor.Optional(ctx), r.Store, info.Key, maxCheckpoint)
		switch {
		case err == nil:
			return fn(seq, data)
		case errors.Is(err, errTooLong), r.ObjectFault(ctx, readError(info.Key, err)), r.ObjectDenied(ctx, err):
			return nil
		default:
			return fmt.Errorf("read checkpoint %s: %w", info.Key, err)
		}
	})
}
