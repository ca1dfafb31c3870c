package apply

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/printable"
	"loggia/internal/strictyaml"
)

// Selection limits an export to some galleries and what they refer to. The zero value selects the whole subscription.
type Selection struct {
	Galleries     []string
	ResourceGroup string
}

// Exported is a file, with notes on what it lacks.
type Exported struct {
	File  *File
	Notes []string
}

// YAML returns the text of the file, with the notes as comments.
func (e Exported) YAML() ([]byte, error) {
	var head []byte
	for _, note := range e.Notes {
		head = fmt.Appendf(head, "# %s\n", printable.Line(note))
	}
	text, err := strictyaml.Encode(e.File)
	return append(head, text...), err
}

// Export reads the settings of a subscription. It omits defaults, secrets and the versions of channels: applying an
// old export must not undo a later release or rollback.
func Export(ctx context.Context, o Options, selection Selection) (Exported, error) {
	s, err := newSession(ctx, o)
	if err != nil {
		return Exported{}, err
	}

	for _, name := range selection.Galleries {
		if _, err := gallery.ParseGalleryName(name); err != nil {
			return Exported{}, fmt.Errorf("gallery %.100q: %w", name, err)
		}
		if _, err := o.Client.Gallery(ctx, name); err != nil {
			return Exported{}, err
		}
	}

	f, err := s.read(ctx, func(g v1.Gallery) bool {
		if len(selection.Galleries) > 0 {
			return containsName(selection.Galleries, g.Name)
		}
		return selection.ResourceGroup == "" || strings.EqualFold(groupInID(g.ID), selection.ResourceGroup)
	})
	if err != nil {
		return Exported{}, err
	}

	whole := len(selection.Galleries) == 0 && selection.ResourceGroup == ""
	if !whole {
		if len(f.Galleries) == 0 {
			return Exported{}, refusef(gallery.ErrNotFound, "",
				"resource group %.100q has no gallery that you may read", selection.ResourceGroup)
		}
		keepReferenced(f)
	}
	if err := s.exportPrincipals(ctx, f, whole); err != nil {
		return Exported{}, err
	}

	s.finishExport(f)
	f.Subscription = s.exportedSubscription()
	s.noteUnread()
	return Exported{f, slices.Compact(slices.Sorted(slices.Values(s.notes)))}, nil
}

// exportedSubscription ties an export to its subscription, unless that is the cluster's default. Tenants may use the
// same names, so only a caller who sees all subscriptions can tell that a name is unique.
func (s *session) exportedSubscription() string {
	switch {
	case s.subscription.Default:
		return ""
	case slices.ContainsFunc(s.subscriptions, func(sub v1.Subscription) bool { return sub.Default }):
		return s.subscriptionNames().label(s.subscription.ID)
	}
	return s.subscription.ID
}

func containsName(names []string, name string) bool {
	return slices.ContainsFunc(names, func(other string) bool { return strings.EqualFold(other, name) })
}

// keepReferenced drops what is outside the file's galleries, unless they refer to it.
func keepReferenced(f *File) {
	f.Access = Access{}
	f.ClusterAssignments = nil

	used := map[address]bool{}
	use := func(a address) { used[a.key()] = true }
	for _, r := range flatten(&File{Galleries: f.Galleries}, strictyaml.Position{}) {
		switch settings := r.settings.(type) {
		case *GallerySettings:
			use(address{scope: scope{group: settings.ResourceGroup}})
		case *ImageSettings:
			group, _ := splitSetName(settings.DefaultEncryptionSet)
			use(address{scope: scope{group: group}})
			use(address{scope: scope{set: settings.DefaultEncryptionSet}})
		case *assignment:
			use(address{name: r.name})
		}
	}

	maps.DeleteFunc(f.ResourceGroups, func(name string, g *ResourceGroup) bool {
		g.Access = Access{}
		return !used[address{scope: scope{group: name}}.key()] || strings.EqualFold(name, gallery.DefaultGroup)
	})
	maps.DeleteFunc(f.EncryptionSets, func(name string, _ *EncryptionSet) bool {
		return !used[address{scope: scope{set: name}}.key()]
	})

	for _, set := range f.EncryptionSets { // publishers need a role on the set
		for _, roles := range set.Assignments {
			for _, role := range roles {
				use(address{name: role})
			}
		}
	}
	maps.DeleteFunc(f.Roles, func(name string, _ *Role) bool { return !used[address{name: name}.key()] })
}

// finishExport normalizes the file, and removes what an export must not hold.
func (s *session) finishExport(f *File) {
	for _, r := range flatten(f, strictyaml.Position{}) {
		_ = normalize(r.address, r.settings)
		switch settings := r.settings.(type) {
		case *ImageSettings:
			omit(&settings.Location, f.Galleries[r.gallery].Location)
		case *DefinitionSettings:
			omit(&settings.Location, f.Galleries[r.gallery].Location)
		case *Channel:
			settings.Version = ""
		case *Role:
			if err := settings.checkExceptions(); err != nil {
				s.notef("correct %s before you apply this file: its exception %s", r.address, rule(err))
			}
		case *Mirror:
			settings.URL, settings.Checksums = printable.URL(settings.URL), printable.URL(settings.Checksums)
			if printable.IsRedacted(settings.URL) || printable.IsRedacted(settings.Checksums) {
				s.notef("left out: the secrets in the URLs of %s; apply keeps the stored ones", r.address)
			}
		}
	}
	maps.DeleteFunc(f.ResourceGroups, func(name string, g *ResourceGroup) bool { // it is created on first use
		return strings.EqualFold(name, gallery.DefaultGroup) && len(g.Tags)+len(g.Locks)+len(g.Assignments) == 0
	})
}

// noteUnread adds one note for each kind and gallery that could not be read.
func (s *session) noteUnread() {
	for a, reason := range s.unread {
		of := cmp.Or(a.gallery, "the subscription")
		switch {
		case a.kind == kindPrincipal:
			of = "the tenant"
		case a.definition != "":
			of = "some definitions of " + of
		}
		s.notef("left out: the %s of %s (%s)", a.kind.plural(), of, rule(reason))
	}
}

func (k kind) plural() string {
	switch k {
	case kindGallery:
		return "galleries"
	case kindSharing, kindRetention:
		return k.String() + " settings"
	}
	return strings.TrimSuffix(k.String(), "s") + "s"
}
