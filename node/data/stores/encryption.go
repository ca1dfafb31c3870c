package stores

import (
	"context"

	"loggia/gallery"
	"loggia/transfer/frame"
	"loggia/transfer/repository"
)

// DataKey returns the key of a domain, or nil if the domain is not encrypted.
func (c *RepositoryCache) DataKey(ctx context.Context, domain gallery.Domain) (*frame.Key, error) {
	if !domain.Encrypted() {
		return nil, nil
	}
	return c.o.DataKey(ctx, domain)
}

func (c *RepositoryCache) keySource(domain gallery.Domain) repository.KeySource {
	if !domain.Encrypted() {
		return nil
	}
	return domainKey{c, domain}
}

type domainKey struct {
	repos  *RepositoryCache
	domain gallery.Domain
}

// DataKey implements repository.KeySource.
func (k domainKey) DataKey(ctx context.Context) (*frame.Key, error) {
	return k.repos.DataKey(ctx, k.domain)
}
