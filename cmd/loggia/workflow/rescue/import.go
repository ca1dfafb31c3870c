package rescue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"loggia/api/client"
	"loggia/api/signing"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/gallery"
	"loggia/node/data/catalog"
)

// The ARM api-versions for the resources and properties that the /v1 API cannot create.
const (
	groupsAPI         = "2021-04-01"
	galleriesAPI      = "2024-03-03"
	encryptionSetsAPI = "2023-10-02"
)

// onlyNew is the precondition of every resource that an import writes.
var onlyNew = client.Precondition{OnlyNew: true}

// Target is the cluster that receives an import.
type Target interface {
	// ClientIn returns a client that creates galleries in a resource group. The caller closes it.
	ClientIn(group string) (*client.Client, error)
}

// Observer follows an import.
type Observer interface {
	// Starting announces the upload of the nth of all versions.
	Starting(n, total int, name string)
	Finished(Step)
	Warn(message string)
}

// ImportOptions say what is imported, and where to.
type ImportOptions struct {
	Subscription string   // in the catalog; may be empty if it has only one
	Galleries    []string // empty: all
	DryRun       bool
	Policy       signing.Policy // without keys, versions need no signature

	Publisher     publish.Publisher
	Target        Target
	ResourceGroup string            // of new galleries; empty: the one that each had
	Regions       []v1.TargetRegion // empty: those that each version had, as far as the cluster has them
	EncryptionSet string            // ARM id; empty: the set with the name that each version's set had
	Observer      Observer
}

// The outcomes of a Step.
const (
	Created     = "created"
	WouldCreate = "would create"
	Exists      = "exists"
	Skipped     = "skipped"
	Failed      = "failed"
)

// Step is what an import has done about one gallery, definition, version or channel.
type Step struct {
	Kind    string `json:"kind"`
	Name    string `json:"name"`
	Outcome string `json:"outcome"`
	Detail  string `json:"detail,omitempty"`
}

// importer is one run of Import.
type importer struct {
	*Rescue
	ImportOptions
	cl *client.Client

	subscription gallery.SubscriptionID // in the cluster
	connected    string                 // the region of the node
	regions      []string
	sets         []encryptionSet // nil until they are listed

	takeover     bool              // it adopts the data in place, and leaves the channels to its caller
	revokedFirst map[*Version]bool // by revokeExisting

	total, seen int // versions
	steps       []Step
	failures    []error
	failed      map[string]error // by the lower-case name of the step
}

// Import recreates one subscription's galleries in a cluster. It can be repeated after any interruption, because it
// leaves existing resources alone. The exception is a version that exists with the same content: Import adds its
// missing signatures and revocation, and repairs its damaged or lost disks. After a failure that concerns only one
// resource, Import continues with the others, and finally returns an error together with the steps.
func (r *Rescue) Import(ctx context.Context, o ImportOptions) ([]Step, error) {
	versions, err := r.selectVersions(o)
	if err != nil {
		return nil, err
	}
	im := &importer{Rescue: r, ImportOptions: o}
	if err := im.run(ctx, versions); err != nil {
		return im.steps, err
	}
	return im.steps, im.verdict(versions)
}

// run imports some versions of one subscription, which are ordered by name.
func (im *importer) run(ctx context.Context, versions []*Version) error {
	im.cl = im.Publisher.Client
	im.total = len(versions)
	im.revokedFirst = map[*Version]bool{}
	im.failed = map[string]error{}
	if err := im.learnCluster(ctx); err != nil {
		return err
	}
	if err := im.revokeExisting(ctx, versions); err != nil {
		return err
	}

	sameGallery := func(a, b *Version) bool { return a.ref.GalleryRef.Fold() == b.ref.GalleryRef.Fold() }
	for _, inGallery := range runs(versions, sameGallery) {
		if err := im.importGallery(ctx, inGallery); err != nil {
			return err
		}
	}
	return nil
}

// runs splits a sorted list into groups of consecutive items that belong together.
func runs[T any](items []T, together func(a, b T) bool) (out [][]T) {
	start := 0
	for i := 1; i <= len(items); i++ {
		if i == len(items) || !together(items[start], items[i]) {
			out = append(out, items[start:i])
			start = i
		}
	}
	return out
}

func (r *Rescue) selectVersions(o ImportOptions) ([]*Version, error) {
	inGallery := func(v *Version, name string) bool { return strings.EqualFold(string(v.ref.Gallery), name) }
	named := func(v *Version) bool {
		return len(o.Galleries) == 0 || slices.ContainsFunc(o.Galleries, func(name string) bool { return inGallery(v, name) })
	}
	subscription, err := r.Subscription(o.Subscription, named)
	if err != nil {
		return nil, err
	}
	versions := slices.DeleteFunc(slices.Clone(r.Versions), func(v *Version) bool { return v.Subscription != subscription || !named(v) })
	for _, name := range o.Galleries {
		if !slices.ContainsFunc(versions, func(v *Version) bool { return inGallery(v, name) }) {
			return nil, r.notFound(name, "the stores hold no version of this gallery")
		}
	}
	if len(versions) == 0 {
		return nil, r.notFound(o.Subscription, "the catalogs have no version to import")
	}
	return versions, nil
}

