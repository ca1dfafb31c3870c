package tokens

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/google/uuid"

	"loggia/cluster/pki"
	"loggia/gallery"
)

// keyBits is the size of a signing key.
const keyBits = 2048

// A signing key is published 1 day before it is used, signs for 30 days, and stays published until the last token that
// it signed has expired.
const (
	keyAhead = 24 * time.Hour
	keyLife  = 30 * 24 * time.Hour
	keyAfter = TokenLife + 2*Skew
)

// NewSigningKey generates a key that is used from the given time on.
func NewSigningKey(secret []byte, from time.Time) (gallery.SigningKey, error) {
	private, err := rsa.GenerateKey(rand.Reader, keyBits)
	if err != nil {
		return gallery.SigningKey{}, fmt.Errorf("create a signing key: %w", err)
	}
	id := uuid.NewString()
	public, err := json.Marshal(jose.JSONWebKey{Key: private.Public(), KeyID: id, Algorithm: string(jose.RS256), Use: "sig"})
	if err != nil {
		return gallery.SigningKey{}, fmt.Errorf("encode a signing key: %w", err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return gallery.SigningKey{}, fmt.Errorf("encode a signing key: %w", err)
	}
	sealed, err := pki.SealSigningKey(id, der, secret)
	if err != nil {
		return gallery.SigningKey{}, err
	}
	return gallery.SigningKey{ID: id, Public: public, Private: sealed, NotBefore: from, Retires: from.Add(keyLife)}, nil
}

// keyring caches parsed and unsealed signing keys by id. The key with an id never changes.
type keyring struct {
	secret []byte

	mu      sync.Mutex
	public  map[string]*rsa.PublicKey
	private map[string]*rsa.PrivateKey
}

func newKeyring(secret []byte) *keyring {
	return &keyring{secret: secret, public: map[string]*rsa.PublicKey{}, private: map[string]*rsa.PrivateKey{}}
}

func (k *keyring) verifying(row *gallery.SigningKey) (*rsa.PublicKey, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if p := k.public[row.ID]; p != nil {
		return p, nil
	}
	var jwk jose.JSONWebKey
	if err := json.Unmarshal(row.Public, &jwk); err != nil {
		return nil, fmt.Errorf("signing key %s: %w", row.ID, err)
	}
	p, ok := jwk.Key.(*rsa.PublicKey)
	if !ok {
		return nil, fmt.Errorf("signing key %s: is a %T", row.ID, jwk.Key)
	}
	k.public[row.ID] = p
	return p, nil
}

func (k *keyring) signing(row *gallery.SigningKey) (*rsa.PrivateKey, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if p := k.private[row.ID]; p != nil {
		return p, nil
	}
	der, err := pki.OpenSigningKey(row.ID, row.Private, k.secret)
	if err != nil {
		return nil, fmt.Errorf("signing key %s: %w", row.ID, err)
	}
	any, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, fmt.Errorf("signing key %s: %w", row.ID, err)
	}
	p, ok := any.(*rsa.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("signing key %s: is a %T", row.ID, any)
	}
	k.private[row.ID] = p
	return p, nil
}

// forget drops the cached keys that are no longer in the cluster state.
func (k *keyring) forget(rows []*gallery.SigningKey) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.public)+len(k.private) <= 2*len(rows)+8 {
		return
	}
	live := map[string]bool{}
	for _, r := range rows {
		live[r.ID] = true
	}
	for id := range k.public {
		if !live[id] {
			delete(k.public, id)
		}
	}
	for id := range k.private {
		if !live[id] {
			delete(k.private, id)
		}
	}
}

// current returns the newest key that may sign at now, or nil if there are no keys. A key that is due for retirement stays
// in use until it has a successor, so that logins keep working without a leader.
func current(rows []*gallery.SigningKey, now time.Time) *gallery.SigningKey {
	var best *gallery.SigningKey
	for _, r := range rows {
		if r.NotBefore.After(now.Add(Skew)) {
			continue
		}
		if best == nil || r.NotBefore.After(best.NotBefore) || r.NotBefore.Equal(best.NotBefore) && r.ID > best.ID {
			best = r
		}
	}
	if best == nil && len(rows) > 0 { // the clock was ahead when the keys were created
		return slices.MinFunc(rows, func(a, b *gallery.SigningKey) int { return a.NotBefore.Compare(b.NotBefore) })
	}
	return best
}

// Rotation returns the changes that are due at now: whether to add a key and when it starts to sign, and which keys to
// drop.
func Rotation(rows []*gallery.SigningKey, now time.Time) (from time.Time, add bool, drop []string) {
	signs := current(rows, now)
	if signs == nil {
		return now, true, nil
	}
	if !signs.Retires.After(now.Add(keyAhead)) && !hasFutureKey(rows, now) {
		from = now.Add(keyAhead)
		add = true
	}
	for _, r := range rows {
		if r.NotBefore.Before(signs.NotBefore) && !signs.NotBefore.Add(keyAfter).After(now) {
			drop = append(drop, r.ID)
		}
	}
	return from, add, drop
}

// hasFutureKey reports whether a key is published but not in use yet.
func hasFutureKey(rows []*gallery.SigningKey, now time.Time) bool {
	return slices.ContainsFunc(rows, func(r *gallery.SigningKey) bool {
		return r.NotBefore.After(now.Add(Skew))
	})
}
