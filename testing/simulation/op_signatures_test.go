//go:build full

package simulation

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"time"

	"loggia/api/client"
	"loggia/api/signing"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/signature"
	"loggia/testing/harness/signer"
)

func init() {
	register(
		operation{"sign", 4, with((*sim).sign, version.intact)},
		operation{"require a key on a channel", 1, with((*sim).requireKey, version.intact)},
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
	if !ok || !v.live() || v.isRevoked() {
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

// requireKey moves a new channel to a version that one key has signed. The channel must refuse any other key, and a
// signature that a later change of the application's custom actions has invalidated.
func (s *sim) requireKey(v version) {
	if len(s.deleteLocks(s.galleryOf(v).id())) > 0 {
		return
	}
	s.sign(v)
	f, _ := s.model["signature of "+v.id].(signed)
	set := func(what string, key signature.PublicKey, refused refusals) {
		s.write(request{by: v.owner.user, what: fmt.Sprintf("require %s for %s", what, v), refused: refused,
			do: func(ctx context.Context, c *session) error {
				_, err := c.SetChannel(ctx, v.gallery, v.image, "signed",
					v1.ChannelRequest{Version: v.name, RequiredKey: new(string(key.PEM()))}, client.Precondition{})
				return err
			}})
	}
	set("another key", signer.New(s.t).Public, refusals{gallery.ErrVerification})
	set("its key", f.key, nil)
	s.write(request{by: v.owner.user, what: "delete the channel", repeated: gallery.ErrNotFound,
		do: func(ctx context.Context, c *session) error {
			return c.DeleteChannel(ctx, v.gallery, v.image, "signed", client.Precondition{})
		}})
	if v.image == "os" {
		return
	}
	setActions := func(actions ...object) {
		s.must(v.owner.user, "change the custom actions", arm(http.MethodPatch, path.Dir(path.Dir(v.id)), galleriesAPI,
			object{"properties": object{"supportedOSType": "Linux", "customActions": append([]object{}, actions...)}}))
	}
	setActions(object{"name": "unsigned", "script": "true"})
	set("an outdated signature", f.key, refusals{gallery.ErrVerification})
	setActions()
}