// learnCluster reads the subscription, the cluster version and the regions of the destination cluster. It fails if a
// requested region has no store there, so that the mistake is found before anything is created.
func (im *importer) learnCluster(ctx context.Context) (err error) {
	if im.subscription, err = im.cl.SubscriptionID(ctx); err != nil {
		return err
	}
	me, err := im.cl.Me(ctx)
	if err != nil {
		return err
	}
	im.connected = cmp.Or(im.cl.AwayFrom(), me.Region)

	regions, err := im.cl.Regions(ctx)
	if errors.Is(err, gallery.ErrForbidden) {
		return nil
	}
	for _, region := range regions.Value {
		if len(region.Stores) > 0 {
			im.regions = append(im.regions, region.Name)
		}
	}

	for _, t := range im.Regions {
		if err == nil && !slices.Contains(im.regions, string(gallery.NormalizeRegion(t.Name))) {
			return &gallery.Error{
				Kind:    gallery.ErrInvalid,
				Field:   "--regions",
				Message: fmt.Sprintf("%.80q is not a region with a store (%s)", t.Name, strings.Join(im.regions, ", ")),
			}
		}
	}
	return err
}

// verdict returns an error unless the cluster now has everything that the stores may hold for the selected galleries.
func (im *importer) verdict(versions []*Version) error {
	tenant := versions[0].from.key.Domain.Tenant()
	if len(im.failures) > 0 {
		// Damage has the most specific exit code.
		damage := slices.IndexFunc(im.failures, func(err error) bool { return errors.Is(err, gallery.ErrVerification) })
		return fmt.Errorf("the import is incomplete: %d of its steps failed, such as %w", len(im.failures), im.failures[max(damage, 0)])
	}
	if im.lostIn[tenant] {
		return damageError("", "the import may be incomplete, because entries are damaged; see loggia rescue list")
	}
	if err := im.checkNothingMissing(versions[0].Subscription); err != nil {
		return err
	}
	for _, locked := range im.Locked {
		if locked.Domain.Tenant() == tenant {
			return &gallery.Error{Kind: gallery.ErrKeyUnavailable,
				Message: "the import may be incomplete, because encrypted versions cannot be read: " + locked.Reason}
		}
	}
	return nil
}

// checkNothingMissing fails if a catalog may lack all versions of a definition in the selected galleries. The import has
// no step for such a definition.
func (im *importer) checkNothingMissing(subscription gallery.SubscriptionID) error {
	if im.AllowIncomplete {
		return nil
	}
	selected := []gallery.GalleryRef{{}}
	if len(im.Galleries) > 0 {
		selected = nil
	}
	for _, name := range im.Galleries {
		selected = append(selected, gallery.GalleryRef{Subscription: subscription, Gallery: gallery.GalleryName(name)}.Fold())
	}

	for image, doubt := range im.doubtful {
		if image.Subscription == subscription && (len(im.Galleries) == 0 || slices.Contains(selected, image.GalleryRef)) {
			return fmt.Errorf("the import is incomplete: %w", doubtError(image.String(), doubt, "or add --allow-incomplete"))
		}
	}
	for _, ref := range selected {
		if c := im.gapIn(ref); c != nil {
			return damageError("", "the import may be incomplete, because store %s lacks catalog entries; "+
				"add a complete store with --store, or add --allow-incomplete", c.Store)
		}
	}
	return nil
}

// record notes the outcome of a step. It returns err only if no later step could succeed.
func (im *importer) record(ctx context.Context, step Step, err error) error {
	if err != nil && ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		step.Outcome, step.Detail = Failed, err.Error()
		im.failed[strings.ToLower(step.Name)] = err
		im.failures = append(im.failures, fmt.Errorf("%s %s: %w", step.Kind, step.Name, err))
	}
	if step.Outcome == Created && im.DryRun {
		step.Outcome = WouldCreate
	}
	im.steps = append(im.steps, step)
	im.Observer.Finished(step)
	if isFatal(err) {
		return fmt.Errorf("the import has stopped; repeat the command to resume it: %w", err)
	}
	return nil
}

// isFatal reports whether an error would also fail every later request.
func isFatal(err error) bool {
	fatal := []error{gallery.ErrUnavailable, gallery.ErrNoLeader, gallery.ErrUnauthenticated, client.ErrRejected}
	return slices.ContainsFunc(fatal, func(kind error) bool { return errors.Is(err, kind) })
}

