package service

import (
	"context"
	"slices"

	"loggia/api/audit"
	"loggia/api/authn"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// creatorOf returns the caller as the creator of a URL or join token. A login outlasts its credential and groups for a
// while, but what it creates then would never work.
func (s *core) creatorOf(ctx context.Context, v *state.View) (*gallery.Creator, error) {
	caller, _ := authn.From(ctx)
	c := &gallery.Creator{Name: caller.Name, Principal: caller.ID, Groups: vouchedGroups(v, caller), Token: caller.Token}
	if caller.Login == "" || v.Cluster().Version < feature.CreatorLogins {
		return c, nil
	}
	c.Login = caller.Login
	current, err := s.o.Access.Creator(c, "login")
	lost := func(group gallery.PrincipalID) bool { return !slices.Contains(current.Groups, group) }
	if err != nil || slices.ContainsFunc(c.Groups, lost) {
		return nil, errorf(gallery.ErrForbidden,
			"your credential was removed or your groups have changed since you logged in; log in again")
	}
	return c, nil
}

// vouchedGroups returns the caller's groups that only its login knows. The others are looked up again on each use.
func vouchedGroups(v *state.View, caller authn.Principal) []gallery.PrincipalID {
	p := v.Principal(caller.ID)
	if p == nil {
		return nil
	}
	stored := v.GroupsOf(p)
	return slices.DeleteFunc(slices.Clone(caller.Groups), func(id gallery.PrincipalID) bool { return slices.Contains(stored, id) })
}

// asCreator returns a context for checking the rights that the creator of a join token has now. It reports false if the
// creator's access has ended.
func (s *core) asCreator(ctx context.Context, c *gallery.Creator) (context.Context, bool) {
	creator, err := s.o.Access.Creator(c, "join token")
	if err != nil {
		return nil, false
	}
	return authn.With(audit.Detached(ctx), creator), true
}
