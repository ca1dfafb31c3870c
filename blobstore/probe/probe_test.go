package probe

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/filesystem"
	"loggia/blobstore/memory"
	"loggia/blobstore/retry"
	"loggia/testing/harness/faults"
)

func wantEmpty(t *testing.T, s blobstore.Store) {
	t.Helper()
	err := s.List(context.Background(), "", "", func(i blobstore.Info) error {
		t.Errorf("the probe left %s", i.Key)
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}

func withoutWaits() Options {
	retries := retry.Default()
	retries.Random = func() float64 { return 0 }
	return Options{Retry: &retries}
}

func TestFilesystem(t *testing.T) {
	s, err := filesystem.Open(t.TempDir(), filesystem.Options{})
	if err != nil {
		t.Fatal(err)
	}
	a, err := Probe(t.Context(), s, Options{})
	if err != nil {
		t.Fatal(err)
	}
	if !a.ReadAfterWrite || !a.ListAfterWrite || !a.Range || !a.Overwrite || !a.Delete || !a.ConditionalPut || !a.ServerCopy || !a.Capacity {
		t.Errorf("found %+v", a)
	}
	if a.Checksum != blobstore.ChecksumNone || a.SkewAlarm || a.Links {
		t.Errorf("found %+v", a)
	}
	wantEmpty(t, s)
}

// sloppy is an S3 service that ignores checksums and conditions.
type sloppy struct {
	*memory.Store
	enforce blobstore.Checksum // the one checksum that it does verify
	time    time.Time
}

func (s *sloppy) PutIfAbsent(ctx context.Context, key string, data []byte) (bool, error) {
	return true, s.Put(ctx, key, data)
}

func (s *sloppy) PutChecksum(ctx context.Context, key string, data []byte, kind blobstore.Checksum, sum []byte) error {
	if kind == s.enforce && !bytes.Equal(sum, kind.Sum(data)) {
		return blobstore.ErrDamaged
	}
	return s.Put(ctx, key, data)
}

func (s *sloppy) Time(context.Context) (time.Time, error) { return s.time, nil }

func TestUnenforcedFeaturesAreDetected(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 600, time.UTC)
	for _, c := range []struct {
		enforce blobstore.Checksum
		want    blobstore.Checksum
		off     time.Duration
		alarm   bool
		unfit   bool
	}{
		{"", blobstore.ChecksumNone, 0, false, false},
		{blobstore.ChecksumMD5, blobstore.ChecksumMD5, 30 * time.Second, false, false},
		{blobstore.ChecksumSHA256, blobstore.ChecksumSHA256, -61 * time.Second, true, false},
		{blobstore.ChecksumCRC32C, blobstore.ChecksumCRC32C, 14 * time.Minute, true, false},
		{"", blobstore.ChecksumNone, -16 * time.Minute, true, true},
	} {
		s := &sloppy{Store: memory.New(nil, 0), enforce: c.enforce, time: now.Add(c.off).Truncate(time.Second)}
		a, err := Probe(t.Context(), s, Options{Now: func() time.Time { return now }})
		if a.ConditionalPut || a.Checksum != c.want || a.SkewAlarm != c.alarm || (err != nil) != c.unfit {
			t.Errorf("%+v: found %+v, %v", c, a, err)
		}
		wantEmpty(t, s)
	}
}

func TestUnfitStores(t *testing.T) {
	for name, c := range map[string]struct {
		rule faults.Rule
		want string
	}{
		"damage": {faults.Rule{Op: faults.Get, Damage: true, Flip: 5}, "read back"},
		"short":  {faults.Rule{Op: faults.Get, Short: true, Keep: 5}, "read back"},
		"absent": {faults.Rule{Op: faults.Get, Count: 1, Err: blobstore.ErrNotFound}, "read back"},
		"range":  {faults.Rule{Op: faults.Get, From: 2, Count: 1, Err: blobstore.ErrRange}, "range reads"},
		"once":   {faults.Rule{Op: faults.Put, From: 2, Count: 1, Err: blobstore.ErrForbidden}, "overwritten"},
		"keeps":  {faults.Rule{Op: faults.Delete, Count: 1, Err: blobstore.ErrForbidden}, "deleted"},
	} {
		s := faults.New(memory.New(nil, 0), c.rule)
		if _, err := Probe(t.Context(), s, withoutWaits()); !errors.Is(err, ErrUnfit) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want ErrUnfit and %q", name, err, c.want)
		}
		s.Heal()
		wantEmpty(t, s)
	}
	for _, kind := range []error{blobstore.ErrForbidden, blobstore.ErrUnavailable, blobstore.ErrFull, blobstore.ErrThrottled} {
		s := faults.New(memory.New(nil, 0), faults.Rule{Op: faults.Put, Err: kind})
		if _, err := Probe(t.Context(), s, withoutWaits()); !errors.Is(err, kind) || errors.Is(err, ErrUnfit) {
			t.Errorf("got %v, want %v: that says nothing of what it can do", err, kind)
		}
	}
}

