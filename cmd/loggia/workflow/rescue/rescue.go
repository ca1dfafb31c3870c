// Package rescue reads versions from stores without their cluster.
//
// It only reads the stores, and trusts none of them: entries are validated, and every chunk is verified against the root
// of its disk.
package rescue

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"loggia/blobstore"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/budget"
	"loggia/node/data/catalog"
	"loggia/transfer/buffer"
	"loggia/transfer/bundle"
	"loggia/transfer/codec"
	"loggia/transfer/frame"
	"loggia/transfer/repository"
)

const (
	// parallelReads is how many small objects are read at once.
	parallelReads = 16
	// maxListings limits how often the catalogs are read again because a running cluster has changed them meanwhile.
	maxListings = 3
	// relistDelay is the time that a running node gets to finish the update of a catalog that looks incomplete.
	relistDelay = 500 * time.Millisecond
)

// Store is an object store to read from. The caller adds any retries to Objects.
type Store struct {
	Name    string // for messages
	Objects blobstore.Store
}

// CheckUsed fails if the store holds no Loggia data, which usually means that its location was mistyped.
func (s Store) CheckUsed(ctx context.Context) error {
	_, err := repository.ReadIdentity(ctx, s.Objects)
	if err == nil || errors.Is(err, repository.ErrIdentityFormat) {
		return nil
	}
	if !errors.Is(err, repository.ErrNoIdentity) {
		return storeError(s.Name, err)
	}
	found, err := repositoriesOf(ctx, s)
	if err != nil || len(found) > 0 {
		return storeError(s.Name, err)
	}
	return &gallery.Error{
		Kind:     gallery.ErrNotFound,
		Resource: s.Name,
		Message:  "it has neither " + repository.IdentityKey + " nor image data; check the path, the prefix and the mount",
	}
}

// KeyProvider is the key file or Vault of one region. keyring.Offline implements it.
type KeyProvider interface {
	Unwrap(context.Context, gallery.Domain, gallery.WrappedKey) (*frame.Key, error)
}

type Options struct {
	Stores  []Store // the first one with a catalog gives the region for latest and channels
	Keys    []KeyProvider
	TempDir string         // for the index of the packs; empty means the system's directory
	Budget  *budget.Budget // of the process; may be nil
}

// Rescue holds what the catalogs of some stores say. Its methods must not be called concurrently.
type Rescue struct {
	*Inventory
	o Options

	repositories []*repo // nil until they are listed
	domains      map[gallery.Domain]*chunks
	dir          string // holds the indexes; empty until a disk is opened
	scratch      *bundle.Scratch
	decoder      *codec.Decoder
	cache        *cache
	spare        *buffer.Spare
	share        *budget.Share // the part of the process's budget that spare uses
}

// Open reads the catalogs. The result must be closed.
func Open(ctx context.Context, o Options) (*Rescue, error) {
	var previous *Inventory
	for attempt := 1; ; attempt++ {
		inventory, err := readInventory(ctx, o)
		if err != nil {
			return nil, err
		}
		mayBeWritten := len(inventory.doubtful)+len(inventory.gaps) > 0 && !inventory.sameObjects(previous)
		if !inventory.changing.Load() && !mayBeWritten || attempt == maxListings {
			return &Rescue{Inventory: inventory, o: o, domains: map[gallery.Domain]*chunks{}}, nil
		}
		if err := backoff.Sleep(ctx, relistDelay); err != nil {
			return nil, err
		}
		previous = inventory
	}
}

// sameObjects reports whether an earlier reading, which may be nil, has listed the same objects.
func (inv *Inventory) sameObjects(earlier *Inventory) bool {
	sameKeys := func(a, b *Catalog) bool { return slices.Equal(a.keys, b.keys) }
	return earlier != nil && slices.EqualFunc(inv.Catalogs, earlier.Catalogs, sameKeys)
}

// Close removes the temporary files.
func (r *Rescue) Close() {
	for _, repo := range r.repositories {
		repo.close()
	}
	if r.scratch != nil {
		_ = r.scratch.Close() // its files have no names
	}
	if r.share != nil {
		r.share.Close()
	}
	if r.decoder != nil {
		r.decoder.Close()
	}
	if r.dir != "" {
		_ = os.RemoveAll(r.dir) // nothing depends on it
	}
}

// Catalog describes the catalog that one cluster has written to one store.
type Catalog struct {
	Store   string             `json:"store"`
	Cluster gallery.ClusterID  `json:"cluster,omitempty"` // empty if the store has no catalog
	Region  gallery.RegionName `json:"region,omitempty"`
	// Updated is the time of the last change that the catalog has recorded. It knows of nothing later.
	Updated time.Time `json:"updated,omitzero"`
	catalog.Position
	// Complete means that it has exactly the entries that its writer last wanted.
	Complete bool `json:"complete"`

	objects blobstore.Store
	id      gallery.StoreID // empty if the head is unreadable
	keys    []catalog.Key
	newest  map[catalog.Subject]catalog.Key
	head    *catalog.Head // nil if it is unreadable

	// These are set if the head has a record of a recovery.
	dropped    map[catalog.Hash]bool // see catalog.Recovery
	keptIntact bool                  // it has exactly the entries of earlier generations that the head was written for
	lacksKept  bool                  // it has fewer of them
}

// recovery returns the head's record of a recovery, or nil.
func (c *Catalog) recovery() *catalog.Recovery {
	if c.head == nil {
		return nil
	}
	return c.head.Recovery
}

// storeError wraps a store's error with the store's name and with the gallery.Kind that selects the exit code.
func storeError(store string, err error) error {
	if err == nil || errors.Is(err, context.Canceled) {
		return err
	}
	kind := gallery.ErrUnavailable
	if errors.Is(err, blobstore.ErrForbidden) {
		kind = gallery.ErrForbidden
	}
	return &gallery.Error{Kind: kind, Resource: "store " + store, Err: err}
}

func damageError(resource, format string, args ...any) error {
	return &gallery.Error{Kind: gallery.ErrVerification, Resource: resource, Message: fmt.Sprintf(format, args...)}
}

// each calls do for several items at once, until one call fails.
func each[T any](parent context.Context, items []T, do func(context.Context, T) error) error {
	g, ctx := errgroup.WithContext(parent)
	g.SetLimit(parallelReads)
	for _, item := range items {
		if ctx.Err() != nil {
			break
		}
		g.Go(func() error { return do(ctx, item) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return parent.Err()
}
