// Package migrate copies a gallery from Azure. Plan reads both sides and changes nothing; Run carries the plan out.
//
// The disks pass through this process, so the nodes need no access to Azure and never see a SAS URL. Progress is kept
// in tags in Azure and in the cluster, so a run can resume the work of any earlier run.
package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/gallery"
	"loggia/internal/clierr"
)

// Options say what to copy.
type Options struct {
	ResourceGroup, Gallery string // in Azure
	TemporaryGroup         string // in Azure, for the temporary disks; default: ResourceGroup
	ToGallery              string // default: Gallery

	Latest         int                 // how many versions of each definition; 0 means all
	Regions        map[string][]string // maps a region of Azure to regions of the cluster; all names are normalized
	EncryptionSet  string              // ARM id; default: that of each definition
	AllowPlaintext bool                // copy versions with customer-managed keys without an encryption set
	CopyDeleted    bool                // copy versions that were permanently deleted here
}

// Migration copies one gallery.
type Migration struct {
	Options
	Azure     *Azure
	Publisher publish.Publisher
	// Note is told what Run is doing.
	Note func(format string, args ...any)
}

// Action is what a migration does with a resource, or has done.
type Action string

// The actions. Run turns Create into Created or Failed, and Repair into Repaired or Failed.
const (
	Create   Action = "create"
	Created  Action = "created"
	Exists   Action = "exists"
	Repair   Action = "repair" // an earlier copy is damaged or lost, so its disks are exported again
	Repaired Action = "repaired"
	Skip     Action = "skip"     // it cannot or should not be copied
	Conflict Action = "conflict" // it needs a decision by the user
	Failed   Action = "failed"
)

// Item is a gallery, a definition or a version.
type Item struct {
	Name           string          `json:"name"` // at the destination
	Action         Action          `json:"action"`
	Reason         string          `json:"reason,omitempty"`
	Regions        []string        `json:"regions,omitempty"` // as REGION=COUNT[=CLASS]
	TemporaryDisks []TemporaryDisk `json:"temporaryDisks,omitempty"`
	// Differences says how a resource that exists differs from Azure. A migration does not change it.
	Differences []string `json:"differences,omitempty"`

	err error // of Failed
}

func (i *Item) set(action Action, format string, args ...any) {
	i.Action, i.Reason = action, fmt.Sprintf(format, args...)
}

// Omission is something that is not carried over.
type Omission struct {
	What      string   `json:"what"`
	Resources []string `json:"resources"`
}

// Plan is what a migration will do, and afterwards what it did.
type Plan struct {
	Source     string     `json:"source"`
	Items      []*Item    `json:"items"`
	Leftovers  []string   `json:"leftoverDisks,omitempty"` // temporary disks that are still in Azure
	NotCarried []Omission `json:"notCarried,omitempty"`

	gallery     *Item
	newGallery  v1.Gallery
	galleryID   string // at the destination, once it exists
	definitions []*definitionPlan
}

func (p *Plan) add(name string) *Item {
	p.Items = append(p.Items, &Item{Name: name, Action: Create})
	return p.Items[len(p.Items)-1]
}

func (p *Plan) omit(resource, format string, args ...any) {
	what := fmt.Sprintf(format, args...)
	i := slices.IndexFunc(p.NotCarried, func(o Omission) bool { return o.What == what })
	if i < 0 {
		i = len(p.NotCarried)
		p.NotCarried = append(p.NotCarried, Omission{What: what})
	}
	if o := &p.NotCarried[i]; len(o.Resources) == 0 || o.Resources[len(o.Resources)-1] != resource {
		o.Resources = append(o.Resources, resource)
	}
}

// Err returns an error if something has failed or is in conflict.
func (p *Plan) Err() error {
	var first error
	count := 0
	for _, item := range p.Items {
		switch item.Action {
		case Failed:
			count, first = count+1, cmp.Or(first, fmt.Errorf("%s: %w", item.Name, item.err))
		case Conflict:
			count++
			first = cmp.Or[error](first, &gallery.Error{Kind: gallery.ErrConflict, Resource: item.Name, Message: item.Reason})
		}
	}
	if count > 1 {
		return fmt.Errorf("%d resources cannot be copied; the first is %w", count, first)
	}
	return first
}

