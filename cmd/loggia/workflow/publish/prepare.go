package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/lookup"
	"loggia/gallery"
)

// plan is a valid request, completed by the cluster.
type plan struct {
	lookups
	version v1.Version
	upload  v1.UploadRequest // ensure adds the target
	// inheritsRegions says that neither the request nor the image's defaults name the regions, and other versions do.
	inheritsRegions bool
}

// prepare completes a request and checks the rules that hold whether or not the version exists. It writes nothing.
func (p Publisher) prepare(ctx context.Context, r Request) (plan, error) {
	found, err := p.lookUp(ctx, r)
	if err == nil && p.Client.StateAge() > 0 { // a node without a leader has responded; the client now demands a newer state
		found, err = p.lookUp(ctx, r)
	}
	if err != nil {
		return plan{}, err
	}
	pl, err := p.complete(ctx, r, found)
	if err != nil {
		return plan{}, err
	}

	v := pl.version
	err = cmp.Or(checkTargets(v, found.regions), checkVersion(v, r.Sources), checkAppSizes(v, r.Sources),
		checkDefinition(r.definition()))
	if err == nil && r.Validate != nil {
		err = r.Validate(v)
	}
	pl.upload = v1.UploadRequest{Base: r.Bases, EncryptionSet: v.EncryptionSet, Location: otherThan(found.connected, v.Location)}
	return pl, err
}

// admit checks the rules for a new version, and only then creates its gallery and definition if they are missing. They
// stay if the version is refused later, because other jobs may already use them. admit returns the version's ARM id.
func (p Publisher) admit(ctx context.Context, r Request, pl plan) (id string, err error) {
	v := pl.version
	if err := checkBases(r.Bases); err != nil {
		return "", err
	}
	if pl.existing != nil {
		if err := p.checkReplaceable(ctx, *pl.existing); err != nil {
			return "", err
		}
	}
	if pl.existing != nil || len(r.Sources) > 0 || pl.image.Name == "" { // otherwise the refusal of the write costs nothing
		if err := p.checkPlacement(ctx, pl); err != nil {
			return "", err
		}
	}
	if err := p.review(ctx, r, pl); err != nil {
		return "", err
	}

	definitionID := pl.image.ID
	if definitionID == "" {
		definitionID, err = p.completeDefinition(ctx, r.definition(), v.Location, pl.image.Name == "")
	}
	return definitionID + "/versions/" + v.Name, err
}

// lookups is what the cluster has before a publish.
type lookups struct {
	connected string // the region of the node
	regions   []v1.Region
	image     v1.Image
	existing  *v1.Version     // nil if the version is missing
	planned   *v1.VersionPlan // see requestPlan
}

// lookUp sends its requests at once, which saves 3 round trips. The upload then uses their connections.
func (p Publisher) lookUp(ctx context.Context, r Request) (found lookups, err error) {
	v := r.Version
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var imageErr, versionErr, planErr error
	var requests sync.WaitGroup
	requests.Go(func() { found.image, imageErr = p.storedDefinition(ctx, v) })
	requests.Go(func() { found.existing, versionErr = ifExists(p.Client.Version(ctx, v.Gallery, v.Image, v.Name, "")) })
	requests.Go(func() { found.planned, planErr = p.requestPlan(ctx, v, r.NoDefaults) })
	found.connected, found.regions, err = p.regions(ctx, "publish")
	if err != nil {
		cancel() // the others may wait for a leader
	}
	requests.Wait()
	return found, cmp.Or(err, imageErr, versionErr, planErr)
}

// ifExists turns the response for a missing version into nil.
func ifExists(v v1.Version, err error) (*v1.Version, error) {
	if errors.Is(err, gallery.ErrNotFound) {
		return nil, nil
	}
	return &v, err
}

// definition returns the definition to create if the version's is missing.
func (r Request) definition() v1.Image {
	d := r.Definition
	d.Gallery = r.Version.Gallery
	d.Name = r.Version.Image
	if r.Version.App != nil {
		return d
	}
	if d.OSType == "" {
		d.OSType = "Linux"
		d.OSState = "Generalized"
		d.HyperVGeneration = "V2"
		d.Architecture = "x64"
	}
	Identify(&d)
	return d
}

