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

// planDeletions handles the stored resources that are not wanted. Only those inside a declared gallery are deleted,
// and only with prune.
func (s *session) planDeletions(ctx context.Context, wanted map[address]bool) (deletions []*Change, _ error) {
	var extra []resource
	for key, r := range s.current {
		switch _, removable := r.settings.(remover); {
		case wanted[key]:
		case r.kind == kindFederated:
			s.notef("%s is not declared and still works; remove it with loggia acl principal federation remove", r.address)
		case removable && r.gallery != "":
			extra = append(extra, r)
		}
	}
	if !s.prune {
		if len(extra) > 0 {
			s.notef("resources in these galleries that are not declared: %d; --prune --dry-run lists them", len(extra))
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
		c := &Change{Action: Delete, Destructive: true, resource: r, old: r.settings}
		if r.kind == kindChannel || r.kind == kindLock {
			if names := s.policiesWithin(r.scope); len(names) > 0 {
				c.warnf("it no longer protects versions from the retention policy of %s", strings.Join(names, ", "))
			}
		}
		deletions = append(deletions, c)
	}
	return deletions, err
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
