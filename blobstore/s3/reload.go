package s3

import (
	"errors"
	"sync/atomic"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// SetCredentials replaces the store's credentials for all later requests. On error the old ones stay in use.
func (s *Store) SetCredentials(c Credentials) error {
	if err := errors.Join(c.Validate(), c.validateRole(s.o.Insecure)); err != nil {
		return err
	}
	provider, err := c.open(s.transport)
	if err != nil {
		return err
	}
	s.keys.current.Store(credentials.New(provider))
	return nil
}

// replaceableProvider delegates to credentials that can be replaced while requests run.
type replaceableProvider struct {
	current atomic.Pointer[credentials.Credentials]
}

// IsExpired implements credentials.Provider. Caching is left to the current credentials.
func (p *replaceableProvider) IsExpired() bool { return true }

// Retrieve implements credentials.Provider.
func (p *replaceableProvider) Retrieve() (credentials.Value, error) {
	return p.RetrieveWithCredContext(nil)
}

// RetrieveWithCredContext implements credentials.Provider.
func (p *replaceableProvider) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	return p.current.Load().GetWithContext(cc)
}