// regions returns the connected node's region and the cluster's regions. It fails if the cluster has no leader.
// A caller who may not read the cluster's status gets no list, and learns of a missing leader from the write.
func (p Publisher) regions(ctx context.Context, op string) (connected string, all []v1.Region, err error) {
	s, err := p.Client.QueryStatus(ctx, v1.StatusQuery{Versions: v1.VersionsNone, NoProblems: true})
	if errors.Is(err, gallery.ErrForbidden) {
		me, err := p.Client.Me(ctx)
		return me.Region, nil, err
	}
	if err == nil && s.Leader == "" { // an election may be running, or another node may have a leader
		var me v1.Identity
		me, err = p.Client.CurrentMe(ctx)
		s.Region = cmp.Or(me.Region, s.Region)
	}
	if errors.Is(err, gallery.ErrNoLeader) {
		err = &gallery.Error{
			Kind:    gallery.ErrNoLeader,
			Op:      op,
			Message: "the cluster has no leader, so nothing was sent; check that a quorum of voters is running",
		}
	}
	return s.Region, s.Regions, err
}

// completeDefinition returns the ARM id of a definition whose lookup has returned no id. If missing is set, the lookup
// did not find the definition at all, and completeDefinition first tries to create it.
func (p Publisher) completeDefinition(ctx context.Context, d v1.Image, location string, missing bool) (string, error) {
	cl := p.Client
	if missing {
		if id, err := p.createDefinition(ctx, d, location); err != nil || id != "" {
			return id, err
		}
		// A publisher may have a role on the definition only.
		if found, err := cl.Image(ctx, d.Gallery, d.Name); err == nil {
			return found.ID, nil
		}
	}
	g, err := cl.Gallery(ctx, d.Gallery)
	if app, ok := strings.CutPrefix(d.Name, "@"); ok {
		return g.ID + "/applications/" + app, err
	}
	return g.ID + "/images/" + d.Name, err
}

// createDefinition creates a definition and, if it is missing, its gallery. A typo would go unnoticed, so it reports both
// and names a similar one that exists. It returns the ARM id of the definition, or "" if it has not created it.
func (p Publisher) createDefinition(ctx context.Context, d v1.Image, location string) (id string, _ error) {
	cl := p.Client
	onlyNew := client.Precondition{OnlyNew: true}
	similar := lookup.Suggest(ctx, cl, d.Gallery, d.Name)
	report := func(err error, message string) {
		if err == nil && p.Created != nil {
			p.Created(message)
		}
	}

	if _, err := cl.Gallery(ctx, d.Gallery); err != nil { // a needless write would be logged as denied for most publishers
		g, err := cl.PutGallery(ctx, v1.Gallery{Name: d.Gallery, Location: location}, onlyNew)
		report(err, "created gallery "+d.Gallery)
		if err := IgnoreConflict(g, err); err != nil {
			return "", err
		}
	}

	made, err := cl.PutImage(ctx, d, onlyNew)
	if client.LacksField(err, "provisional") {
		d.Provisional = false
		made, err = cl.PutImage(ctx, d, onlyNew)
	}
	name := d.Gallery + "/" + d.Name
	if strings.HasPrefix(d.Name, "@") {
		report(err, fmt.Sprintf("created application %s (%s)", name, made.OSType))
	} else if made.Provisional {
		report(err, fmt.Sprintf("created image %s; its first disk decides its OS type, generation and architecture", name))
	} else {
		report(err, fmt.Sprintf("created image %s (%s, %s, %s, %s)", name, made.OSType, made.OSState,
			made.HyperVGeneration, made.Architecture))
	}

	if err == nil && similar != "" && p.Warn != nil {
		p.Warn(fmt.Sprintf("%s did not exist; did you mean %s?", name, similar))
	}
	return made.ID, IgnoreConflict(made, err)
}

// IgnoreConflict ignores the errors that a resource already exists or that the caller may not create it. The next
// request fails if the resource is missing.
func IgnoreConflict[T any](_ T, err error) error {
	if errors.Is(err, gallery.ErrPrecondition) || errors.Is(err, gallery.ErrConflict) || errors.Is(err, gallery.ErrForbidden) {
		return nil
	}
	return err
}

// maxOffer is the maximum length of an offer in bytes. An image name may be longer.
const maxOffer = 64

// Identify fills in a missing publisher, offer and SKU from the names of the gallery and the image.
func Identify(i *v1.Image) {
	i.Publisher = cmp.Or(i.Publisher, i.Gallery)
	if i.Offer == "" {
		i.Offer = i.Name
		if len(i.Offer) > maxOffer {
			i.Offer = strings.TrimRight(i.Offer[:maxOffer], ".")
			i.SKU = cmp.Or(i.SKU, i.Name[len(i.Offer):])
		}
	}
	i.SKU = cmp.Or(i.SKU, "default")
}
