package repository

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"loggia/blobstore"
)

// IdentityKey is the key of the store's identity.
const IdentityKey = "loggia.json"

// ProofKey is the key of an object that releases 0.10.0 and 0.11.0 wrote after new secrets. Nothing reads it.
const ProofKey = "loggia.proof"

const (
	identityFormat = 1
	maxIdentity    = 4 << 10 // bytes
)

// Errors that prevent the use of a store.
var (
	// ErrNoIdentity means that the store has no identity yet, so one may be written.
	ErrNoIdentity = errors.New("store has no loggia.json")
	// ErrIdentity means that the store belongs to another owner or to another generation of the cluster.
	ErrIdentity = errors.New("store belongs to another owner")
	// ErrIdentityFormat means that this release cannot parse loggia.json.
	ErrIdentityFormat = errors.New("unreadable loggia.json")
)

// Identity identifies the owner of a store. Cluster, Region and Store are UUIDs.
type Identity struct {
	Cluster    string `json:"cluster"`
	Generation uint64 `json:"generation"`
	Region     string `json:"region"`
	Store      string `json:"store"`
}

type identityObject struct {
	Format int `json:"format"`
	Identity
}

// ReadIdentity returns the store's identity. It returns ErrNoIdentity, ErrIdentityFormat or a store error.
func ReadIdentity(ctx context.Context, s blobstore.Store) (Identity, error) {
	b, err := readAll(ctx, s, IdentityKey, maxIdentity)
	if errors.Is(err, blobstore.ErrNotFound) {
		return Identity{}, ErrNoIdentity
	}
	if errors.Is(err, errTooLong) {
		return Identity{}, fmt.Errorf("%w: %w", ErrIdentityFormat, err)
	}
	if err != nil {
		return Identity{}, fmt.Errorf("read store identity: %w", err)
	}
	var head struct {
		Format int `json:"format"`
	}
	if err := json.Unmarshal(b, &head); err != nil {
		return Identity{}, fmt.Errorf("%w: %w", ErrIdentityFormat, err)
	}
	if head.Format != identityFormat {
		return Identity{}, fmt.Errorf("%w: format %d", ErrIdentityFormat, head.Format)
	}
	var o identityObject
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(&o); err != nil {
		return Identity{}, fmt.Errorf("%w: %w", ErrIdentityFormat, err)
	}
	return o.Identity, nil
}

// WriteIdentity records the owner of a store. It replaces only an older generation of the same identity, and returns
// ErrIdentity for any other existing one. If the store supports conditional puts, only one of several concurrent
// writers to a new store succeeds.
func WriteIdentity(ctx context.Context, s blobstore.Store, id Identity) error {
	have, err := ReadIdentity(ctx, s)
	put := s.Put
	switch {
	case errors.Is(err, ErrNoIdentity):
		put = func(ctx context.Context, key string, data []byte) error { return putFirst(ctx, s, key, data) }
	case err != nil:
		return err
	case have == id:
		return nil
	default:
		older := have
		older.Generation = id.Generation
		if older != id || have.Generation > id.Generation {
			return identityError(have, id)
		}
	}
	return putIdentity(ctx, s, id, put)
}

func putIdentity(ctx context.Context, s blobstore.Store, id Identity, put func(context.Context, string, []byte) error) error {
	b, err := json.Marshal(identityObject{Format: identityFormat, Identity: id})
	if err != nil {
		return fmt.Errorf("write store identity: %w", err)
	}
	err = put(ctx, IdentityKey, append(b, '\n'))
	if errors.Is(err, ErrIdentity) && CheckIdentity(ctx, s, id) == nil {
		return nil // a response was lost, and the retry has found its own object
	}
	if err != nil {
		return fmt.Errorf("write store identity: %w", err)
	}
	return nil
}

// putFirst creates an object, conditionally if the store supports that. It returns ErrIdentity if the object exists.
func putFirst(ctx context.Context, s blobstore.Store, key string, data []byte) error {
	c, ok := s.(blobstore.ConditionalPutter)
	if !ok {
		return s.Put(ctx, key, data)
	}
	switch stored, err := c.PutIfAbsent(ctx, key, data); {
	case errors.Is(err, errors.ErrUnsupported):
		return s.Put(ctx, key, data)
	case err != nil:
		return err
	case !stored:
		return fmt.Errorf("%w: its identity was changed concurrently", ErrIdentity)
	}
	return nil
}

// CheckIdentity returns nil if the store has the expected identity. Otherwise it returns ErrNoIdentity, ErrIdentity,
// ErrIdentityFormat or a store error.
func CheckIdentity(ctx context.Context, s blobstore.Store, want Identity) error {
	have, err := ReadIdentity(ctx, s)
	if err != nil {
		return err
	}
	if have != want {
		return identityError(have, want)
	}
	return nil
}

func identityError(have, want Identity) error {
	return fmt.Errorf("%w: found %+v, expected %+v", ErrIdentity, have, want)
}

var errTooLong = errors.New("object is too long")

func readAll(ctx context.Context, s blobstore.Store, key string, limit int64) ([]byte, error) {
	r, err := s.Get(ctx, key, 0, -1)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	b, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err != nil {
		return nil, err
	}
	if int64(len(b)) > limit {
		return nil, fmt.Errorf("%w: more than %d bytes", errTooLong, limit)
	}
	return b, nil
}
