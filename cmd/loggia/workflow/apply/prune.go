package apply

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"loggia/gallery"
)

// planDeletions handles the stored resources that are not wanted. Only prune deletes them: those inside a declared gallery,
// the credentials of declared principals, and the roles that a roleList covers.
func (s *session) planDeletions(ctx context.Context, wanted map[address]bool) (deletions []*Change, _ error) {
	var extra []resource
	outside := map[scope][]string{}
	prunable := s.prunableRoles()
	for key, r := range s.current {
		_, removable := r.settings.(remover)
		switch {
		case wanted[key] || !removable:
		case r.gallery != "" || r.kind == kindFederated: // only the credentials of declared principals are read
			extra = append(extra, r)
		case r.kind != kindAssignment:
		case prunable[grant(address{kind: kindAssignment, scope: r.scope}, s.principals.id(r.principal))]:
			extra = append(extra, r)
		case s.concerns(r.scope) && (s.me.ID == "" || s.principals.id(r.principal) != s.me.ID):
			outside[r.scope] = append(outside[r.scope], r.name+" for "+r.principal)
		}
	}

	for in, roles := range outside {
		s.notef("roles on %s that are not declared and still apply: %s; remove them with loggia acl role unassign",
			in, strings.Join(sortedSet(roles), ", "))
	}
	if !s.prune {
		if len(extra) > 0 {
			s.notef("resources, roles and credentials that are not declared: %d; --prune --dry-run lists them", len(extra))
		}
		return nil, nil
	}

	var kept sync.Map // the keys of definitions, which keep their channels, locks and the rest too
	err := forEach(ctx, extra, func(r resource) error {
		if r.kind != kindImage && r.kind != kindApplication {
			return nil
		}
		reason, err := s.reasonToKeep(ctx, r.scope)
		if reason != "" {
			kept.Store(r.key(), true)
			s.notef("%s is not declared, and is kept because %s", r.address, reason)
		}
		return err
	})

	slices.SortFunc(extra, func(a, b resource) int { return cmp.Compare(a.title(), b.title()) })
	for _, r := range extra {
		if _, isKept := kept.Load(definitionIn(r.scope).key()); isKept {
			continue
		}
		if r.kind == kindAssignment && s.isCaller(r.principal) {
			s.notef("%s is not declared, and is kept because it is yours; remove it with loggia acl role unassign", r.address)
			continue
		}
		if r.kind == kindFederated && s.isCaller(r.principal) {
			s.notef("%s is not declared, and is kept because it is yours; remove it with loggia acl principal federation remove", r.address)
			continue
		}
		c := &Change{Action: Delete, Destructive: true, resource: r, old: r.settings}
		if r.kind == kindChannel || r.kind == kindLock {
			if names := s.policiesWithin(r.scope); len(names) > 0 {
				c.warnf("it no longer protects versions from the retention policy of %s", strings.Join(names, ", "))
			}
		}
		deletions = append(deletions, c)
	}
	if err != nil {
		return nil, err
	}

	deletions = append(deletions, s.refuseUnreadRoleLists()...)
	return deletions, forEach(ctx, deletions, func(c *Change) error {
		if channel, ok := c.settings.(*Channel); ok {
			return channel.warnOfFollowers(ctx, s, c)
		}
		return nil
	})
}

// concerns reports whether a scope outside the galleries is declared, or is above something that is.
func (s *session) concerns(in scope) bool {
	if in.set != "" {
		return s.declared.find(address{kind: kindSet, scope: in}) != nil
	}
	for name, group := range s.galleryGroups {
		if strings.EqualFold(group, in.group) && s.declared.find(address{kind: kindGallery, scope: scope{gallery: name}}) != nil {
			return true
		}
	}
	return in.group == "" || s.declared.find(address{kind: kindGroup, scope: in}) != nil
}

// reasonToKeep says why an undeclared definition must not be deleted, or returns "".
func (s *session) reasonToKeep(ctx context.Context, in scope) (string, error) {
	for _, r := range s.declared.resources {
		if feed, ok := r.settings.(*Feed); ok && strings.EqualFold(r.gallery, in.gallery) && containsName(feed.Images, in.definition) {
			return "feed " + r.name + " names it", nil
		}
	}
	versions, err := s.Client.Versions(ctx, in.gallery, in.definition)
	if len(versions.Value) > 0 {
		return "it has versions", nil
	}
	deleted, deletedErr := s.Client.DeletedVersions(ctx, in.gallery, in.definition)
	switch err = cmp.Or(err, deletedErr); {
	case errors.Is(err, gallery.ErrForbidden):
		return "you may not list its versions", nil
	case len(deleted.Value) > 0:
		return "it has soft-deleted versions", nil
	}
	return "", err
}
