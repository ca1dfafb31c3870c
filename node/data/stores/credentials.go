package stores

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"weak"

	"loggia/blobstore/s3"
	"loggia/node/config"
)

// s3Clients tracks the open S3 clients by store name, so that a reload can replace their credentials.
type s3Clients struct {
	mu       sync.Mutex
	reloaded map[string]s3.Credentials
	// Every attempt to bring a store into service opens clients, and most are dropped again.
	opened map[string][]weak.Pointer[s3.Store]
}

func (c *s3Clients) open(name string, o s3.Options) (*s3.Store, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if credentials, ok := c.reloaded[name]; ok {
		o.Credentials = credentials
	}
	client, err := s3.Open(o)
	if err != nil {
		return nil, err
	}
	if c.opened == nil {
		c.opened = map[string][]weak.Pointer[s3.Store]{}
	}
	live := slices.DeleteFunc(c.opened[name], func(p weak.Pointer[s3.Store]) bool { return p.Value() == nil })
	c.opened[name] = append(live, weak.Make(client))
	return client, nil
}

func (c *s3Clients) setCredentials(name string, credentials s3.Credentials) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, pointer := range c.opened[name] {
		if client := pointer.Value(); client != nil {
			if err := client.SetCredentials(credentials); err != nil {
				return fmt.Errorf("store %s: %w", name, err)
			}
		}
	}
	if c.reloaded == nil {
		c.reloaded = map[string]s3.Credentials{}
	}
	c.reloaded[name] = credentials
	return nil
}

// ReloadCredentials applies the credentials of a new configuration. It skips stores that were added or moved,
// because their credentials are not meant for the bucket in service.
func (m *Manager) ReloadCredentials(configured []config.Store) error {
	var errs []error
	for _, c := range configured {
		same := func(running config.Store) bool { return running.Name == c.Name && location(running) == location(c) }
		if c.Kind == "s3" && slices.ContainsFunc(m.o.Stores, same) {
			errs = append(errs, m.s3Clients.setCredentials(c.Name, c.S3.Options().Credentials))
		}
	}
	return errors.Join(errs...)
}
