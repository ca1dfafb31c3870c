package apply

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strings"

	"loggia/internal/strictyaml"
)

// kind is a kind of resource. Resources are written in this order, and deleted in the reverse order.
type kind int

const (
	kindGroup kind = iota
	kindSet
	kindPrincipal
	kindMembership
	kindFederated
	kindGallery
	kindImage
	kindApplication
	kindActions
	kindSharing
	kindRole
	kindAssignment
	kindChannel
	kindMirror
	kindFeed
	kindRetention // after channels, which protect versions from it
	kindLock
)

func (k kind) String() string {
	return [...]string{"resource group", "encryption set", "principal", "groups", "federated credential", "gallery",
		"image", "application", "custom actions", "sharing", "role", "assignment", "channel", "mirror", "feed",
		"retention", "lock"}[k]
}

// partOfParent reports whether a resource exists whenever its parent does, so that it is reset and never deleted.
func (k kind) partOfParent() bool {
	return k == kindMembership || k == kindActions || k == kindSharing || k == kindRetention
}

// scope is something that roles and locks apply to. The zero scope is the subscription.
type scope struct {
	cluster    bool
	group      string // only for a resource group itself
	set        string // NAME or GROUP/NAME
	gallery    string
	definition string // starts with @ for an application
	channel    string // only for the assignments on a channel
}

func (s scope) String() string {
	switch {
	case s.cluster:
		return "the cluster"
	case s.group != "":
		return "resource group " + s.group
	case s.set != "":
		return "encryption set " + s.set
	case s.channel != "":
		return s.gallery + "/" + s.definition + "/" + s.channel
	case s.definition != "":
		return s.gallery + "/" + s.definition
	case s.gallery != "":
		return s.gallery
	}
	return "the subscription"
}

// onChannel returns the scope of a definition's channel.
func (s scope) onChannel(name string) scope {
	s.channel = name
	return s
}

// address identifies a resource.
type address struct {
	kind kind
	scope
	principal string
	name      string // of a lock, role, channel, feed or federated credential; the role of an assignment
}

// key returns the address in lower case, because names ignore case.
func (a address) key() address {
	for _, part := range []*string{&a.group, &a.set, &a.gallery, &a.definition, &a.channel, &a.principal, &a.name} {
		*part = strings.ToLower(*part)
	}
	return a
}

// title names the resource among those of its kind.
func (a address) title() string {
	switch a.kind {
	case kindAssignment:
		return a.name + " for " + a.principal + " on " + a.scope.String()
	case kindLock, kindFeed:
		return a.name + " on " + a.scope.String()
	}
	parts := []string{a.group, a.set, a.gallery, a.definition, a.principal, a.name}
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), "/")
}

func (a address) String() string { return a.kind.String() + " " + a.title() }

// definitionIn returns the address of the image or application that a scope names.
func definitionIn(s scope) address {
	s.channel = ""
	if strings.HasPrefix(s.definition, "@") {
		return address{kind: kindApplication, scope: s}
	}
	return address{kind: kindImage, scope: s}
}

// settings is a pointer to the struct that holds the fields of one resource.
type settings interface {
	// normalize removes defaults, brings values into one spelling and then validates them, without the cluster.
	normalize(at address) error
	// get reads the resource again before it is written.
	get(ctx context.Context, s *session, at address) (stored, error)
	// put creates or changes the resource, on the condition that it is still old.
	put(ctx context.Context, s *session, c *Change, old stored) error
}

// Settings may also implement these interfaces. The first three run while a plan is made, in this order.
type (
	// resolver brings references into the spelling that an export uses, and fails if their target is missing.
	resolver interface {
		resolve(s *session, at *address) error
	}
	// adopter takes over the stored values that the file cannot give. It runs before the comparison.
	adopter interface {
		adopt(ctx context.Context, s *session, c *Change) error
	}
	// checker fails if the cluster would refuse a change, and warns of its consequences.
	checker interface {
		check(ctx context.Context, s *session, c *Change) error
	}
	// remover deletes a resource for --prune.
	remover interface {
		remove(ctx context.Context, s *session, at address, old stored) error
	}
)

// stored is a resource as the cluster has it. The zero value is one that does not exist.
type stored struct {
	settings settings
	etag     string // empty if its API has none
	raw      any    // the API's form, if put needs it
}

// resource is one entry of a File. Its settings point into that File.
type resource struct {
	address
	settings settings
	position strictyaml.Position
}

