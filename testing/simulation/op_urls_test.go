//go:build full

package simulation

import (
	"context"
	"net/http"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

func init() {
	register(
		operation{"create a URL", 4, with((*sim).createURL, version.live)},
		operation{"use a URL", 4, with(func(s *sim, u downloadURL) { u.check(s) })},
		operation{"revoke a URL", 2, with((*sim).revokeURL)},
		operation{"disable a URL's creator", 1, with((*sim).disableCreator, version.live)},
	)
}

type downloadURL struct {
	v1.DownloadURL
	of      version // as it was when the URL was created
	revoked bool
}

// valid is false once the version was deleted, even if it has been restored.
func (u downloadURL) valid(s *sim) bool {
	v, ok := s.model[u.of.id].(version)
	return ok && v.deletions == u.of.deletions && !u.revoked && time.Now().Before(u.Expires)
}

func (u downloadURL) check(s *sim) {
	c := u.of.content
	if v, ok := s.model[u.of.id].(version); ok {
		c = v.content
	}
	s.readIf(u.valid(s), reader{by: c.owner.user, what: "use a URL of " + u.of.String(), get: fetch(u.URL)}, c)
}

func fetch(link string) func(context.Context, *session) ([]byte, error) {
	return func(ctx context.Context, c *session) ([]byte, error) {
		return c.send(ctx, http.MethodGet, link, nil, nil)
	}
}

func (s *sim) createURL(v version) {
	if !v.intact() {
		return
	}
	s.awaitCalm()
	s.read(s.ownPull(v), v.content, v.regions[0]) // a URL needs a complete replica
	u := downloadURL{of: v}
	s.write(request{by: v.owner.user, what: "create a URL of " + v.String(), region: v.regions[0],
		do: func(ctx context.Context, c *session) (err error) {
			u.DownloadURL, err = c.CreateDownloadURL(ctx, v.gallery, v.image, v.name, v1.DownloadURLRequest{TTLSeconds: 86400})
			return err
		}})
	s.model["url/"+s.name("")] = u
	u.check(s)
}

func (s *sim) disableCreator(v version) {
	if !v.intact() {
		return
	}
	s.awaitCalm()
	s.read(s.ownPull(v), v.content, v.regions[0]) // a URL needs a complete replica
	leaver := s.createUser(v.owner, s.name("leaver"), "Reader")
	var u v1.DownloadURL
	s.write(request{by: leaver, what: "create a URL of " + v.String(), region: v.regions[0],
		do: func(ctx context.Context, c *session) (err error) {
			u, err = c.CreateDownloadURL(ctx, v.gallery, v.image, v.name, v1.DownloadURLRequest{TTLSeconds: 86400})
			return err
		}})
	use := reader{by: v.owner.user, what: "use the URL of " + leaver.name, get: fetch(u.URL)}
	s.readIf(true, use, v.content)
	s.must(s.operator, "disable "+leaver.name, func(ctx context.Context, c *session) error {
		_, err := c.PatchPrincipal(ctx, leaver.id, v1.PrincipalPatch{Disabled: new(true)})
		return err
	})
	s.readIf(false, use, v.content)
}

func (s *sim) revokeURL(u downloadURL) {
	if !u.valid(s) {
		return
	}
	s.write(request{by: u.of.owner.user, what: "revoke a URL of " + u.of.String(), repeated: gallery.ErrNotFound,
		do: func(ctx context.Context, c *session) error {
			return c.RevokeDownloadURL(ctx, u.of.gallery, u.of.image, u.of.name, u.ID)
		}})
	u.revoked = true
	revise(s, func(other downloadURL) downloadURL { other.revoked = other.revoked || other.ID == u.ID; return other })
	u.check(s)
}
