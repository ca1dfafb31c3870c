package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/strictyaml"
)

// Action says what a Change does.
type Action string

const (
	Create  Action = "create"
	Update  Action = "update"
	Replace Action = "replace" // delete and create again
	Delete  Action = "delete"
)

// Change is the write of one resource.
type Change struct {
	Action   Action        `json:"action"`
	Kind     string        `json:"kind"`
	Name     string        `json:"name"`
	Fields   []FieldChange `json:"fields,omitempty"`
	Warnings []string      `json:"warnings,omitempty"`
	// Destructive changes delete something, remove a protection, or undo the move of a channel.
	Destructive bool `json:"destructive,omitempty"`
	// RemovesProtections lists the keys whose change removes or weakens a protection.
	RemovesProtections []string `json:"removesProtections,omitempty"`
	Done               bool     `json:"done"`
	// Outputs are what the cluster generated, such as a client id. They hold no secrets, since CI logs keep them.
	Outputs map[string]string `json:"outputs,omitempty"`

	resource          // as declared; for a deletion, as stored
	old      settings // nil if it does not exist
	skip     bool
	rewrite  bool // write it even if no field differs
	problem  error
	// rollbackTargets are the versions that a change of a channel may expose to retention.
	rollbackTargets []string
	sources         int // the length of the chain of required channels that move before this channel
}

func (c *Change) warnf(format string, args ...any) {
	c.Warnings = append(c.Warnings, fmt.Sprintf(format, args...))
}

// warnDestructive adds a warning that needs a confirmation.
func (c *Change) warnDestructive(format string, args ...any) {
	c.Destructive = true
	c.warnf(format, args...)
}

// warnUnprotected adds the warning that the change of a key removes or weakens a protection.
func (c *Change) warnUnprotected(key, format string, args ...any) {
	c.RemovesProtections = sortedSet(append(c.RemovesProtections, key))
	c.warnDestructive(format, args...)
}

// changes reports whether the value of a key changes.
func (c *Change) changes(key string) bool {
	return slices.ContainsFunc(c.Fields, func(f FieldChange) bool { return f.field.key == key })
}

// Plan lists the changes that make a cluster match a Declaration, in the order in which they complete.
type Plan struct {
	Subscription string    `json:"subscription"`
	Changes      []*Change `json:"changes"`
	Notes        []string  `json:"notes,omitempty"`
	Problems     []string  `json:"problems,omitempty"` // nothing is written if there are any

	s     *session
	steps []step
	err   error
}

// Err returns the reasons why the plan cannot be executed, or nil.
func (p *Plan) Err() error { return p.err }

// NewPlan compares a cluster with a Declaration, which it takes over, and writes nothing. With prune, the plan also
// deletes what the declared galleries and principals have in addition.
func NewPlan(ctx context.Context, o Options, d *Declaration, prune bool) (*Plan, error) {
	if prune && len(d.brokenLinks) > 0 {
		return nil, clierr.Usagef("%s is a link whose target cannot be read, and --prune would delete what that declares; "+
			"repair or remove the link", d.brokenLinks[0])
	}

	s, err := newSession(ctx, o)
	if err != nil {
		return nil, err
	}
	s.declared = d
	s.prune = prune
	s.released = map[address]bool{}
	if err := s.readForPlan(ctx); err != nil {
		return nil, err
	}

	changes, wanted := s.resolve()
	err = forEach(ctx, changes, func(c *Change) error { return s.planChange(ctx, c) })
	if err != nil {
		return nil, err
	}

	if err := s.planRequiredChannels(ctx, changes); err != nil {
		return nil, err
	}

	deletions, err := s.planDeletions(ctx, wanted)
	if err != nil {
		return nil, err
	}
	changes = append(changes, deletions...)
	s.checkIdentifiers(changes)

	steps := s.schedule(changes)
	finish := map[*Change]int{}
	for i, step := range steps {
		finish[step.of] = i
	}
	slices.SortStableFunc(changes, func(a, b *Change) int { return cmp.Compare(finish[a], finish[b]) })

	p := s.summarize(changes)
	p.steps = steps
	return p, nil
}

