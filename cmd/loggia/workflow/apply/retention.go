package apply

import (
	"cmp"
	"context"
	"strings"
	"time"

	"loggia/api/v1"
	"loggia/gallery"
)

func retentionSettings(p v1.RetentionPolicy) *Retention {
	return &Retention{
		Keep:        p.Keep,
		MaxVersions: p.MaxVersions,
		MaxAge:      time.Duration(p.MaxAgeSeconds) * time.Second,
		KeepUsed:    time.Duration(p.KeepUsedSeconds) * time.Second,
	}
}

func (r *Retention) policy() v1.RetentionPolicy {
	return v1.RetentionPolicy{
		Keep:            r.Keep,
		MaxVersions:     r.MaxVersions,
		MaxAgeSeconds:   int64(r.MaxAge / time.Second),
		KeepUsedSeconds: int64(r.KeepUsed / time.Second),
	}
}

func (r *Retention) normalize(address) error {
	err := gallery.RetentionPolicy(*r).Validate()
	*r = *retentionSettings(r.policy())
	return err
}

// mildest returns a policy that shrinks or deletes a version only if both policies would.
func (r *Retention) mildest(other *Retention) *Retention {
	both := Retention{KeepUsed: max(r.KeepUsed, other.KeepUsed)}
	if r.MaxVersions > 0 && other.MaxVersions > 0 {
		both.MaxVersions = max(r.MaxVersions, other.MaxVersions)
	}
	if (r.Keep > 0) == (other.Keep > 0) { // otherwise one of them shrinks versions, and spares the newest from maxAge
		both.Keep = max(r.Keep, other.Keep)
		if r.MaxAge > 0 && other.MaxAge > 0 {
			both.MaxAge = max(r.MaxAge, other.MaxAge)
		}
	}
	if both == (Retention{KeepUsed: both.KeepUsed}) {
		return &Retention{}
	}
	return &both
}

// check names the versions that the policy would delete or shrink, except those that the file puts on a channel.
func (r *Retention) check(ctx context.Context, s *session, c *Change) error {
	if _, exists := s.current[definitionIn(c.scope).key()]; !exists || *r == (Retention{}) {
		return nil
	}
	old := c.old.(*Retention)
	if r.KeepUsed < old.KeepUsed {
		c.warnUnprotected("keepUsed", "the policy spares fewer versions that are in use")
	}
	if r.Keep < old.Keep && r.MaxAge > 0 {
		c.warnUnprotected("keep", "maxAge applies to more of the newest versions")
	}
	preview, err := s.Client.PreviewRetention(ctx, c.gallery, c.definition, r.policy())
	if err != nil {
		return err
	}
	affected := map[gallery.RetentionAction][]string{}
	for _, d := range preview.Versions {
		if action := gallery.RetentionAction(cmp.Or(d.Blocked, d.Action)); !s.released[release(c.scope, d.Version)] {
			affected[action] = append(affected[action], d.Version)
		}
	}
	if versions := affected[gallery.RetentionDelete]; len(versions) > 0 {
		c.warnDestructive("the policy will delete these versions: %s", strings.Join(versions, ", "))
	}
	if versions := affected[gallery.RetentionShrink]; len(versions) > 0 {
		c.warnDestructive("the policy will shrink these versions to their home region: %s", strings.Join(versions, ", "))
	}
	return nil
}

// get reads the definition first: its etag covers the policy.
func (*Retention) get(ctx context.Context, s *session, at address) (stored, error) {
	definition, err := s.Client.Image(ctx, at.gallery, at.definition)
	if err != nil {
		return stored{}, err
	}
	r, err := s.Client.Retention(ctx, at.gallery, at.definition)
	return stored{settings: retentionSettings(r.Policy), etag: definition.ETag}, err
}

func (r *Retention) put(ctx context.Context, s *session, c *Change, old stored) error {
	_, err := s.Client.PutRetentionIf(ctx, c.gallery, c.definition, r.policy(), old.unchanged())
	return err
}

// policiesWithin names the definitions of a gallery or definition scope that have a policy once the plan has run.
func (s *session) policiesWithin(in scope) (names []string) {
	for _, r := range s.current {
		inside := strings.EqualFold(r.gallery, in.gallery) && (in.definition == "" || strings.EqualFold(r.definition, in.definition))
		if r.kind == kindRetention && inside && !isDefault(cmp.Or(s.declared.find(r.address), r.settings)) {
			names = append(names, r.definition)
		}
	}
	return sortedSet(names)
}
