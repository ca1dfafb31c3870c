package service

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"slices"

	"loggia/api/resource"
	"loggia/gallery"
	"loggia/internal/clientsecret"
	"loggia/internal/digest"
)

// secretSource derives the secrets of the credentials that one request creates.
//
// A repeated request gets the row of its first run, which holds only a hash. So a secret is derived from the cluster
// secret, the row's id and the request's idempotency key. The state and its backups get only a hash of that key.
type secretSource struct {
	clusterSecret []byte
	requestID     string
}

// secretSource also returns the context in which to propose the credential, whose idempotency key is that hash.
func (s *core) secretSource(ctx context.Context) (context.Context, secretSource) {
	caller := resource.CallerOf(ctx)
	id := caller.RequestID
	if id == "" {
		return ctx, secretSource{s.o.ClusterSecret, rand.Text()}
	}
	caller.RequestID = digest.Of([]byte(id)).String()
	return resource.WithCaller(ctx, caller), secretSource{s.o.ClusterSecret, id}
}

func (s secretSource) derive(id string) [32]byte {
	mac := hmac.New(sha256.New, s.clusterSecret)
	fmt.Fprintf(mac, "loggia credential\x00%s\x00%s", id, s.requestID)
	return [32]byte(mac.Sum(nil))
}

// hash returns what the row of a new token stores.
func (s secretSource) hash(id gallery.TokenID) digest.Digest {
	secret := s.derive(string(id))
	return digest.Of(secret[:])
}

// tokenSecret returns the secret of a committed token. It fails if an earlier release served the request's first run.
func (s secretSource) tokenSecret(id gallery.TokenID, hash digest.Digest) ([32]byte, error) {
	if s.hash(id) != hash {
		return [32]byte{}, errSecretLost
	}
	return s.derive(string(id)), nil
}

// clientSecret returns the text of the client secret with an id: the one that the caller chose, or a derived one.
func (s secretSource) clientSecret(id, chosen string) string {
	if chosen != "" {
		return chosen
	}
	return clientsecret.From(s.derive(id))
}

// findClientSecret returns the secret of a committed principal that this request added, and its text.
func (s secretSource) findClientSecret(p *gallery.Principal, chosen string) (gallery.Secret, string, error) {
	for _, row := range slices.Backward(p.Secrets) {
		if text := s.clientSecret(row.ID, chosen); digest.Of([]byte(text)) == row.Hash {
			return row, text, nil
		}
	}
	return gallery.Secret{}, "", errSecretLost
}

var errSecretLost = &gallery.Error{Kind: gallery.ErrConflict,
	Message: "an earlier request with this request id created another credential; use a new request id"}