func (im *importer) importGallery(ctx context.Context, versions []*Version) error {
	if !slices.ContainsFunc(versions, importable) {
		return im.skipAll(ctx, versions, "")
	}
	ref := versions[0].ref.GalleryRef
	outcome, failure := im.ensureGallery(ctx, ref)
	if err := im.record(ctx, Step{Kind: "gallery", Name: ref.String(), Outcome: outcome}, failure); err != nil {
		return err
	}
	if failure != nil {
		return im.skipAll(ctx, versions, "its gallery failed")
	}
	sameDefinition := func(a, b *Version) bool { return a.ref.ImageRef.Fold() == b.ref.ImageRef.Fold() }
	for _, inDefinition := range runs(versions, sameDefinition) {
		if err := im.importDefinition(ctx, inDefinition); err != nil {
			return err
		}
	}
	return nil
}

// importable reports whether a version should be imported. A revoked version is imported too, and is then also revoked
// in the cluster.
func importable(v *Version) bool { return v.Deleted.IsZero() && v.Doubt == "" }

// skipAll records versions as skipped. why applies to those that have no reason of their own.
func (im *importer) skipAll(ctx context.Context, versions []*Version, why string) error {
	for _, v := range versions {
		im.seen++
		step := Step{Kind: "version", Name: v.Name, Outcome: Skipped, Detail: cmp.Or(v.Doubt, why)}
		if !v.Deleted.IsZero() {
			step.Detail = "it was soft-deleted"
		}
		var failure error
		if v.damaged {
			failure = damageError("", "it may have been revoked: %s", v.Doubt)
		}
		if err := im.record(ctx, step, failure); err != nil {
			return err
		}
	}
	return nil
}

func (im *importer) ensureGallery(ctx context.Context, ref gallery.GalleryRef) (outcome string, err error) {
	_, err = im.cl.Gallery(ctx, ref.String())
	if !errors.Is(err, gallery.ErrNotFound) {
		return Exists, err
	}

	entry := im.galleries[ref.Fold()].entry
	if entry == nil {
		im.Observer.Warn("gallery " + ref.String() + " has no readable entry, so it gets the default settings")
		entry = &catalog.Gallery{Resource: catalog.Resource{Name: ref.String()}, ResourceGroup: gallery.DefaultGroup}
	}
	if im.DryRun {
		return Created, nil
	}

	location := im.locationLike(entry.Location)
	group := gallery.GroupRef{Subscription: im.subscription, Group: gallery.GroupName(cmp.Or(im.ResourceGroup, entry.ResourceGroup))}
	err = publish.IgnoreConflict(im.cl.ARM(ctx, client.ARMRequest{
		Method:     http.MethodPut,
		Path:       group.Scope(),
		APIVersion: groupsAPI,
		Body:       map[string]string{"location": location},
		If:         onlyNew,
	}, nil))
	if err != nil {
		return Failed, err
	}

	cl, err := im.Target.ClientIn(string(group.Group))
	if err != nil {
		return Failed, err
	}
	defer cl.Close()
	_, err = cl.PutGallery(ctx, apiGallery(entry, location), onlyNew)
	if errors.Is(err, gallery.ErrPrecondition) { // another job has created it
		return Exists, nil
	}
	return Created, err
}

// locationLike returns a former location if the cluster has that region, and otherwise the connected node's.
func (im *importer) locationLike(former string) string {
	if slices.Contains(im.regions, former) {
		return former
	}
	return im.connected
}

type encryptionSet struct{ ID, Name string }

// findSet returns the ARM id of the set that takes the place of a former one.
func (im *importer) findSet(ctx context.Context, former string) (string, error) {
	if im.EncryptionSet != "" {
		return im.EncryptionSet, nil
	}
	if im.sets == nil {
		sets, err := client.ARMList[encryptionSet](ctx, im.cl, client.ARMRequest{APIVersion: encryptionSetsAPI,
			Path: im.subscription.Scope() + "/providers/" + gallery.EncryptionSetType})
		if err != nil {
			return "", err
		}
		im.sets = append([]encryptionSet{}, sets...)
	}
	matches := slices.DeleteFunc(slices.Clone(im.sets), func(s encryptionSet) bool { return !strings.EqualFold(s.Name, former) })
	if len(matches) == 1 {
		return matches[0].ID, nil
	}
	advice := "name a set with --encryption-set"
	if len(matches) == 0 && former != "" {
		advice = "run loggia encryption-set create " + former + ", or " + advice
	}
	return "", &gallery.Error{Kind: gallery.ErrNotAllowed, Message: "it must be encrypted; " + advice}
}
