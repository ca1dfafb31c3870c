package repository

import (
	"context"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"loggia/blobstore"
	"loggia/transfer/index"
)

// Frames are hashed together, but each is judged alone: the reader gets those before a corrupt one.
func TestACorruptFrameEndsItsBatch(t *testing.T) {
	locs, _, r, _ := neighbours(t)
	group := coalesce(locs, 1<<40)[0][:6]
	group[3].FrameID[0] ^= 1
	for _, c := range []struct {
		unchecked []int
		frames    int
		err       error
	}{
		{nil, 3, ErrDamaged},
		{[]int{0, 2}, 3, ErrDamaged},
		{[]int{1, 3}, 6, nil},
	} {
		o := ReadOptions{Unchecked: func(loc index.Location) bool {
			return slices.ContainsFunc(c.unchecked, func(i int) bool { return group[i].FrameID == loc.FrameID })
		}}
		frames := 0
		err := r.ReadFrames(t.Context(), group, o, func(index.Location, []byte, []byte) error {
			frames++
			return nil
		})
		if frames != c.frames || !errors.Is(err, c.err) {
			t.Errorf("unchecked %v: got %d frames and %v, want %d and %v", c.unchecked, frames, err, c.frames, c.err)
		}
	}

	frames := 0
	err := r.LoadFrames(t.Context(), group, func(index.Location, []byte) { frames++ })
	if frames != 3 || !errors.Is(err, ErrDamaged) {
		t.Errorf("LoadFrames: got %d frames and %v, want 3 and ErrDamaged", frames, err)
	}
}

// tricklingStore takes a second for each read of a response.
type tricklingStore struct{ blobstore.Store }

func (s tricklingStore) Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	body, err := s.Store.Get(ctx, key, off, n)
	return tricklingBody{body}, err
}

type tricklingBody struct{ io.ReadCloser }

func (b tricklingBody) Read(p []byte) (int, error) {
	time.Sleep(time.Second)
	return b.ReadCloser.Read(p)
}

func TestFramesOfASlowStoreDoNotWaitForABatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locs, _, r, store := neighbours(t)
		var arrivals []time.Time
		group := coalesce(locs, 1<<40)[0][:4]
		err := r.Over(tricklingStore{store}).LoadFrames(t.Context(), group, func(index.Location, []byte) {
			arrivals = append(arrivals, time.Now())
		})
		if n := len(slices.CompactFunc(arrivals, time.Time.Equal)); n != len(group) || err != nil {
			t.Errorf("%d frames arrived at %d different times, with the error %v", len(group), n, err)
		}
	})
}