// planner holds what is known while a plan is made.
type planner struct {
	Migration
	*Plan
	client       *client.Client
	connected    string          // the node's region
	regions      []v1.Region     // of the cluster; nil if the caller may not read them
	deleted      map[string]bool // by versionKey
	azureRegions map[string]bool // that the gallery uses
}

func (m Migration) groupID(name string) string {
	return "/subscriptions/" + m.Azure.login.subscription + "/resourceGroups/" + name
}

func (m Migration) temporaryGroupID() string {
	return m.groupID(cmp.Or(m.TemporaryGroup, m.ResourceGroup))
}

// Check validates the names, which become parts of URLs.
func (o Options) Check() error {
	groups := map[string]string{"resource-group": o.ResourceGroup, "temporary-resource-group": cmp.Or(o.TemporaryGroup, "x")}
	for flag, name := range groups {
		if name == "" || len(name) > 360 || strings.ContainsAny(name, `/\?#%`) || strings.HasSuffix(name, ".") {
			return clierr.Usagef("--%s: %.100q: must be the name of a resource group in Azure", flag, name)
		}
	}
	for flag, name := range map[string]string{"gallery": o.Gallery, "to-gallery": cmp.Or(o.ToGallery, "x")} {
		if _, err := gallery.ParseGalleryName(name); err != nil {
			return clierr.Usagef("--%s: %.100q: %w", flag, name, err)
		}
	}
	return nil
}

// Plan compares the gallery in Azure with the destination.
func (m Migration) Plan(ctx context.Context) (*Plan, error) {
	p := &planner{
		Migration:    m,
		client:       m.Publisher.Client,
		azureRegions: map[string]bool{},
		Plan:         &Plan{Source: m.groupID(m.ResourceGroup) + "/providers/Microsoft.Compute/galleries/" + m.Gallery},
	}
	for _, step := range []func(context.Context) error{
		p.readRegions, p.planGallery, p.planDefinitions, p.listDeletedDefinitions, p.planDisks,
	} {
		if err := step(ctx); err != nil {
			return nil, withKind(err)
		}
	}
	return p.Plan, nil
}

// withKind adds the matching gallery.Kind to an Azure error, so that the command exits with the same code as it would
// for the same error from Loggia.
func withKind(err error) error {
	kind, ok := map[int]gallery.Kind{http.StatusNotFound: gallery.ErrNotFound, http.StatusForbidden: gallery.ErrForbidden,
		http.StatusUnauthorized: gallery.ErrUnauthenticated}[statusOf(err)]
	if errors.Is(err, errLogin) {
		kind, ok = gallery.ErrUnauthenticated, true
	}
	if ok {
		return kindedError{err, kind}
	}
	return err
}

type kindedError struct {
	error
	kind gallery.Kind
}

func (e kindedError) Unwrap() []error { return []error{e.error, e.kind} }

func (p *planner) readRegions(ctx context.Context) error {
	status, err := p.client.QueryStatus(ctx, v1.StatusQuery{Versions: v1.VersionsNone, NoProblems: true})
	if errors.Is(err, gallery.ErrForbidden) {
		me, err := p.client.Me(ctx)
		p.connected = cmp.Or(p.client.AwayFrom(), me.Region)
		return err
	}
	if err != nil {
		return err
	}
	p.connected = cmp.Or(p.client.AwayFrom(), status.Region)
	p.regions = status.Regions
	for _, name := range slices.Concat(slices.Collect(maps.Values(p.Regions))...) {
		if _, known := p.region(name); !known && len(p.regions) > 0 {
			return clierr.Usagef("--region: %q is not a region of this cluster; see loggia region list", name)
		}
	}
	return nil
}

func (p *planner) region(name string) (v1.Region, bool) {
	if i := slices.IndexFunc(p.regions, func(r v1.Region) bool { return r.Name == name }); i >= 0 {
		return p.regions[i], true
	}
	return v1.Region{}, false
}

// mapped returns the cluster's regions that a region of Azure maps to. Without an explicit mapping, that is the region
// of the same name, if the cluster has one.
func (p *planner) mapped(azure string) []string {
	azure = regionName(azure)
	if _, known := p.region(azure); p.Regions[azure] == nil && (known || azure == p.connected) {
		return []string{azure}
	}
	return p.Regions[azure]
}

