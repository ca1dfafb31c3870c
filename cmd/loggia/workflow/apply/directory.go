package apply

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"loggia/api/v1"
	"loggia/cmd/loggia/workflow/lookup"
	"loggia/gallery"
	"loggia/internal/strictyaml"
)

// directory converts between the ids of principals and their labels, the names that a file uses. The cluster does not
// keep names unique.
type directory struct {
	listed bool                    // false if the caller may not list principals, and knows only those of assignments
	byID   map[string]v1.Principal // if listed

	mu       sync.Mutex
	labels   map[string]string   // by id
	ids      map[string][]string // by each lower-case name that a principal answers to
	declared map[string]string   // labels by lower-case label
}

// choseOwnName reports whether a principal's display name comes from an external provider. Such a name must never
// select it: the user could take the name of another principal, and get its roles.
func choseOwnName(p v1.Principal) bool { return p.Kind == string(gallery.KindUser) && p.Issuer != "" }

func (s *session) readDirectory(ctx context.Context, _ *File) error {
	d := &s.principals
	if s.me.Tenant != s.subscription.Tenant {
		s.unread[address{kind: kindPrincipal}] = refusef(gallery.ErrForbidden, "", "you can list only those of your own tenant")
		return nil
	}
	all, err := s.Client.Principals(ctx, "")
	if err != nil {
		return s.tolerate(kindPrincipal, scope{}, err)
	}

	d.listed = true
	for _, p := range all.Value {
		insert(&d.byID, p.ID, p)
		insert(&d.labels, p.ID, cmp.Or(p.UserName, p.Name))
		d.addNames(p.ID, p.UserName, p.ClientID)
		if !choseOwnName(p) {
			d.addNames(p.ID, p.Name)
		} else if len(s.declared.resources) > 0 && p.UserName == "" {
			d.labels[p.ID] = p.ID // unless it is declared
		}
	}

	for _, p := range all.Value { // as in the cluster, a login name selects nobody, but makes a user's name ambiguous
		if ids := d.ids[strings.ToLower(p.LoginName)]; len(s.declared.resources) > 0 && len(ids) > 0 &&
			d.byID[ids[0]].Kind == string(gallery.KindUser) {
			d.addNames(p.ID, p.LoginName)
		}
	}

	for _, r := range s.declared.resources {
		if r.kind == kindPrincipal {
			d.declare(r.principal, r.settings.(*PrincipalSettings))
		}
	}
	return nil
}

func (d *directory) addNames(id string, names ...string) {
	for _, name := range names {
		name = strings.ToLower(name)
		if name != "" && !slices.Contains(d.ids[name], id) {
			insert(&d.ids, name, append(d.ids[name], id))
		}
	}
}

// declare matches a declared principal with a stored one, by its external identity or else by its name.
func (d *directory) declare(label string, want *PrincipalSettings) {
	name := strings.ToLower(label)
	insert(&d.declared, name, label)
	for id, p := range d.byID {
		if want.Issuer == "" {
			break
		}
		if strings.EqualFold(p.Issuer, want.Issuer) && p.Subject == want.Subject && p.Kind == want.Kind {
			insert(&d.ids, name, []string{id})
		}
	}
	if ids := d.ids[name]; len(ids) == 1 {
		d.labels[ids[0]] = label
	}
}

// declaredIDs returns the ids of the declared principals that exist.
func (d *directory) declaredIDs() (ids []string) {
	for name := range d.declared {
		if len(d.ids[name]) == 1 {
			ids = append(ids, d.ids[name][0])
		}
	}
	return ids
}

// learn records a principal that was created, or that an assignment names.
func (d *directory) learn(id, label string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	insert(&d.labels, id, label)
	d.addNames(id, label)
}

func (d *directory) label(id string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return cmp.Or(d.labels[id], id)
}

// id returns the id of the one principal that answers to a name, or "". An id answers to itself.
func (d *directory) id(name string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch name = strings.ToLower(name); {
	case len(d.ids[name]) == 1:
		return d.ids[name][0]
	case gallery.ValidID(name):
		return name
	}
	return ""
}

