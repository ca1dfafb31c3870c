package rescue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/node/data/catalog"
)

// uninterruptedTimeout bounds the requests that an interrupt does not stop, because they must not be left half done.
const uninterruptedTimeout = time.Minute

// definitionImport is the import of one definition with its versions and channels.
type definitionImport struct {
	*importer
	ref    gallery.ImageRef
	entry  *catalog.Definition // nil if no catalog has it
	stored v1.Image            // as the cluster has it, or would have

	// results has an element for each importable version: its regions in the cluster, or nil if it failed.
	results map[*Version][]v1.TargetRegion
}

func (im *importer) importDefinition(ctx context.Context, versions []*Version) error {
	if !slices.ContainsFunc(versions, importable) {
		return im.skipAll(ctx, versions, "")
	}
	if doubt := im.InDoubt(versions[0]); doubt != "" {
		name := versions[0].Parent()
		if !im.AllowIncomplete {
			failure := doubtError("", doubt, "or add --allow-incomplete")
			if err := im.record(ctx, Step{Kind: "definition", Name: name}, failure); err != nil {
				return err
			}
			return im.skipAll(ctx, versions, "its definition is in doubt")
		}
		im.Observer.Warn(name + " may lack a version, or have one that was revoked or deleted: " + doubt)
	}

	d := &definitionImport{
		importer: im,
		ref:      versions[0].ref.ImageRef,
		entry:    im.definition(versions[0]),
		results:  map[*Version][]v1.TargetRegion{},
	}
	outcome, failure := d.ensureDefinition(ctx, versions)
	if err := im.record(ctx, Step{Kind: "definition", Name: d.ref.String(), Outcome: outcome}, failure); err != nil {
		return err
	}
	if failure != nil {
		return im.skipAll(ctx, versions, "its definition failed")
	}

	for _, v := range versions { // oldest first, so that each is deduplicated against its predecessor
		if err := d.importVersion(ctx, v); err != nil {
			return err
		}
	}

	if d.entry == nil {
		im.Observer.Warn(d.ref.String() + " has no readable entry, so its channels are lost")
		return nil
	}
	for _, c := range d.entry.Channels {
		if d.takeover {
			break
		}
		step := Step{Kind: "channel", Name: d.ref.String() + "/" + c.Name}
		failure := d.importChannel(ctx, c, &step)
		if err := im.record(ctx, step, failure); err != nil {
			return err
		}
	}

	if outcome == Created || !d.takeover { // a takeover repeats the settings of existing definitions itself
		d.restoreEncryptionRules(ctx, outcome == Created)
	}
	return ctx.Err()
}

func (d *definitionImport) names() (galleryName, image string) {
	galleryName, image, _ = strings.Cut(d.ref.String(), "/")
	return galleryName, image
}

func (d *definitionImport) ensureDefinition(ctx context.Context, versions []*Version) (outcome string, err error) {
	galleryName, image := d.names()
	d.stored, err = d.cl.Image(ctx, galleryName, image)
	switch {
	case err == nil && d.entry == nil:
		return Exists, nil
	case err == nil:
		return Exists, checkSameKind(d.stored, d.entry)
	case !errors.Is(err, gallery.ErrNotFound):
		return Failed, err
	case d.entry == nil:
		return Failed, damageError("", "its entry is damaged or missing; create it by hand, and repeat the command")
	}
	d.stored = apiImage(d.entry)
	plaintext := func(v *Version) bool { return importable(v) && !v.Encrypted() }
	if d.entry.RequireEncryption && !slices.ContainsFunc(versions, plaintext) {
		d.stored.RequireEncryption = new(true)
	}
	if d.DryRun {
		return Created, nil
	}
	if d.stored, err = d.cl.PutImage(ctx, d.stored, onlyNew); errors.Is(err, gallery.ErrPrecondition) { // another job has created it
		if d.stored, err = d.cl.Image(ctx, galleryName, image); err != nil {
			return Failed, err
		}
		return Exists, checkSameKind(d.stored, d.entry)
	}
	if err != nil || len(d.entry.Actions) == 0 {
		return Created, err
	}
	return Created, d.patch(ctx, d.stored.ID, customActions{d.entry.Actions})
}

