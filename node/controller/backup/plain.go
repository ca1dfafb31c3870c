package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"loggia/gallery"
	"loggia/internal/realpath"
	"loggia/node/config"
	"loggia/transfer/repository"
)

// CheckConfig fails if a node with these options would refuse to write its backups, because they would be plain.
func CheckConfig(o config.Options) error {
	stores := make([]config.Store, 0, len(o.Stores))
	for _, store := range o.Stores {
		if store.Path != "" {
			store.Path = realpath.Of(store.Path)
		}
		stores = append(stores, store)
	}
	return checkPlain(o.Backups, stores, nil)
}

// checkPlain refuses plain backups, which hold all secrets, if they were meant to be encrypted or would be in a store.
func checkPlain(c config.Backups, own []config.Store, all []*gallery.Store) error {
	if !c.Enabled() || c.Encryption != nil {
		return nil
	}
	if c.EncryptionIsBlank() {
		return errors.New("backups.encryption: is empty, so the node writes no backups; set recipients below it, or remove the key")
	}
	if store := enclosingStore(c, own, all); store != "" {
		return fmt.Errorf("backups: the node writes no unencrypted backups into %s, whose readers would get the cluster's secrets; "+
			"set backups.encryption.recipients, or another destination", store)
	}
	return nil
}

// enclosingStore describes the store whose bucket or directory holds the backups, or returns "". own are the node's stores,
// which the cluster may not know yet. It accesses no store, so that one whose mount hangs delays no backup.
func enclosingStore(c config.Backups, own []config.Store, all []*gallery.Store) string {
	if c.S3 == nil {
		return storeAround(c.Directory, own)
	}
	for _, store := range all {
		if sameBucket(c.S3, store.Location) {
			return "the bucket of store " + store.Path()
		}
	}
	for _, store := range own {
		if sameBucket(c.S3, store.S3.Endpoint+"/"+store.S3.Bucket) {
			return "the bucket of store " + store.Name
		}
	}
	return ""
}

// storeAround finds a store among dir and its parents. The identity file also reveals one that is mounted under another
// path, or that another node serves.
func storeAround(dir string, own []config.Store) string {
	for dir = realpath.Of(dir); ; dir = filepath.Dir(dir) {
		for _, store := range own {
			if filepath.Clean(store.Path) == dir {
				return "the directory of store " + store.Name
			}
		}
		if hasStoreIdentity(dir) {
			return "the directory of a store"
		}
		if dir == filepath.Dir(dir) {
			return ""
		}
	}
}

func hasStoreIdentity(dir string) bool {
	var identity repository.Identity
	text, err := os.ReadFile(filepath.Join(dir, repository.IdentityKey))
	return err == nil && json.Unmarshal(text, &identity) == nil && identity.Store != ""
}

// sameBucket reports whether a store's location, which is ENDPOINT/BUCKET/PREFIX, is in the bucket of c.
func sameBucket(c *config.S3, location string) bool {
	own, err := url.Parse(c.Endpoint)
	if err != nil {
		return false
	}
	store, err := url.Parse(location)
	if err != nil {
		return false
	}
	bucket, _, _ := strings.Cut(strings.TrimLeft(store.Path, "/"), "/")
	return bucket == c.Bucket && serverOf(store) == serverOf(own)
}

// serverOf returns the host of an endpoint, with its port unless that is the default of HTTP or HTTPS.
func serverOf(endpoint *url.URL) string {
	return strings.TrimSuffix(strings.TrimSuffix(strings.ToLower(endpoint.Host), ":443"), ":80")
}
