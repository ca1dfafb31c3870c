package member

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"loggia/cluster/pki"
	"loggia/gallery"
	"loggia/internal/clusterca"
)

const keyringFile = "keyring.json"

// Keyring is a node's copy of the cluster's sealed keys. It is stored outside the Raft log, because a node needs
// a valid certificate before it can receive the log. The zero value holds no keys.
type Keyring struct {
	Generation uint64 `json:"generation"`
	gallery.ClusterKeys
}

func keyringOf(c *gallery.Cluster) Keyring { return Keyring{c.Generation, c.CurrentKeys()} }

// newerThan keeps a node that replays the log from going back to retired keys.
func (k Keyring) newerThan(other Keyring) bool {
	return cmp.Or(cmp.Compare(k.Generation, other.Generation), cmp.Compare(k.Serial, other.Serial)) > 0
}

// corrects reports whether other is a damaged copy of k. The keys change only together with Generation or Serial, so a
// copy is damaged if it differs in the keys or in those numbers, but not in both.
func (k Keyring) corrects(other Keyring) bool {
	same := func(a, b gallery.KeySet) bool {
		return (a.Next == nil) == (b.Next == nil) && slices.EqualFunc(a.All(), b.All(), func(a, b *gallery.SealedKey) bool {
			return bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Cert, b.Cert)
		})
	}
	return (same(k.CA, other.CA) && same(k.Gossip, other.Gossip)) != (k.Generation == other.Generation && k.Serial == other.Serial)
}

// authority unseals the CA that issues the certificates of nodes.
func (k Keyring) authority(secret []byte) (*pki.CA, error) {
	ca := k.CA.ForNodes()
	if ca == nil {
		return nil, &gallery.Error{Kind: gallery.ErrUnavailable, Message: "this node has not received the cluster's CA yet"}
	}
	return pki.Unseal(ca.Cert, ca.Key, secret)
}

// bundle returns the CAs that clients should trust in PEM, the one that issues the certificates of nodes first.
func (k Keyring) bundle(secret []byte, now time.Time) []byte {
	var bundle []byte
	for _, ca := range k.CA.All() {
		cert := validCert(ca, secret, now)
		if ca == k.CA.ForNodes() {
			bundle = slices.Concat(cert, bundle)
		} else {
			bundle = append(bundle, cert...)
		}
	}
	return bundle
}

// validCert returns the certificate of a CA, or an extension of it if it has expired. Without that, the nodes could not
// connect to each other, and so could not elect the leader that replaces the CA.
func validCert(sealed *gallery.SealedKey, secret []byte, now time.Time) []byte {
	if cert, err := pki.ParseCert(sealed.Cert); err != nil || now.Before(cert.NotAfter) {
		return sealed.Cert
	}
	ca, err := pki.Unseal(sealed.Cert, sealed.Key, secret)
	if err != nil {
		return sealed.Cert // Credentials.Problems reports the key
	}
	extended, err := ca.ExtendedCertPEM()
	if err != nil {
		return sealed.Cert
	}
	return extended
}

// admitsNodes reports whether a node whose certificate is from the CA own also trusts another CA of its bundle. If the
// keyring is lost, it trusts only a later CA, because an earlier one may be exposed.
func (k Keyring) admitsNodes(other, own *x509.Certificate) bool {
	if k.CA.Active == nil {
		return clusterca.Created(other).After(clusterca.Created(own))
	}
	return slices.ContainsFunc(k.CA.All(), func(key *gallery.SealedKey) bool {
		cert, err := pki.ParseCert(key.Cert)
		return err == nil && bytes.Equal(cert.RawSubjectPublicKeyInfo, other.RawSubjectPublicKeyInfo) && !key.Exposed
	})
}

// gossipKeys unseals the gossip keys, the active one first. It leaves out those that were sealed with a damaged secret.
// All healthy nodes do the same, so they still share a key.
func (k Keyring) gossipKeys(id Identity) ([][]byte, error) {
	k.Gossip = id.usable(k.Gossip)
	if k.Gossip.Active == nil {
		return [][]byte{id.Gossip}, nil
	}
	var keys [][]byte
	for _, sealed := range k.Gossip.All() {
		key, err := pki.OpenGossipKey(sealed.Key, id.Secret)
		if err != nil {
			return nil, fmt.Errorf("gossip key: %w", err)
		}
		keys = append(keys, key)
	}
	return keys, nil
}

func (d Dir) loadKeyring() (Keyring, error) {
	var k Keyring
	b, err := os.ReadFile(d.path(keyringFile))
	if errors.Is(err, fs.ErrNotExist) {
		return k, nil
	}
	if err == nil {
		_, err = decodeChecked(b, &k)
	}
	if err != nil {
		return Keyring{}, fmt.Errorf("%s: %w", d.path(keyringFile), err)
	}
	return k, nil
}