// canceling ends the probe's context in the middle.
type canceling struct {
	*memory.Store
	cancel func()
}

func (c canceling) Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	c.cancel()
	return c.Store.Get(ctx, key, off, n)
}

func TestCanceledProbeCleansUp(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	s := memory.New(nil, 0)
	if _, err := Probe(ctx, canceling{s, cancel}, Options{}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want canceled", err)
	}
	wantEmpty(t, s)
}

// perObjectLimit allows one write per second to an object.
type perObjectLimit struct {
	*memory.Store
	written map[string]time.Time
}

func (s perObjectLimit) admit(key string) error {
	if time.Since(s.written[key]) < time.Second {
		return blobstore.ErrThrottled
	}
	s.written[key] = time.Now()
	return nil
}

func (s perObjectLimit) Put(ctx context.Context, key string, data []byte) error {
	if err := s.admit(key); err != nil {
		return err
	}
	return s.Store.Put(ctx, key, data)
}

func (s perObjectLimit) PutIfAbsent(ctx context.Context, key string, data []byte) (bool, error) {
	if err := s.admit(key); err != nil {
		return false, err
	}
	return s.Store.PutIfAbsent(ctx, key, data)
}

func (s perObjectLimit) Delete(ctx context.Context, key string) error {
	if err := s.admit(key); err != nil {
		return err
	}
	return s.Store.Delete(ctx, key)
}

func TestWriteLimitPerObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := perObjectLimit{memory.New(time.Now, 0), map[string]time.Time{}}
		if a, err := Probe(t.Context(), s, Options{}); err != nil || !a.ConditionalPut {
			t.Errorf("found %+v, %v", a, err)
		}
		wantEmpty(t, s)
	})
}

func TestReadOnlyProbe(t *testing.T) {
	s := faults.New(memory.New(nil, 0))
	if _, err := Probe(t.Context(), s, Options{ReadOnly: true}); err == nil {
		t.Error("it passed without previous results")
	}
	previous := Abilities{ReadAfterWrite: true, Range: true, Overwrite: true, Delete: true, Links: true}
	a, err := Probe(t.Context(), s, Options{Previous: &previous, ReadOnly: true})
	if writes := s.Calls(faults.Put) + s.Calls(faults.Delete); err != nil || !a.Full || !a.Links || writes > 0 {
		t.Errorf("found %+v, %v with %d writes", a, err, writes)
	}
}

func TestDeniedCopyIsAMissingCapability(t *testing.T) {
	s := faults.New(memory.New(nil, 0), faults.Rule{Op: faults.Copy, Err: blobstore.ErrForbidden})
	if a, err := Probe(t.Context(), s, Options{}); err != nil || a.ServerCopy {
		t.Errorf("found %+v, %v", a, err)
	}
}
