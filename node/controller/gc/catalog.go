package gc

import (
	"context"
	"errors"
	"fmt"

	"loggia/blobstore"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/transfer/collect"
)

// Catalogs keeps garbage collection and the stores' catalogs consistent. *cataloger.Controller implements it.
type Catalogs interface {
	CheckKnown(context.Context, *state.View, gallery.RepositoryKey, blobstore.Store) error
	GiveUp(context.Context, *state.View, gallery.RepositoryKey, blobstore.Store) error
	Retire(context.Context, *state.View, gallery.RepositoryKey, blobstore.Store) error
}

// checkCatalog stops a run if the store's catalog lists versions that were created after the recovered state, however
// little data they have. If the operator has accepted unexplained garbage, it deletes the catalog entries of those
// versions instead, except in a dry run.
func (j *job) checkCatalog(ctx context.Context, accepted, dryRun bool) error {
	v := j.o.State.View()
	switch {
	case !accepted:
		return j.o.Catalogs.CheckKnown(ctx, v, j.key, j.repo.Store)
	case dryRun:
		return nil
	}
	return j.o.Catalogs.GiveUp(ctx, v, j.key, j.repo.Store)
}

// explainGarbage replaces the error about unexplained garbage, which advises to delete it, if the catalog shows that it may
// be the data of later versions. It returns any other error unchanged.
func (j *job) explainGarbage(ctx context.Context, err error) error {
	if !errors.Is(err, collect.ErrUnaccounted) || j.o.State.View().Cluster().Recovered.IsZero() {
		return err
	}
	if err := j.checkCatalog(ctx, false, false); err != nil {
		return err
	}
	// The flag covers all repositories of a region, and another one may have later versions.
	return fmt.Errorf("%w; first check that loggia operator takeover lists no later version, which would be deleted too", err)
}

// retire removes deleted versions from the store's catalog. If that is refused, it returns collect.ErrKept, because their
// data must then stay too (D14).
func (j *job) retire(ctx context.Context) error {
	err := j.o.Catalogs.Retire(ctx, j.o.State.View(), j.key, j.repo.Store)
	if err == nil {
		return nil
	}
	err = fmt.Errorf("remove deleted versions from the catalog: %w", err)
	if ctx.Err() != nil || errors.Is(err, blobstore.ErrUnavailable) || errors.Is(err, blobstore.ErrThrottled) {
		return err
	}
	return keptError{err}
}

// keptError is a collect.ErrKept with only the text of its cause, which need not be the store.
type keptError struct{ error }

func (e keptError) Unwrap() []error { return []error{collect.ErrKept, e.error} }
