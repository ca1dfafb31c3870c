package apply

import (
	"maps"
	"slices"
	"strings"

	"loggia/gallery"
	"loggia/internal/strictyaml"
)

// roleList is an assignments key outside the galleries. Others have roles at such a scope too, so --prune removes a role
// there only if a file has that key, even an empty one, and speaks for the role's principal.
type roleList struct {
	principals []string // as the files name them
	position   strictyaml.Position
}

// addRoleLists records the assignments keys that a file has outside its galleries.
func (d *Declaration) addRoleLists(f *File, root strictyaml.Position) {
	add := func(in scope, a Assignments, at strictyaml.Position) {
		if a == nil && !at.Blank() {
			return
		}
		key := address{kind: kindAssignment, scope: in}.key()
		insert(&d.roleLists, key, roleList{slices.AppendSeq(d.roleLists[key].principals, maps.Keys(a)), at})
	}
	add(scope{}, f.Assignments, root.At("assignments"))
	add(scope{cluster: true}, f.ClusterAssignments, root.At("clusterAssignments"))
	for name, g := range entries(f.ResourceGroups) {
		add(scope{group: name}, g.Assignments, root.At("resourceGroups", name, "assignments"))
	}
	for name, set := range entries(f.EncryptionSets) {
		add(scope{set: shortSetName(name)}, set.Assignments, root.At("encryptionSets", name, "assignments"))
	}
}

// prunableRoles returns, as grants without a role, the scopes of the role lists with each principal that the file declares
// or that list names.
func (s *session) prunableRoles() map[address]bool {
	prunable := map[address]bool{}
	for key, list := range s.declared.roleLists {
		for _, name := range slices.AppendSeq(slices.Clone(list.principals), maps.Keys(s.principals.declared)) {
			if id := s.principals.id(name); id != "" {
				prunable[grant(key, id)] = true
			}
		}
	}
	return prunable
}

// refuseUnreadRoleLists returns a problem for each role list that --prune cannot enforce.
func (s *session) refuseUnreadRoleLists() (refusals []*Change) {
	for key, list := range s.declared.roleLists {
		if s.unreadable(kindAssignment, key.scope) != nil || key.cluster && !s.administersCluster() {
			refusals = append(refusals, &Change{
				resource: resource{key, &assignment{}, list.position},
				problem: refusef(gallery.ErrForbidden, "", "you may not read the roles on %s, so --prune cannot remove them; "+
					"remove this key, or have an administrator apply the file", key.scope),
			})
		}
	}
	slices.SortFunc(refusals, func(a, b *Change) int { return strings.Compare(a.title(), b.title()) })
	return refusals
}

// namesPrincipals reports whether a role list has an entry, which may be without roles.
func (d *Declaration) namesPrincipals() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(d.roleLists)), func(l roleList) bool { return len(l.principals) > 0 })
}
