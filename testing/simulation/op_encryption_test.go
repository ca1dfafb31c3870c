//go:build full

package simulation

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"net/http"
	"os"
	"slices"
	"time"

	v1 "loggia/api/v1"
)

func init() {
	register(operation{"lose a key", 1, with((*sim).loseKey, version.intact, func(v version) bool { return v.encrypted })})
	register(operation{"rotate a key", 1, (*sim).rotateKey})
	tenantSetup = append(tenantSetup, func(s *sim, t *tenant) {
		s.must(t.user, "create an encryption set", arm(http.MethodPut, t.encryptionSet(), disksAPI,
			object{"location": "a", "properties": object{"activeKey": object{"keyUrl": "https://loggia.invalid/keys/key/1"}}}))
	})
}

func (t *tenant) encryptionSet() string {
	return t.group("images") + compute + "/diskEncryptionSets/set"
}

func (s *sim) newKey() []byte {
	key := sha256.Sum256([]byte(s.name("key")))
	return []byte(base64.StdEncoding.EncodeToString(key[:]) + "\n")
}

// rotateKey adds a key to a region's file and has one tenant's set rewrapped.
func (s *sim) rotateKey() {
	file, t := s.nodeIn().conf.Encryption.KeyFile, pick(s, s.tenants)
	keys, err := os.ReadFile(file)
	s.require(err)
	s.require(errors.Join(os.WriteFile(file+".new", append(keys, s.newKey()...), 0o600), os.Rename(file+".new", file)))
	s.rotateSet(t)
}

func (s *sim) rotateSet(t *tenant) {
	s.must(t.user, "rotate the set", arm(http.MethodPatch, t.encryptionSet(), disksAPI,
		object{"properties": object{"activeKey": object{"keyUrl": "https://loggia.invalid/keys/key/" + s.name("v")}}}))
}

// loseKey takes a region's key file away for a while.
func (s *sim) loseKey(v version) {
	s.awaitCalm()
	v.check(s)
	m := s.nodeIn(v.regions...)
	file := m.conf.Encryption.KeyFile
	s.note("FAULT: region %s loses its key file", m.region)
	s.require(os.Rename(file, file+".lost"))
	<-time.After(2 * keyCacheTTL)
	if err := s.within(detectionLimit, func() error {
		return s.try(s.operator, s.nodeIn(), func(ctx context.Context, c *session) error {
			status, err := c.Status(ctx)
			if err != nil || slices.ContainsFunc(status.Problems, func(p v1.Problem) bool { return p.Check == "encryption" }) {
				return err
			}
			return s.attempt(s.ownPull(v), v.content, m)
		})
	}); err != nil {
		s.violate(truthful, "status shows no missing key, but a pull of %s at %s fails: %v", v, m.name, err)
	}
	s.checkStatus()
	s.require(os.Rename(file+".lost", file))
	v.check(s)
}