func (p *planner) planGallery(ctx context.Context) error {
	var source sourceGallery
	if err := p.Azure.get(ctx, link(p.Source, galleryAPI), &source); err != nil {
		return fmt.Errorf("read gallery %s: %w", p.Gallery, err)
	}

	p.azureRegions[regionName(source.Location)] = true
	p.gallery = p.add(cmp.Or(p.ToGallery, source.Name))
	p.newGallery = v1.Gallery{
		Name:        p.gallery.Name,
		Location:    append(slices.Clone(p.mapped(source.Location)), p.connected)[0],
		Description: source.Properties.Description,
		Tags:        source.Tags,
	}
	if source.Properties.SoftDeletePolicy.IsSoftDeleteEnabled {
		p.newGallery.SoftDelete = new(true)
	}
	if err := p.listGalleryOmissions(ctx, source); err != nil {
		return err
	}

	existing, err := p.client.Gallery(ctx, p.gallery.Name)
	if errors.Is(err, gallery.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}

	p.gallery.Action = Exists
	p.galleryID = existing.ID
	p.newGallery.Location = existing.Location
	if existing.Description != p.newGallery.Description || !maps.Equal(existing.Tags, source.Tags) ||
		p.newGallery.SoftDelete != nil && !*cmp.Or(existing.SoftDelete, new(false)) {
		p.gallery.differ("another description, tags or soft delete setting")
		p.omit(p.gallery.Name, "a different description, tags or soft delete setting: the existing gallery is not changed")
	}
	return p.readDeletedVersions(ctx, existing)
}

// readDeletedVersions finds the versions that users and retention policies have deleted. Only the activity log has them.
func (p *planner) readDeletedVersions(ctx context.Context, g v1.Gallery) error {
	p.deleted = map[string]bool{}
	q := v1.ActivityQuery{Scope: g.ID, Category: gallery.CategoryAdministrative, Since: g.Created, Limit: v1.MaxActivityLimit}
	for !p.CopyDeleted {
		page, err := p.client.Activity(ctx, q)
		if errors.Is(err, gallery.ErrForbidden) || errors.Is(err, gallery.ErrNotAllowed) {
			return fmt.Errorf("cannot tell which versions were deleted from %s; add --copy-deleted to copy them too: %w", g.Name, err)
		} else if err != nil {
			return err
		}
		for _, e := range page.Value {
			parts := strings.Split(e.Resource, "/")
			number, err := gallery.ParseVersion(parts[len(parts)-1])
			if err == nil && len(parts) > 3 && e.Status != gallery.EventFailed &&
				strings.EqualFold(e.Operation, "Microsoft.Compute/galleries/images/versions/delete") {
				p.deleted[versionKey(parts[len(parts)-3], number)] = true
			}
		}
		q.Cursor = page.Next
		if page.Next == 0 {
			break
		}
	}
	return nil
}

// versionKey returns the map key of a version. It ignores the case of the definition's name and leading zeros in the number.
func versionKey(definition string, v gallery.Version) string {
	return fmt.Sprintf("%s/%d.%d.%d", strings.ToLower(definition), v.Major, v.Minor, v.Patch)
}

// planDisks finds the temporary disks that earlier runs left in Azure. If the plan needs new ones, it also checks that
// no lock would prevent their deletion.
func (p *planner) planDisks(ctx context.Context) (err error) {
	group := p.temporaryGroupID()
	if p.Leftovers, err = p.Azure.findLeftovers(ctx, group, p.Source); err != nil {
		return fmt.Errorf("list the disks of %s: %w", group, err)
	}
	if home := p.groupID(p.ResourceGroup); !strings.EqualFold(home, group) {
		more, err := p.Azure.findLeftovers(ctx, home, p.Source)
		if err != nil && statusOf(err) != http.StatusForbidden {
			return fmt.Errorf("list the disks of %s: %w", home, err)
		}
		p.Leftovers = append(p.Leftovers, more...)
	}
	if slices.ContainsFunc(p.Items, func(i *Item) bool { return len(i.TemporaryDisks) > 0 }) {
		return p.Azure.checkUnlocked(ctx, group)
	}
	return nil
}
