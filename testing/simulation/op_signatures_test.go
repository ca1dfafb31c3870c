//go:build full

package simulation

import (
	"context"
	"errors"
	"fmt"
	"time"

	"loggia/api/v1"
	"loggia/internal/cli/signing"
	"loggia/internal/signature"
	"loggia/testing/harness/signer"
)

func init() {
	register(
		operation{"sign", 4, with((*sim).sign, version.live)},
		operation{"verify a signature", 3, with(func(s *sim, f signed) { f.check(s) })},
	)
}

// signed is a signature that lasts through soft delete, but not beyond the version that it was made for.
type signed struct {
	versionID string
	published time.Time
	key       signature.PublicKey
}

func (f signed) check(s *sim) {
	v, ok := s.model[f.versionID].(version)
	if !ok || !v.live() {
		return
	}
	s.awaitCalm()
	s.eventually(documented, v.owner.user, s.nodeIn(), "verify "+v.String(), func(ctx context.Context, c *session) error {
		got, err := c.Version(ctx, v.gallery, v.image, v.name, "")
		if err != nil {
			return err
		}
		policy := signing.Policy{Keys: []signature.PublicKey{f.key}}
		_, err = policy.Verify(ctx, c.Client, signing.Name{Gallery: v.gallery, Image: v.image, Version: v.name}, got, nil)
		switch {
		case got.Published.Equal(f.published):
			return err
		case errors.Is(err, signing.ErrUntrusted):
			return nil
		}
		return fmt.Errorf("verifying a new version with the old one's key gives: %v", err)
	})
}

func (s *sim) sign(v version) {
	name := "signature of " + v.id
	if _, done := s.model[name]; done {
		return
	}
	key := signer.New(s.t)
	f := signed{versionID: v.id, key: key.Public}
	if s.write(request{by: v.owner.user, what: "sign " + v.String(), refused: s.writeLocks(v.id),
		do: func(ctx context.Context, c *session) error {
			got, err := c.Version(ctx, v.gallery, v.image, v.name, "")
			if err != nil {
				return err
			}
			f.published = got.Published
			statement, err := got.Statement(v.gallery+"/"+v.image, nil)
			if err == nil {
				_, err = c.AddSignature(ctx, v.gallery, v.image, v.name, v1.Signature{Bundle: key.Sign(statement)})
			}
			return err
		}}) {
		s.model[name] = f
		f.check(s)
	}
}
