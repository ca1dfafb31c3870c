package apply

import (
	"cmp"
	"context"
	"slices"
	"time"

	apiresource "loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/pgp"
	"loggia/internal/printable"
)

func mirrorSettings(m v1.Mirror) *Mirror {
	return &Mirror{
		URL:       m.URL,
		Checksums: m.Checksums,
		Member:    m.Member,
		Location:  m.Location,
		Keyring:   m.Keyring,
		Interval:  time.Duration(m.IntervalSeconds) * time.Second,
	}
}

func (s *session) readMirrors(ctx context.Context, f *File) error {
	mirrors, err := s.Client.Mirrors(ctx)
	s.mirrors = map[address]v1.Mirror{}
	for _, m := range mirrors.Value {
		s.mirrors[address{kind: kindMirror, scope: scope{gallery: m.Gallery, definition: m.Image}}.key()] = m
		if g := f.Galleries[m.Gallery]; g != nil && g.Images[m.Image] != nil {
			g.Images[m.Image].Mirror = mirrorSettings(m)
		}
	}
	return s.tolerate(kindMirror, scope{}, err)
}

func (m *Mirror) normalize(address) error {
	interval := cmp.Or(m.Interval, gallery.DefaultMirrorInterval)
	m.Interval = m.Interval.Truncate(time.Second)
	omit(&m.Interval, gallery.DefaultMirrorInterval)
	if m.Keyring != "" {
		keyring, err := pgp.ParseKeyring([]byte(m.Keyring))
		if err != nil {
			return invalidf("keyring", "%v", err)
		}
		if m.Keyring, err = keyring.Armor(); err != nil {
			return invalidf("keyring", "%v", err)
		}
	}
	return apiresource.CheckDeclaredMirror(gallery.Mirror{
		URL:       m.URL,
		Checksums: m.Checksums,
		Member:    m.Member,
		Keyring:   m.Keyring,
		Interval:  interval,
		Location:  placeholderRegion,
	})
}

// adopt fills in the secrets that an export has redacted. A stored secret is never sent to another URL.
func (m *Mirror) adopt(_ context.Context, s *session, c *Change) error {
	old, exists := c.old.(*Mirror)
	if !exists {
		c.skip = printable.IsRedacted(m.URL) || printable.IsRedacted(m.Checksums)
		if c.skip {
			c.warnf("it is not created, because its URL is redacted; declare the whole URL, or run loggia mirror create once")
		}
		return nil
	}
	s.planRevival(c)
	adopt := func(key string, want *string, stored string) error {
		switch {
		case *want == printable.URL(stored) || printable.URL(*want) == stored:
			*want = stored // which the cluster redacts for a caller who may not change it
		case printable.IsRedacted(*want):
			return refusef(gallery.ErrConflict, key, "is redacted, but differs from the stored URL; declare the whole URL")
		}
		return nil
	}
	return cmp.Or(adopt("url", &m.URL, old.URL), adopt("checksums", &m.Checksums, old.Checksums))
}

// planRevival writes a mirror again if its creator's rights have ended. A mirror that the plan cannot revive gets a warning,
// so that the rest of the file still applies.
func (s *session) planRevival(c *Change) {
	const orphaned = "it no longer works, because the token or the rights of its creator %s have ended; "
	locked := slices.ContainsFunc(s.locks, func(l activeLock) bool {
		return l.level == readOnly && gallery.InScope(l.scope, s.id(c.scope))
	})
	switch m := s.mirrors[c.key()]; {
	case m.Adoptable && !locked:
		c.rewrite = true
		c.warnf(orphaned+"it will use your rights", m.CreatedBy)
	case m.Orphaned:
		c.warnf(orphaned+"to revive it, apply the file with the right to change it, and without a ReadOnly lock", m.CreatedBy)
	case m.Error != "":
		c.warnf("it is failing: %s", m.Error)
	case m.PassedOver != "":
		c.warnf("it finds no match in %s, which is newer", m.PassedOver)
	}
}

func (m *Mirror) check(_ context.Context, _ *session, c *Change) error {
	if printable.IsRedacted(m.URL) || printable.IsRedacted(m.Checksums) {
		return refusef(gallery.ErrForbidden, "", "you may not change this mirror")
	}
	if c.changes("checksums") && m.Checksums == "" {
		c.warnUnprotected("checksums", "the mirror will no longer verify downloads against this checksum list")
	}
	return nil
}

func (*Mirror) get(ctx context.Context, s *session, at address) (stored, error) {
	m, err := s.Client.Mirror(ctx, at.gallery, at.definition)
	if err != nil {
		return stored{}, ignoreNotFound(err)
	}
	return stored{settings: mirrorSettings(m)}, nil
}

func (m *Mirror) put(ctx context.Context, s *session, c *Change, _ stored) error {
	_, err := s.Client.PutMirror(ctx, c.gallery, c.definition, v1.MirrorSettings{
		URL:             m.URL,
		Checksums:       m.Checksums,
		Member:          m.Member,
		IntervalSeconds: int64(m.Interval / time.Second),
		Location:        m.Location,
		Keyring:         m.Keyring,
		RemoveKeyring:   m.Keyring == "" && c.changes("keyring"),
	})
	return err
}

func (*Mirror) remove(ctx context.Context, s *session, at address, _ stored) error {
	return s.Client.DeleteMirror(ctx, at.gallery, at.definition)
}