// checkSameKind refuses an existing definition that would describe the disks wrongly.
func checkSameKind(have v1.Image, want *catalog.Definition) error {
	kind := func(values ...string) string { return strings.Join(strings.Fields(strings.Join(values, " ")), " ") }
	here := kind(have.OSType, have.OSState, have.HyperVGeneration, have.Architecture)
	former := kind(want.OSType, want.OSState, want.Generation, want.Architecture)
	if strings.EqualFold(here, former) {
		return nil
	}
	return &gallery.Error{Kind: gallery.ErrConflict, Message: fmt.Sprintf("it exists as %s, but the catalog has %.80q", here, former)}
}

type customActions struct {
	Actions []catalog.Action `json:"customActions"`
}

// patch sets properties that only ARM has.
func (im *importer) patch(ctx context.Context, id string, properties any) error {
	_, err := im.cl.ARM(ctx, client.ARMRequest{
		Method:     http.MethodPatch,
		Path:       id,
		APIVersion: galleriesAPI,
		Body:       map[string]any{"properties": properties},
	}, nil)
	return err
}

// restoreEncryptionRules restores a definition's encryption requirement and default encryption set. It runs after the
// versions are imported, because these rules would refuse or change the versions that predate them. If this run did not
// create the definition, it only warns.
func (d *definitionImport) restoreEncryptionRules(ctx context.Context, created bool) {
	var change v1.ImagePatch
	var missing []string
	if d.entry.RequireEncryption && !isSet(d.stored.RequireEncryption) {
		change.RequireEncryption = new(true)
		missing = append(missing, "--require-encryption")
	}
	var err error
	if former := d.entry.DefaultEncryptionSet; former != "" && d.stored.DefaultEncryptionSet == nil {
		var id string
		id, err = d.findSet(ctx, former)
		change.DefaultEncryptionSet = optional(id)
		missing = append(missing, "--default-encryption-set "+former)
	}
	if len(missing) == 0 || created && d.DryRun && err == nil {
		return
	}
	if created && !d.DryRun {
		galleryName, image := d.names()
		_, patchErr := d.cl.PatchImage(ctx, galleryName, image, change, client.Precondition{})
		if cmp.Or(err, patchErr) == nil {
			return
		}
	}
	d.Observer.Warn(fmt.Sprintf("new versions of %s may be stored unencrypted, unlike before; run loggia image update %[1]s %s",
		d.ref, strings.Join(missing, " ")))
}

func isSet(flag *bool) bool { return flag != nil && *flag }

// importChannel creates a channel with its rollback targets. It leaves an existing one alone.
func (d *definitionImport) importChannel(ctx context.Context, c catalog.Channel, step *Step) error {
	galleryName, image := d.names()
	moves, planErr := d.planMoves(c)
	have, err := d.cl.Channel(ctx, galleryName, image, c.Name)
	if err == nil {
		step.Outcome = Exists
		d.warnIfElsewhere(have, moves)
		return nil
	}
	if !errors.Is(err, gallery.ErrNotFound) {
		return err
	}
	if planErr != nil {
		return planErr
	}

	step.Outcome, step.Detail = Created, describeMoves(moves)
	if d.DryRun {
		return nil
	}

	// The following requests ignore an interrupt. A half-built channel would point to an old version, and a repeated
	// import would not correct it, because it leaves existing channels alone.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), uninterruptedTimeout)
	defer cancel()
	have, err = d.cl.SetChannel(ctx, galleryName, image, c.Name, v1.ChannelRequest{RequiredKey: &c.RequiredKey}, onlyNew)
	if errors.Is(err, gallery.ErrPrecondition) {
		step.Outcome, step.Detail = Exists, "another job has just created it"
		return nil
	}
	if err != nil {
		return err
	}
	if c.RequiredChannel != "" { // last, since the required channel need not have served the earlier versions
		moves = append(moves, v1.ChannelRequest{RequiredChannel: &c.RequiredChannel})
	}
	for _, move := range moves {
		unchanged := client.Precondition{IfMatch: have.ETag} // a channel that another job has moved is that job's
		if have, err = d.cl.SetChannel(ctx, galleryName, image, c.Name, move, unchanged); errors.Is(err, gallery.ErrPrecondition) {
			return fmt.Errorf("another job has changed it, so it stays as it is: %w", err)
		}
		if err != nil {
			return errors.Join(err, d.cl.DeleteChannel(ctx, galleryName, image, c.Name, unchanged))
		}
	}
	return nil
}

