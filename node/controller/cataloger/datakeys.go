package cataloger

import (
	"context"
	"errors"
	"slices"
	"sync"

	"loggia/gallery"
	"loggia/node/data/catalog"
	"loggia/transfer/frame"
)

// dataKeys supplies the keys that encrypt a catalog's entries, and caches them for one examination of the catalog.
// After a recovery, the cluster state's data key may be wrapped with a key that the region has retired, or the state
// may lack the encryption set altogether. dataKeys then uses a wrapped key from the catalog itself. It is safe for
// concurrent use.
type dataKeys struct {
	reading reading

	mu      sync.Mutex
	offered map[gallery.Domain][]*catalog.DataKey // newest first
	results map[gallery.Domain]unwrapped
}

type unwrapped struct {
	key *frame.Key
	err error
}

var errNoWrappedKey = errors.New("neither the cluster nor the store has its data key")

// offer remembers the wrapped data keys in records as fallbacks for DataKey. The records must be ordered from oldest to newest.
func (d *dataKeys) offer(records []record) {
	d.offered = map[gallery.Domain][]*catalog.DataKey{}
	for _, rec := range slices.Backward(records) {
		if rec.dataKey != nil {
			d.offered[rec.key.Domain] = append(d.offered[rec.key.Domain], rec.dataKey)
		}
	}
}

// DataKey returns the key of an encrypted domain.
func (d *dataKeys) DataKey(ctx context.Context, domain gallery.Domain) (*frame.Key, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	result, known := d.results[domain]
	if known {
		return result.key, result.err
	}

	result.err = errNoWrappedKey
	if d.regionKey(domain) != nil || len(d.offered[domain]) == 0 {
		result.key, result.err = d.reading.keys.DataKey(ctx, domain)
	}
	for _, offered := range d.offered[domain] {
		if result.err == nil {
			break
		}
		result.key, result.err = d.reading.keys.Unwrap(ctx, domain, wrappedKey(offered))
	}

	if d.results == nil {
		d.results = map[gallery.Domain]unwrapped{}
	}
	d.results[domain] = result
	return result.key, result.err
}

// regionKey returns the wrapped key that the cluster state has for the store's region, or nil.
func (d *dataKeys) regionKey(domain gallery.Domain) *gallery.RegionKey {
	v := d.reading.view
	set := v.EncryptionSetOfDomain(domain)
	if set == nil {
		return nil
	}
	key := set.KeyIn(v.Store(d.reading.storeID).Region)
	if key == nil || key.Wrapped.Ciphertext == "" {
		return nil
	}
	return key
}

func wrappedKey(k *catalog.DataKey) gallery.WrappedKey {
	return gallery.WrappedKey{KeyName: k.KeyName, Ciphertext: k.Wrapped}
}