func (d *directory) checkUnique(name string) error {
	if ids := d.ids[strings.ToLower(name)]; len(ids) > 1 {
		return refusef(gallery.ErrConflict, "", "%d principals have the name %q: %s; keep one, and delete the others with "+
			"loggia acl principal delete ID", len(ids), name, strings.Join(slices.Sorted(slices.Values(ids)), ", "))
	}
	return nil
}

// resolve returns the label of a principal that the file refers to. If principals cannot be listed, it leaves an
// unknown name for the cluster to resolve.
func (d *directory) resolve(name string) (string, error) {
	if err := d.checkUnique(name); err != nil {
		return name, err
	}
	if id := d.id(name); id != "" {
		if label := d.label(id); d.id(label) == id {
			return label, nil
		}
		return id, nil
	}
	if label, declared := d.declared[strings.ToLower(name)]; declared || !d.listed {
		return cmp.Or(label, name), nil
	}
	known := slices.Sorted(slices.Values(slices.AppendSeq(slices.Collect(maps.Values(d.labels)), maps.Values(d.declared))))
	return name, refusef(gallery.ErrNotFound, "", "no principal %.100q; %s", name, suggest(name, known, "declare it under principals"))
}

// reference returns what resolve returns for an id.
func (d *directory) reference(id string) string {
	label, _ := d.resolve(id)
	return label
}

func suggest(name string, known []string, otherwise string) string {
	if near := lookup.Nearest(name, known); near != "" {
		return "did you mean " + near + "?"
	}
	return otherwise
}

// isCaller reports whether a principal is the caller, or one of its groups.
func (s *session) isCaller(label string) bool {
	id := s.principals.id(label)
	if id == "" {
		return false
	}
	return id == s.me.ID || slices.Contains(s.me.Groups, id) || s.principals.inAnyGroup(s.me.ID, map[string]bool{id: true})
}

// exportPrincipals adds the principals that the file's assignments name, and their groups. With all, it adds the others
// too, except external users that have only logged in.
func (s *session) exportPrincipals(ctx context.Context, f *File, all bool) error {
	d := &s.principals
	selected := map[string]bool{}
	assigned := map[string]bool{}
	for _, r := range flatten(f, strictyaml.Position{}) {
		if id := d.id(r.principal); r.kind == kindAssignment {
			assigned[id] = true
			if d.byID[id].ID == "" && id == r.principal {
				s.notef("principal %s is given by its id, which no other cluster has", id)
			}
		}
	}

	var unlisted []string // the principals whose groups do not concern the file
	var add func(id string)
	add = func(id string) {
		if p, known := d.byID[id]; known && !selected[id] {
			selected[id] = true
			if !all && len(p.Groups) > 0 && !d.inAnyGroup(id, assigned) {
				unlisted = append(unlisted, id)
				return
			}
			for _, group := range p.Groups {
				add(group)
			}
		}
	}

	for id, p := range d.byID {
		if assigned[id] || all && (!choseOwnName(p) || p.Disabled || len(p.Groups) > 0) {
			add(id)
		}
	}

	ids := slices.Sorted(maps.Keys(selected))
	for _, id := range ids {
		d.addNames(id, d.labels[id])
	}
	for _, id := range ids {
		if err := d.checkUnique(d.labels[id]); err != nil {
			return err
		}
	}

	s.relabelAssignments(f)
	if err := s.readPrincipals(ctx, f, ids); err != nil {
		return err
	}
	for _, id := range unlisted {
		f.Principals[d.label(id)].Membership = Membership{Keep: true}
	}
	return nil
}

// inAnyGroup reports whether a principal is in one of the groups, directly or through others.
func (d *directory) inAnyGroup(id string, groups map[string]bool) bool {
	found := slices.Clone(d.byID[id].Groups)
	for i := 0; i < len(found); i++ {
		if groups[found[i]] {
			return true
		}
		found = append(found, without(d.byID[found[i]].Groups, found)...)
	}
	return false
}

// relabelAssignments replaces ids with the labels of the principals that the file declares.
func (s *session) relabelAssignments(f *File) {
	for _, target := range s.attachmentsByID(f, kindAssignment) {
		for _, name := range slices.Collect(maps.Keys(*target.assignments)) {
			if label := s.principals.reference(s.principals.id(name)); label != name {
				(*target.assignments)[label] = (*target.assignments)[name]
				delete(*target.assignments, name)
			}
		}
	}
}
