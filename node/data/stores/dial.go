package stores

import (
	"fmt"

	"loggia/blobstore"
	"loggia/blobstore/filesystem"
	"loggia/node/config"
)

// dial opens a configured store without decorators.
func (m *Manager) dial(c config.Store, sum blobstore.Checksum) (blobstore.Store, error) {
	if m.o.Dial != nil {
		return m.o.Dial(c)
	}
	if c.Kind == "filesystem" {
		return filesystem.Open(c.Path, filesystem.Options{})
	}
	o := c.S3.Options()
	o.Checksum = sum
	s, err := m.s3Clients.open(c.Name, o)
	if err != nil {
		return nil, fmt.Errorf("store %s: %w", c.Name, err)
	}
	return s, nil
}

// location describes a store's location for messages, without secrets.
func location(c config.Store) string {
	if c.Kind == "filesystem" {
		return c.Path
	}
	return c.S3.Endpoint + "/" + c.S3.Bucket + "/" + c.S3.Prefix
}
