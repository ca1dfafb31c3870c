package collect

import (
	"context"
	"errors"
	"fmt"
	"io"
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

// SweepOptions identifies the list that Run.Sweep deletes: by Claim and List, or by Keys.
type SweepOptions struct {
	Claim uint64        // lease epoch of the collector that wrote the list
	List  digest.Digest // the committed digest
	Keys  []string      // the result of Run.Evict, in place of a stored list
}

// ErrKept means that the store refused to delete some objects. The others were deleted, and the caller should end the
// collection. No live segment references the remaining objects, so the next run finds them again.
var ErrKept = errors.New("the store refuses to delete objects")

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
func (o SweepOptions) list(ctx context.Context, repo *repository.Repository, live []repository.SegmentRef) (List, error) {
	if len(o.Keys) > 0 {
		return DecodeList(NewList(o.Keys).Encode(), repo.Keys)
	}
	list, err := ReadList(ctx, repo, o.Claim, o.List)
	if err != nil {
		return list, err
	}
	return list, guard(ctx, repo, live, list)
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
func guard(ctx context.Context, repo *repository.Repository, live []repository.SegmentRef, list List) error {
	relative := func(key string) string { return strings.TrimPrefix(key, repo.Keys.Prefix()) }
	for _, s := range live {
		if key := relative(repo.Keys.Segment(s.Epoch, s.ID)); list.Contains(key) {
			return fmt.Errorf("%w: it names the live segment %s", ErrList, key)
		}
	}
	v, err := repo.Open(ctx, live)
	if err != nil {
		return err
	}
	err = v.Packs(func(_ int, p index.Pack, _ *pack.Directory) error {
		if key := relative(repo.Keys.Pack(p.Kind, p.Epoch, p.ID)); list.Contains(key) {
			return fmt.Errorf("%w: it names %s, which a live segment lists", ErrList, key)
		}
		return nil
	})
	return errors.Join(err, v.Close())
}
