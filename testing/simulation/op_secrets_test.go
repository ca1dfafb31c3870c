//go:build full

package simulation

import (
	"context"
	"errors"

	"loggia/gallery"
	"loggia/node/recovery"
)

func init() {
	register(operation{"restore a backup with new secrets", 1, (*sim).replaceSecrets})
}

// replaceSecrets leaves the old CA active, so that later operations run in that state until one of them rotates the CA.
func (s *sim) replaceSecrets() {
	s.audit()
	thief := &user{name: s.name("thief"), token: s.operator.token}
	s.loseAllNodes(s.takeBackup(), s.model, recovery.RestoreOptions{NewSecrets: true})
	s.token = s.operator.token

	err := s.try(thief, s.nodeIn(), func(ctx context.Context, c *session) error {
		_, err := c.Members(ctx)
		return err
	})
	if !errors.Is(err, gallery.ErrUnauthenticated) {
		s.violate(documented, "the old operator token gets %v", err)
	}
	revise(s, func(u downloadURL) downloadURL { u.revoked = true; return u })
	for _, old := range all(s, func(f feed) bool { return !f.Anonymous && !f.deleted }) {
		s.learnFeed(old)
		if v, ok := some(s, old.covers); ok {
			s.deny(old.reader(s, v), v.content, true)
		}
	}
	s.audit()
	s.acceptRestore()
}
