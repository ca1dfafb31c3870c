package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/transfer/chunk"
	"loggia/transfer/pull"
)

// retryingSource waits through outages and expired tokens. A guest recovers from a stall, but rarely from an I/O error.
type retryingSource struct {
	pull.Source
	client  *client.Client
	version v1.Version
	disk    v1.Disk
	timeout time.Duration
	log     *slog.Logger
	warning rate.Sometimes
}

func newRetryingSource(cl *client.Client, v v1.Version, d v1.Disk, timeout time.Duration, log *slog.Logger) pull.Source {
	return &retryingSource{Source: cl.Disk(v.Gallery, v.Image, v.Name, d.LUN), client: cl, version: v, disk: d,
		timeout: timeout, log: log, warning: rate.Sometimes{Interval: 30 * time.Second}}
}

// Fetch implements pull.Source.
func (s *retryingSource) Fetch(ctx context.Context, want []pull.Want, checked bool, fn func([]byte, []chunk.Ref) error) error {
	if s.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.timeout)
		defer cancel()
	}
	for {
		err := s.Source.Fetch(ctx, want, checked, fn)
		is := func(kinds ...error) bool {
			return slices.ContainsFunc(kinds, func(kind error) bool { return errors.Is(err, kind) })
		}
		switch {
		case err == nil:
			return nil
		case is(gallery.ErrNotFound, gallery.ErrInvalid) && s.deleted(ctx): // a starting node also reports "not found"
			return fmt.Errorf("version %s was deleted or is no longer shared, and this part is not cached", s.version.Name)
		case is(gallery.ErrInvalid, gallery.ErrForbidden, gallery.ErrNotAllowed, gallery.ErrVerification, pull.ErrVerification):
			return err
		case ctx.Err() == nil:
			s.warning.Do(func() { s.log.Warn("fetch failed; retrying", "error", err) })
		}
		if backoff.Sleep(ctx, time.Second) != nil {
			return fmt.Errorf("no data from the cluster within --timeout %s: %w", s.timeout, err)
		}
	}
}

func (s *retryingSource) deleted(ctx context.Context) bool {
	v, err := s.client.Version(ctx, s.version.Gallery, s.version.Image, s.version.Name, "")
	if err != nil {
		return errors.Is(err, gallery.ErrNotFound)
	}
	d, err := findDisk(v, lun(s.disk.LUN))
	return err != nil || d.Root != s.disk.Root
}

// markUsedInterval is well below gallery.MinRetentionAge.
const markUsedInterval = 15 * time.Minute

// markUsed keeps the version's last download current until ctx ends, because a guest can run from the cache for weeks.
func markUsed(ctx context.Context, disk interface{ MarkUsed(context.Context) error }, log *slog.Logger) {
	for backoff.Sleep(ctx, markUsedInterval) == nil {
		if err := disk.MarkUsed(ctx); err != nil && ctx.Err() == nil {
			log.Warn("cannot tell the cluster that this version is in use, so retention may delete it", "error", err)
		}
	}
}
