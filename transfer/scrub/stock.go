package scrub

import (
	"context"
	"errors"
	"fmt"

	"loggia/blobstore"
	"loggia/internal/digest"
	"loggia/transfer/idset"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// Stock is an inventory of the packs and segments in a repository's store, for reindexing it when the cluster state may
// be outdated. It is not safe for concurrent use.
type Stock struct {
	// Unknown lists the readable segments that are not in the cluster state. They may list packs that no longer exist.
	Unknown []repository.SegmentRef

	repository *repository.Repository
	marked     Marked
	packs      *idset.Set             // existing packs: their sizes, and whether an index lists them
	known      map[digest.Digest]bool // segments in the cluster state, and whether they exist
}

// A value in Stock.packs is the pack's size, shifted left by stockLength, plus stockListed once Has or New has seen the pack.
const (
	stockListed = 1
	stockLength = 1
)

// TakeStock lists a repository's store. It ignores objects that are newer than o.State or marked for deletion. It uses
// Repository, State, List and TempDir of o. The caller must close the result.
func TakeStock(ctx context.Context, o Options) (*Stock, error) {
	s := &Stock{repository: o.Repository, packs: idset.New(o.TempDir, 0), known: map[digest.Digest]bool{}}
	err := s.list(ctx, o)
	if err == nil {
		err = s.dropUnreadable(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// Close frees memory and temporary files.
func (s *Stock) Close() error { return s.packs.Close() }

// Has reports whether an indexed pack exists with the expected size and is not marked for deletion.
func (s *Stock) Has(ctx context.Context, p index.Pack) (bool, error) {
	if s.marked.has(s.repository.Keys.Pack(p.Kind, p.Epoch, p.ID)) {
		return false, nil
	}
	v, ok, err := s.packs.Get(packKey(p))
	if err != nil {
		return false, err
	}
	if !ok { // listings can lag
		info, err := s.repository.Store.Stat(ctx, s.repository.Keys.Pack(p.Kind, p.Epoch, p.ID))
		if errors.Is(err, blobstore.ErrNotFound) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		v = uint64(info.Size) << stockLength
	}
	return int64(v>>stockLength) == p.Size, s.packs.Add(packKey(p), v|stockListed)
}

// New reports whether a pack exists with the expected size and has not been passed to Has or New before.
func (s *Stock) New(p index.Pack) (bool, error) {
	v, ok, err := s.packs.Get(packKey(p))
	if err != nil || !ok || v&stockListed != 0 || int64(v>>stockLength) != p.Size {
		return false, err
	}
	return true, s.packs.Add(packKey(p), v|stockListed)
}

// HasSegment reports whether a segment from the cluster state exists.
func (s *Stock) HasSegment(ctx context.Context, ref repository.SegmentRef) (bool, error) {
	if s.known[ref.ID] {
		return true, nil
	}
	_, err := s.repository.Store.Stat(ctx, s.repository.Keys.Segment(ref.Epoch, ref.ID))
	if errors.Is(err, blobstore.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

func (s *Stock) list(ctx context.Context, o Options) error {
	for _, ref := range o.State.Segments {
		s.known[ref.ID] = false
	}

	var err error
	if s.marked, err = o.List.Read(ctx, o.Repository); err != nil {
		return err
	}

	prefix := o.Repository.Keys.Prefix()
	err = o.Repository.Store.List(ctx, prefix, "", func(i blobstore.Info) error {
		at, err := o.Repository.Keys.Parse(i.Key)
		if err != nil || at.Epoch > o.State.Index || s.marked.has(i.Key) {
			return nil
		}
		switch at.Kind {
		case byte(pack.Data), byte(pack.Nodes):
			return s.packs.Add(packKey(index.Pack{Kind: pack.Kind(at.Kind), Epoch: at.Epoch, ID: at.ID}), uint64(i.Size)<<stockLength)
		case 'i':
			if _, ok := s.known[at.ID]; ok {
				s.known[at.ID] = true
			} else if !s.marked.MayHave(i.Key) {
				s.Unknown = append(s.Unknown, repository.SegmentRef{Epoch: at.Epoch, ID: at.ID, Size: i.Size})
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("list the store: %w", err)
	}
	return nil
}

func (s *Stock) dropUnreadable(ctx context.Context) error {
	all := s.Unknown
	s.Unknown = nil
	for _, ref := range all {
		v, err := s.repository.Open(ctx, []repository.SegmentRef{ref})
		if repository.Unreadable(err) {
			continue
		}
		if err == nil {
			err = v.Close()
		}
		if err != nil {
			return err
		}
		s.Unknown = append(s.Unknown, ref)
	}
	return nil
}
