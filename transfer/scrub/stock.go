package scrub

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"loggia/blobstore"
	"loggia/internal/digest"
	"loggia/transfer/collect"
	"loggia/transfer/idset"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// Stock is what lies in a repository's store, whatever the log knows of it. It is for one goroutine.
type Stock struct {
	// Unknown are the segments that the log does not know and that can be read. They may list what is gone.
	Unknown []repository.SegmentRef

	repository *repository.Repository
	condemned  collect.List
	packs      *idset.Set             // that are there: their lengths, and whether an index lists them
	known      map[digest.Digest]bool // segments that the log knows, and whether they are there
}

// The value of a pack in Stock.packs: its length, and this bit.
const (
	stockListed = 1
	stockLength = 1 // bits to the left
)

// TakeStock looks through a repository's store. What was written since o.State counts as absent, and what is condemned. Of the options Repository, State, List and TempDir
// are used. Close frees its memory.
func TakeStock(ctx context.Context, o Options) (*Stock, error) {
	s := &Stock{repository: o.Repository, packs: idset.New(o.TempDir, 0), known: map[digest.Digest]bool{}}
	err := s.list(ctx, o)
	if err == nil {
		err = s.choose(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// Close frees memory and temporary files.
func (s *Stock) Close() error { return s.packs.Close() }

// Has says whether a pack that an index lists is there, with its whole length, and is not marked for deletion.
func (s *Stock) Has(ctx context.Context, p index.Pack) (bool, error) {
	if keys := s.repository.Keys; s.condemned.Contains(strings.TrimPrefix(keys.Pack(p.Kind, p.Epoch, p.ID), keys.Prefix())) {
		return false, nil
	}
	v, ok, err := s.packs.Get(packKey(p))
	if err != nil {
		return false, err
	}
	if !ok { // one missing entry of a listing proves nothing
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

// New says whether a pack is there, with its whole length, of which nobody has asked before.
func (s *Stock) New(p index.Pack) (bool, error) {
	v, ok, err := s.packs.Get(packKey(p))
	if err != nil || !ok || v&stockListed != 0 || int64(v>>stockLength) != p.Size {
		return false, err
	}
	return true, s.packs.Add(packKey(p), v|stockListed)
}

// HasSegment says whether a segment that the log knows is there.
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
	if o.List != nil {
		var err error
		s.condemned, err = o.List.read(ctx, o.Repository)
		if err != nil && !errors.Is(err, collect.ErrList) { // without its list nobody deletes what is on it
			return err
		}
	}
	prefix := o.Repository.Keys.Prefix()
	err := o.Repository.Store.List(ctx, prefix, "", func(i blobstore.Info) error {
		at, err := o.Repository.Keys.Parse(i.Key)
		if err != nil || at.Epoch > o.State.Index || s.condemned.Contains(strings.TrimPrefix(i.Key, prefix)) {
			return nil
		}
		switch at.Kind {
		case byte(pack.Data), byte(pack.Nodes):
			return s.packs.Add(packKey(index.Pack{Kind: pack.Kind(at.Kind), Epoch: at.Epoch, ID: at.ID}), uint64(i.Size)<<stockLength)
		case 'i':
			if _, ok := s.known[at.ID]; ok {
				s.known[at.ID] = true
			} else {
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

// choose leaves the unknown segments that can be read.
func (s *Stock) choose(ctx context.Context) error {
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