// flatten lists the resources of a file in a stable order.
func flatten(f *File, root strictyaml.Position) []resource {
	var l resourceList
	for name, g := range entries(f.ResourceGroups) {
		in, at := scope{group: name}, root.At("resourceGroups", name)
		l.add(address{kind: kindGroup, scope: in}, &g.GroupSettings, at)
		l.addAccess(in, g.Access, at)
	}

	for name, set := range entries(f.EncryptionSets) {
		in := scope{set: shortSetName(name)}
		at := root.At("encryptionSets", name)
		l.add(address{kind: kindSet, scope: in}, &set.SetSettings, at)
		l.addAccess(in, Access{Assignments: set.Assignments}, at)
	}

	for name, p := range entries(f.Principals) {
		at := root.At("principals", name)
		l.add(address{kind: kindPrincipal, principal: name}, &p.PrincipalSettings, at)
		l.add(address{kind: kindMembership, principal: name}, &p.Membership, at)
		for credential, c := range entries(p.FederatedCredentials) {
			l.add(address{kind: kindFederated, principal: name, name: credential}, c, at.At("federatedCredentials", credential))
		}
	}
	for name, role := range entries(f.Roles) {
		l.add(address{kind: kindRole, name: name}, role, root.At("roles", name))
	}

	for name, g := range entries(f.Galleries) {
		l.addGallery(name, g, root.At("galleries", name))
	}

	l.addAccess(scope{}, f.Access, root)
	l.addAssignments(scope{cluster: true}, f.ClusterAssignments, root.At("clusterAssignments"))
	return l
}

type resourceList []resource

func (l *resourceList) add(a address, s settings, at strictyaml.Position) {
	*l = append(*l, resource{a, s, at})
}

func (l *resourceList) addGallery(name string, g *Gallery, at strictyaml.Position) {
	in := scope{gallery: name}
	l.add(address{kind: kindGallery, scope: in}, &g.GallerySettings, at)
	l.add(address{kind: kindSharing, scope: in}, &g.Sharing, at.At("sharing"))
	for definition, image := range entries(g.Images) {
		in, at := scope{gallery: name, definition: definition}, at.At("images", definition)
		l.add(address{kind: kindImage, scope: in}, &image.ImageSettings, at)
		if image.Mirror != nil {
			l.add(address{kind: kindMirror, scope: in}, image.Mirror, at.At("mirror"))
		}
		l.addReleases(in, &image.Releases, at)
	}
	for definition, app := range entries(g.Applications) {
		in, at := scope{gallery: name, definition: "@" + strings.TrimPrefix(definition, "@")}, at.At("applications", definition)
		l.add(address{kind: kindApplication, scope: in}, &app.DefinitionSettings, at)
		l.add(address{kind: kindActions, scope: in}, &app.CustomActions, at)
		l.addReleases(in, &app.Releases, at)
	}
	for feed, f := range entries(g.Feeds) {
		l.add(address{kind: kindFeed, scope: in, name: feed}, f, at.At("feeds", feed))
	}
	l.addAccess(in, g.Access, at)
}

func (l *resourceList) addReleases(in scope, r *Releases, at strictyaml.Position) {
	l.add(address{kind: kindRetention, scope: in}, &r.Retention, at.At("retention"))
	for name, c := range entries(r.Channels) {
		l.add(address{kind: kindChannel, scope: in, name: name}, c, at.At("channels", name))
		l.addAssignments(in.onChannel(name), c.Assignments, at.At("channels", name, "assignments"))
	}
	l.addAccess(in, r.Access, at)
}

func (l *resourceList) addAccess(in scope, a Access, at strictyaml.Position) {
	l.addAssignments(in, a.Assignments, at.At("assignments"))
	for name, lock := range entries(a.Locks) {
		l.add(address{kind: kindLock, scope: in, name: name}, lock, at.At("locks", name))
	}
}

func (l *resourceList) addAssignments(in scope, a Assignments, at strictyaml.Position) {
	for _, principal := range slices.Sorted(maps.Keys(a)) {
		for i, role := range a[principal] {
			l.add(address{kindAssignment, in, principal, role}, &assignment{}, at.At(principal, i))
		}
	}
}

// entries iterates over a map in the order of its keys. An entry without a value has the default settings.
func entries[T any](m map[string]*T) iter.Seq2[string, *T] {
	return func(yield func(string, *T) bool) {
		for _, name := range slices.Sorted(maps.Keys(m)) {
			if m[name] == nil {
				m[name] = new(T)
			}
			if !yield(name, m[name]) {
				return
			}
		}
	}
}

// insert adds an entry to a map that may be nil.
func insert[M ~map[K]V, K comparable, V any](m *M, key K, value V) {
	if *m == nil {
		*m = M{}
	}
	(*m)[key] = value
}
