package apply

import (
	"cmp"
	"context"
	"net/url"
	"path"
	"slices"
	"strings"

	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/gallery/rbac"
)

// assignment has no settings: its address holds the role, the principal and the scope.
type assignment struct{}

type armAssignment struct {
	Name       string
	Properties struct{ Scope, PrincipalID, PrincipalName, RoleDefinitionID string }
}

// armPageSize is the number of rows in a full page of an ARM list.
const armPageSize = 200

// checkPagedInOrder refuses a list that a node up to release 0.11.0 has cut into pages without sorting it, which loses rows.
func checkPagedInOrder(all []armAssignment) error {
	if len(all) < armPageSize || slices.IsSortedFunc(all, func(a, b armAssignment) int { return cmp.Compare(a.Name, b.Name) }) {
		return nil
	}
	return refusef(gallery.ErrNotAllowed, "", "this node's release cannot list %d or more role assignments; upgrade it", armPageSize)
}

// readAssignments uses ARM, because the list on /v1 needs a role on the whole cluster.
func (s *session) readAssignments(ctx context.Context, f *File) error {
	request := rolesAPI.at("/providers/Microsoft.Authorization/roleAssignments")
	request.Query = url.Values{"$expand": {"principalName"}}
	all, err := listAround[armAssignment](ctx, s, f, kindAssignment, request)
	for _, a := range all {
		if p := a.Properties; !s.principals.listed && p.PrincipalName != "" {
			s.principals.learn(p.PrincipalID, p.PrincipalName)
		}
	}
	index := s.attachmentsByID(f, kindAssignment)
	for _, a := range all {
		p := a.Properties
		id := path.Base(p.RoleDefinitionID)
		role, principal := cmp.Or(s.roles[id].name, id), s.principals.reference(p.PrincipalID)
		if target := index[strings.ToLower(p.Scope)].assignments; target != nil {
			insert(target, principal, sortedSet(append((*target)[principal], role)))
		} else {
			s.noteUnattached(f, "role "+role+" for "+principal, p.Scope)
		}
	}
	return err
}

func (*assignment) normalize(at address) error {
	if at.principal == "" || at.name == "" {
		return invalidf("", "the names of the principal and the role must not be empty")
	}
	return nil
}

func (*assignment) resolve(s *session, at *address) (err error) {
	if at.principal, err = s.principals.resolve(at.principal); err != nil {
		return err
	}
	if at.cluster && !s.administersCluster() {
		return refusef(gallery.ErrForbidden, "", "needs a role on the whole cluster, and a subscription of the default tenant")
	}
	role, known := s.roles[strings.ToLower(at.name)]
	if known {
		at.name = role.name
	} else if s.unreadable(kindRole, scope{}) == nil {
		var names []string
		for _, r := range s.roles {
			names = append(names, r.name)
		}
		return refusef(gallery.ErrNotFound, "", "no role %.100q; %s", at.name,
			suggest(at.name, sortedSet(names), "see loggia acl role list, or declare it under roles"))
	}
	return nil
}

func (*assignment) check(_ context.Context, s *session, c *Change) error {
	role, known := s.roles[strings.ToLower(c.name)]
	if known && !slices.ContainsFunc(role.scopes, func(id string) bool { return rbac.Covers(id, s.id(c.scope)) }) {
		return invalidf("", "role %s cannot be assigned on %s; see its assignableScopes", role.name, c.scope)
	}
	return nil
}

// administersCluster reports whether the caller can read the root scope, and sees its assignments from this subscription.
// Only such a caller learns which subscription is the default one.
func (s *session) administersCluster() bool {
	return slices.ContainsFunc(s.subscriptions,
		func(sub v1.Subscription) bool { return sub.Default && sub.Tenant == s.subscription.Tenant })
}

func (s *session) assignmentRequest(at address) v1.AssignmentRequest {
	return v1.AssignmentRequest{
		Principal: cmp.Or(s.principals.id(at.principal), at.principal),
		Role:      at.name,
		Scope:     s.id(at.scope),
	}
}

// grant identifies an assignment by its principal's id.
func grant(at address, principalID string) address {
	at.principal = principalID
	return at.key()
}

func (*assignment) get(context.Context, *session, address) (stored, error) { return stored{}, nil }

func (*assignment) put(ctx context.Context, s *session, c *Change, _ stored) error {
	made, err := s.Client.Assign(ctx, s.assignmentRequest(c.address))
	s.granted.Store(grant(c.address, made.Principal), true)
	return err
}

// remove spares an assignment that the file declares under a name that only the cluster could resolve.
func (*assignment) remove(ctx context.Context, s *session, at address, _ stored) error {
	if _, declared := s.granted.Load(grant(at, s.principals.id(at.principal))); declared {
		return nil
	}
	return s.Client.UnassignRole(ctx, s.assignmentRequest(at))
}
