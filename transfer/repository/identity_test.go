package repository

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"time"

	"loggia/blobstore/memory"
)

// preempted stores the identity of another store id, or the same one, just before each conditional put.
type preempted struct {
	*memory.Store
	by string
}

func (s preempted) PutIfAbsent(ctx context.Context, key string, data []byte) (bool, error) {
	if err := s.Put(ctx, key, bytes.ReplaceAll(data, []byte("ours"), []byte(s.by))); err != nil {
		return false, err
	}
	return s.Store.PutIfAbsent(ctx, key, data)
}

func TestWriteIdentityRecognizesItsOwnObject(t *testing.T) {
	for by, want := range map[string]error{"ours": nil, "theirs": ErrIdentity} {
		store := preempted{memory.New(time.Now, 1<<20), by}
		err := WriteIdentity(t.Context(), store, Identity{Cluster: "c", Generation: 1, Region: "west", Store: "ours"})
		if !errors.Is(err, want) {
			t.Errorf("the object is %s: %v, want %v", by, err, want)
		}
	}
}