func (s *session) readForPlan(ctx context.Context) error {
	f, err := s.read(ctx, func(g v1.Gallery) bool {
		return s.declared.find(address{kind: kindGallery, scope: scope{gallery: g.Name}}) != nil
	})
	if err != nil {
		return err
	}
	if err := s.readPrincipals(ctx, f, s.principals.declaredIDs()); err != nil {
		return err
	}

	s.notes, s.current = slices.Clone(s.declared.warnings), map[address]resource{} // the notes so far are for exports
	for _, r := range flatten(f, strictyaml.Position{}) {
		_ = normalize(r.address, r.settings)
		s.current[r.key()] = r
	}
	for _, r := range s.declared.resources {
		if name := strings.ToLower(r.gallery); r.kind == kindGallery && s.galleryGroups[name] == "" {
			s.galleryGroups[name] = cmp.Or(r.settings.(*GallerySettings).ResourceGroup, gallery.DefaultGroup)
		}
	}

	s.status = sync.OnceValue(func() v1.Status {
		status, _ := s.Client.QueryStatus(ctx, v1.StatusQuery{Versions: v1.VersionsNone, NoProblems: true})
		return status
	})
	regions, err := client.ARMList[struct{ Name string }](ctx, s.Client, resourcesAPI.at(s.id(scope{})+"/locations"))
	for _, region := range regions {
		s.regions = append(s.regions, region.Name)
	}
	return err
}

// resolve returns a Change for each declared resource, and their keys. It goes by kind, so that roles precede their
// assignments.
func (s *session) resolve() (changes []*Change, wanted map[address]bool) {
	wanted = map[address]bool{}
	byKind := func(a, b resource) int { return cmp.Compare(a.kind, b.kind) }
	for _, r := range slices.SortedStableFunc(slices.Values(s.declared.resources), byKind) {
		c := &Change{resource: r}
		if settings, ok := r.settings.(resolver); ok {
			c.problem = settings.resolve(s, &c.address)
		}
		if !wanted[c.key()] { // two names of one principal can give the same assignment
			wanted[c.key()] = true
			changes = append(changes, c)
		}
	}
	return changes, wanted
}

// planChange returns only the errors of requests. It stores what the cluster would refuse in the Change.
func (s *session) planChange(ctx context.Context, c *Change) error {
	if c.problem != nil {
		return nil
	}
	err := s.compareAndCheck(ctx, c)
	if errors.Is(err, client.ErrOldNode) {
		err = refusef(gallery.ErrNotAllowed, "", "%v", err)
	}
	switch gallery.KindOf(err).Parent() {
	case gallery.ErrInvalid, gallery.ErrNotFound, gallery.ErrConflict, gallery.ErrImmutable, gallery.ErrNotAllowed,
		gallery.ErrForbidden, gallery.ErrVerification:
		c.problem = err
		return nil
	}
	return err
}

func (s *session) compareAndCheck(ctx context.Context, c *Change) error {
	c.old = s.current[c.key()].settings
	if c.old != nil {
		keepOmitted(c.settings, c.old)
	} else if c.kind.partOfParent() {
		c.old = blank(c.settings)
	}
	if settings, ok := c.settings.(adopter); ok {
		if err := settings.adopt(ctx, s, c); err != nil || c.skip {
			return err
		}
	}

	c.Fields = compare(cmp.Or(c.old, blank(c.settings)), c.settings)
	if c.old != nil && len(c.Fields) == 0 && !c.rewrite {
		return nil
	}
	if reason := s.unreadable(c.kind, c.scope); reason != nil {
		return refusef(gallery.KindOf(reason), "", "cannot be compared with the stored %s: %s", c.kind.plural(), rule(reason))
	}

	c.Action = Update
	if c.old == nil {
		c.Action = Create
	}
	for _, f := range c.Fields {
		if f.field.has("immutable") && c.Action == Update {
			return immutable(f)
		}
		if region, _ := f.To.(string); f.field.has("region") && s.checkRegion(f.Field, region) != nil {
			return s.checkRegion(f.Field, region)
		}
		if warning := f.field.Tag.Get("protects"); warning != "" && f.To == nil {
			c.warnUnprotected(f.Field, "%s", warning)
		}
	}

	if settings, ok := c.settings.(checker); ok {
		return settings.check(ctx, s, c)
	}
	return nil
}

func immutable(f FieldChange) error {
	return refusef(gallery.ErrImmutable, f.Field, "cannot change from %s to %s after creation; declare the stored value, "+
		"or use another name", ValueText(f.From), ValueText(f.To))
}

func (s *session) summarize(changes []*Change) *Plan {
	p := &Plan{Subscription: s.subscriptionNames().label(s.subscription.ID), Changes: []*Change{}, s: s}
	var problems []error
	for _, c := range changes {
		c.Kind, c.Name = c.kind.String(), c.title()
		if c.problem != nil {
			err := c.resource.problem(c.problem)
			if c.Action == Delete { // no file has it
				err = problem{fmt.Errorf("delete %s: %s", c.address, rule(c.problem)), gallery.KindOf(c.problem)}
			}
			problems, p.Problems = append(problems, err), append(p.Problems, err.Error())
		}
		if c.Action != "" {
			p.Changes = append(p.Changes, c)
			continue
		}
		for _, warning := range c.Warnings {
			s.notef("%s: %s", c.address, warning)
		}
	}
	p.Notes, p.err = slices.Sorted(slices.Values(s.notes)), joinProblems(problems)
	return p
}