// planMoves returns the requests that rebuild a channel, oldest version first. The requests apply to all regions, and
// further ones follow for each region in which the channel had been moved separately.
func (d *definitionImport) planMoves(c catalog.Channel) (moves []v1.ChannelRequest, err error) {
	if doubt := d.definitions[d.ref.Fold()].doubt; doubt != "" {
		return nil, damageError("", "it may have moved: %s", doubt)
	}
	stacks := map[string][]string{"": c.Versions}
	for region, numbers := range c.Regional {
		if slices.Contains(d.regions, string(region)) {
			stacks[string(region)] = numbers
		}
	}
	if len(stacks) == 1 && len(c.Versions) == 0 { // it was set only in regions that this cluster lacks
		stacks[""] = c.In(d.Region())
	}
	for _, region := range slices.Sorted(maps.Keys(stacks)) {
		usable, err := d.usable(c.Name, stacks[region], region)
		if err != nil {
			return nil, err
		}
		for _, number := range slices.Backward(usable) {
			moves = append(moves, v1.ChannelRequest{Version: number, Regions: strings.Fields(region)})
		}
	}
	return moves, nil
}

// usable filters stack, a channel's versions from newest to oldest, to those that the channel can be set to. It fails
// if the import of the current version has failed, since the channel would then point to an older one. An empty region
// means all regions.
func (d *definitionImport) usable(channel string, stack []string, region string) (usable []string, err error) {
	inRegion := func(t v1.TargetRegion) bool { return region == "" || t.Name == region }
	for _, number := range stack {
		v := d.numbered(d.ref, number)
		current := len(usable) == 0
		switch {
		case v == nil && current && d.mayHide(d.definitions[d.ref.Fold()].from.key.Domain.Tenant()):
			return nil, d.notFound("", "it names version "+number+", which has no readable entry")
		case v == nil && current:
			d.Observer.Warn(fmt.Sprintf("channel %s/%s named version %s, which these stores do not hold", d.ref, channel, number))
		case v == nil, v.State() != StateOK && !v.damaged:
		case d.results[v] == nil && current:
			return nil, &gallery.Error{Kind: gallery.ErrConflict, Message: "its version " + number + " was not imported"}
		case slices.ContainsFunc(d.results[v], inRegion):
			usable = append(usable, number)
		}
	}
	return usable, nil
}

// finalVersions returns the version that each region has after some moves. The empty name stands for all other regions.
func finalVersions(moves []v1.ChannelRequest) map[string]string {
	final := map[string]string{}
	for _, move := range moves {
		final[strings.Join(move.Regions, "")] = move.Version
	}
	return final
}

func describeMoves(moves []v1.ChannelRequest) string {
	var parts []string
	final := finalVersions(moves)
	for _, region := range slices.Sorted(maps.Keys(final)) {
		parts = append(parts, strings.TrimSuffix(final[region]+" in "+region, " in "))
	}
	return cmp.Or(strings.Join(parts, ", "), "no version")
}

func (d *definitionImport) warnIfElsewhere(have v1.Channel, moves []v1.ChannelRequest) {
	final := finalVersions(moves)
	differs := func(r v1.ChannelRegion) bool {
		former := cmp.Or(final[r.Name], final[""])
		return former != "" && former != cmp.Or(r.Pending, r.Version)
	}
	if slices.ContainsFunc(have.Regions, differs) {
		d.Observer.Warn(fmt.Sprintf("channel %s/%s stays as it is, although the catalog has %s; move it with loggia channel set",
			d.ref, have.Name, describeMoves(moves)))
	}
}
