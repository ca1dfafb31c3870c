package stores

import (
	"context"

	"loggia/gallery"
	"loggia/transfer/frame"
	"loggia/transfer/repository"
)

// DataKey returns the key of a domain, or nil if the domain is not encrypted.
func (d *Depot) DataKey(ctx context.Context, domain gallery.Domain) (*frame.Key, error) {
	if !domain.Encrypted() {
		return nil, nil
	}
	return d.o.DataKey(ctx, domain)
}

func (d *Depot) keySource(domain gallery.Domain) repository.KeySource {
	if !domain.Encrypted() {
		return nil
	}
	return domainKey{d, domain}
}

type domainKey struct {
	depot  *Depot
	domain gallery.Domain
}

// DataKey implements repository.KeySource.
func (k domainKey) DataKey(ctx context.Context) (*frame.Key, error) {
	return k.depot.DataKey(ctx, k.domain)
}
