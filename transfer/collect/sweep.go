package collect

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"loggia/blobstore"
	"loggia/internal/digest"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// deletes limits the concurrent requests of a sweep.
const deletes = 8

// SweepOptions configures Sweep.
type SweepOptions struct {
	Repository *repository.Repository
	Claim      uint64                  // lease epoch of the collector that wrote the list
	List       digest.Digest           // the committed digest
	Segments   []repository.SegmentRef // the live segments after the Condemn
	Keys       []string                // the result of Run.Evict, in place of a stored list
	// Spare, if set, is called for each key before anything is deleted. The keys for which it returns true stay.
	Spare func(ctx context.Context, key string) (bool, error)

	Progress func(Progress) // may be nil; it is called often, and must be fast
}

// ErrKept means that the store refused to delete some objects. The others were deleted, and the caller should end the
// collection. No live segment references the remaining objects, so the next run finds them again.
var ErrKept = errors.New("the store refuses to delete objects")

// Sweep deletes the keys of a committed list. Call it only once the cluster state permits that. It can be repeated after
// any failure. It does not read what replaces the listed packs, so prefer Run.Sweep.
//
// It returns ErrList and deletes nothing if the list names a live segment or a pack in one. After ErrList or ErrKept,
// the caller should end the collection instead of retrying.
func Sweep(ctx context.Context, o SweepOptions) (deleted int, err error) {
	if o.Repository == nil {
		return 0, errors.New("a sweep needs a repository")
	}
	list, err := o.list(ctx)
	if err != nil {
		return 0, err
	}

	if o.Spare != nil {
		list.keys = slices.DeleteFunc(list.keys, func(key string) (spare bool) {
			if err == nil {
				spare, err = o.Spare(ctx, o.Repository.Keys.Prefix()+key)
			}
			return spare
		})
		if err != nil {
			return 0, err
		}
	}

	d := deleter{repo: o.Repository, total: list.Len(), progress: o.Progress}
	return d.result(d.delete(ctx, list.keys))
}

// deleter deletes the keys of one list, and counts the results.
type deleter struct {
	repo           *repository.Repository
	progress       func(Progress) // may be nil
	started, total int
	deleted, kept  atomic.Int64
	first          atomic.Pointer[error] // the first permanent error
}

// delete returns only errors that are worth a retry.
func (d *deleter) delete(ctx context.Context, keys []string) error {
	g, gctx := errgroup.WithContext(ctx)
	g.SetLimit(deletes)
	for _, key := range keys {
		if gctx.Err() != nil {
			break
		}
		if d.progress != nil {
			d.progress(Progress{Deleting, int64(d.started), int64(d.total)})
		}
		d.started++
		g.Go(func() error {
			err := d.repo.Store.Delete(gctx, d.repo.Keys.Prefix()+key)
			if err == nil {
				d.deleted.Add(1)
				return nil
			}
			err = fmt.Errorf("delete %s: %w", key, err)
			if transient(gctx, err) {
				return err
			}
			d.kept.Add(1)
			d.first.CompareAndSwap(nil, &err)
			return nil
		})
	}
	return errors.Join(g.Wait(), ctx.Err())
}

// result returns the outcome of a sweep that has ended with err.
func (d *deleter) result(err error) (deleted int, _ error) {
	if err == nil && d.kept.Load() > 0 {
		err = fmt.Errorf("%w: %d of %d: %w", ErrKept, d.kept.Load(), d.total, *d.first.Load())
	}
	return int(d.deleted.Load()), err
}

// list returns the keys to delete. It does not call guard for those of Run.Evict, because live segments still list them.
func (o SweepOptions) list(ctx context.Context) (List, error) {
	if len(o.Keys) > 0 {
		return DecodeList(NewList(o.Keys).Encode(), o.Repository.Keys)
	}
	list, err := ReadList(ctx, o.Repository, o.Claim, o.List)
	if err != nil {
		return list, err
	}
	return list, guard(ctx, o, list)
}

// transient reports whether a failed delete is worth retrying.
func transient(ctx context.Context, err error) bool {
	return ctx.Err() != nil || errors.Is(err, blobstore.ErrUnavailable) || errors.Is(err, blobstore.ErrThrottled)
}

// DropList deletes a list after its sweep. If that fails, the next run collects the list as garbage.
func DropList(ctx context.Context, r *repository.Repository, claim uint64, id digest.Digest) error {
	return r.Store.Delete(ctx, r.Keys.Condemned(claim, id))
}

// ReadList reads a stored list and verifies its digest. It returns ErrNoList, ErrList or a store error.
func ReadList(ctx context.Context, r *repository.Repository, claim uint64, id digest.Digest) (List, error) {
	key := r.Keys.Condemned(claim, id)
	b, err := readList(ctx, r.Store, key)
	switch {
	case errors.Is(err, blobstore.ErrNotFound), errors.Is(err, blobstore.ErrDamaged):
		return List{}, fmt.Errorf("%w: %w", ErrNoList, err)
	case err != nil:
		return List{}, fmt.Errorf("read deletion list: %w", err)
	}
	if got := digest.Of(b); got != id {
		return List{}, fmt.Errorf("%w: %s has digest %s", ErrNoList, key, got.Short())
	}
	return DecodeList(b, r.Keys)
}

func readList(ctx context.Context, s blobstore.Store, key string) ([]byte, error) {
	body, err := s.Get(ctx, key, 0, -1)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(io.LimitReader(body, int64(maxList)+1))
}

// guard returns ErrList if the list names a live segment or a pack in one. No list does when it is committed, so
// this protects against a later change of the index.
func guard(ctx context.Context, o SweepOptions, list List) error {
	relative := func(key string) string { return strings.TrimPrefix(key, o.Repository.Keys.Prefix()) }
	for _, s := range o.Segments {
		if key := relative(o.Repository.Keys.Segment(s.Epoch, s.ID)); list.Contains(key) {
			return fmt.Errorf("%w: it names the live segment %s", ErrList, key)
		}
	}
	v, err := o.Repository.Open(ctx, o.Segments)
	if err != nil {
		return err
	}
	err = v.Packs(func(_ int, p index.Pack, _ *pack.Directory) error {
		if key := relative(o.Repository.Keys.Pack(p.Kind, p.Epoch, p.ID)); list.Contains(key) {
			return fmt.Errorf("%w: it names %s, which a live segment lists", ErrList, key)
		}
		return nil
	})
	return errors.Join(err, v.Close())
}
