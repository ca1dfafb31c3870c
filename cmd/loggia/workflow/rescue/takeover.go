package rescue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/gallery"
	"loggia/internal/printable"
	"loggia/node/data/catalog"
)

// The outcomes of a takeover's steps, besides Failed.
const (
	Applied  = "applied"
	Conflict = "conflict"
	Obsolete = "obsolete"
)

// deletedReason is the reason of the revocation that a takeover makes in place of a deletion. Stores are not trusted,
// so a catalog entry must never cause data to be deleted.
const deletedReason = "it was deleted after the state from which the cluster was recovered"

// Subscriptions connects a takeover to the subscriptions that its changes belong to.
type Subscriptions interface {
	// Connect returns a publisher and a target for a subscription. The caller closes the publisher's client.
	Connect(subscription string) (publish.Publisher, Target, error)
}

// Takeover applies to a recovered cluster the changes that were made after the recovered state, as the stores' catalogs
// record them. The nodes find the changes, and the takeover makes them with ordinary requests, so that locks, quotas
// and the activity log apply.
type Takeover struct {
	Client        *client.Client // of an operator
	Subscriptions Subscriptions
	// Names selects galleries, definitions, versions, channels or encryption sets. Without any, all changes are applied.
	Names []string
	// OpenStores reads the stores that have the data of later versions. It is nil if the operator has named none.
	OpenStores func(context.Context) (*Rescue, error)
	Observer   Observer

	stores    *Rescue
	storesErr error
	steps     []TakeoverStep
}

// TakeoverStep is what a takeover has done about one change.
type TakeoverStep struct {
	Step
	Subscription string `json:"subscription,omitempty"`

	change string // see identityOf
	err    error
}

// Selected returns the changes that match some names. A name also matches what is inside it.
func Selected(changes []v1.LaterChange, names []string) []v1.LaterChange {
	return slices.DeleteFunc(slices.Clone(changes), func(c v1.LaterChange) bool {
		matches := func(name string) bool {
			return strings.HasPrefix(strings.ToLower(c.Name)+"/", strings.ToLower(name)+"/")
		}
		return len(names) > 0 && !slices.ContainsFunc(names, matches)
	})
}

// Apply takes over the selected changes that have no conflict, and can be repeated after any interruption. It succeeds
// only if the nodes afterwards list none of the selected changes, and have read every store.
func (t *Takeover) Apply(ctx context.Context) ([]TakeoverStep, error) {
	list, err := t.Client.LaterChanges(ctx)
	if err != nil {
		return nil, err
	}

	// The stores are read first, because the nodes rewrite the catalogs after each change.
	t.storesErr = errors.New("it needs the data in its store")
	if t.OpenStores != nil && len(t.due(list, v1.LaterVersion)) > 0 {
		t.stores, t.storesErr = t.OpenStores(ctx)
		if t.storesErr == nil {
			defer t.stores.Close()
		}
	}

	// Changes that stop a version from being served come first. Channels come last, because their target state depends
	// on the earlier phases.
	phases := [][]string{{v1.LaterKey, v1.LaterRevocation, v1.LaterDeletion}, {v1.LaterVersion}, {v1.LaterChannel}}
	for _, kinds := range phases {
		due := t.due(list, kinds...)
		if len(due) == 0 {
			continue
		}
		slices.SortStableFunc(due, func(a, b v1.LaterChange) int { return cmp.Compare(a.Subscription, b.Subscription) })
		for _, changes := range runs(due, func(a, b v1.LaterChange) bool { return a.Subscription == b.Subscription }) {
			if err := t.applyIn(ctx, changes); err != nil {
				return t.steps, fmt.Errorf("the takeover has stopped; repeat the command to resume it: %w", err)
			}
		}
		if list, err = t.Client.LaterChanges(ctx); err != nil {
			return t.steps, err
		}
	}
	err = t.finish(ctx, list)
	return t.steps, err
}

// due returns the selected changes of some kinds that can be applied.
func (t *Takeover) due(list v1.LaterChanges, kinds ...string) []v1.LaterChange {
	return slices.DeleteFunc(Selected(list.Value, t.Names), func(c v1.LaterChange) bool {
		return c.Conflict != "" || c.Obsolete || !slices.Contains(kinds, c.Kind)
	})
}

// applyIn applies changes of one subscription and phase. It fails only if no later request could succeed.
func (t *Takeover) applyIn(ctx context.Context, changes []v1.LaterChange) error {
	publisher, target, err := t.Subscriptions.Connect(changes[0].Subscription)
	if err != nil {
		return err
	}
	defer publisher.Client.Close()
	if changes[0].Kind == v1.LaterVersion {
		return t.importVersions(ctx, changes, ImportOptions{Publisher: publisher, Target: target, Observer: t.Observer})
	}

	for _, c := range changes {
		failure := t.applyOne(ctx, publisher.Client, c)
		if c.Kind == v1.LaterDeletion {
			c.Detail += "; it is revoked now, and loggia version delete frees its data"
		}
		t.record(c, Applied, failure)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if isFatal(failure) && c.Kind != v1.LaterKey { // one region's key provider may be down
			return failure
		}
	}
	return nil
}

func (t *Takeover) applyOne(ctx context.Context, cl *client.Client, c v1.LaterChange) (err error) {
	if c.Kind == v1.LaterKey {
		return t.Client.AdoptKey(ctx, v1.AdoptKeyRequest{Store: c.StoreID, Domain: c.Domain})
	}
	parts := strings.Split(c.Name, "/")
	if len(parts) != 3 {
		return fmt.Errorf("the node has sent the name %.200q, which is not GALLERY/IMAGE/NAME", c.Name)
	}

	switch c.Kind {
	case v1.LaterRevocation:
		_, err = cl.RevokeVersion(ctx, parts[0], parts[1], parts[2], usableReason(c.Reason))
	case v1.LaterDeletion:
		_, err = cl.RevokeVersion(ctx, parts[0], parts[1], parts[2], deletedReason)
	case v1.LaterChannel:
		err = moveChannel(ctx, cl, parts[0], parts[1], parts[2], *cmp.Or(c.Channel, &v1.LaterChannelState{}))
	}
	return err
}

// usableReason returns reason, or a substitute if it is invalid, so that a malformed reason in a store cannot prevent a
// revocation.
func usableReason(reason string) string {
	if gallery.CheckRevocationReason(reason) != nil {
		return "it was revoked, but the store's catalog has no valid reason"
	}
	return reason
}

// moveChannel brings a channel straight to its later state, so that hosts see none of the versions in between.
func moveChannel(ctx context.Context, cl *client.Client, galleryName, image, name string, later v1.LaterChannelState) error {
	if later.Deleted {
		return cl.DeleteChannel(ctx, galleryName, image, name, client.Precondition{})
	}
	if later.Created || later.RequiredKey != "" && len(later.Moves) == 0 {
		request := v1.ChannelRequest{RequiredKey: &later.RequiredKey}
		if _, err := cl.SetChannel(ctx, galleryName, image, name, request, client.Precondition{OnlyNew: later.Created}); err != nil {
			return err
		}
	}

	for _, move := range later.Moves {
		regions := strings.Fields(move.Region)
		if move.Rollback { // unlike a move, a rollback removes the version that it leaves from the fallbacks
			_, err := cl.RollbackChannel(ctx, galleryName, image, name, v1.ChannelRollback{Regions: regions}, client.Precondition{})
			if isFatal(err) {
				return err
			}
		}
		request := v1.ChannelRequest{Version: move.Version, Regions: regions, RequiredKey: optional(later.RequiredKey)}
		if _, err := cl.SetChannel(ctx, galleryName, image, name, request, client.Precondition{}); err != nil {
			return err
		}
	}
	return nil
}

// importVersions imports the later versions of one subscription from the stores.
func (t *Takeover) importVersions(ctx context.Context, changes []v1.LaterChange, o ImportOptions) error {
	found := map[*Version]v1.LaterChange{}
	var versions []*Version
	for _, c := range changes {
		v, err := t.findVersion(c)
		if err != nil {
			t.record(c, Failed, err)
			continue
		}
		if v.Revocation == nil && c.Reason != "" { // the revocation is in a store that the operator has not named
			v.Revocation = &catalog.Revocation{Reason: c.Reason}
		}
		found[v] = c
		versions = append(versions, v)
	}
	if len(versions) == 0 {
		return nil
	}

	slices.SortFunc(versions, compareVersions)
	im := &importer{Rescue: t.stores, ImportOptions: o, skipChannels: true}
	stopped := im.run(ctx, versions)
	for _, v := range versions {
		i := slices.IndexFunc(im.steps, func(s Step) bool { return s.Kind == "version" && s.Name == v.Name })
		switch {
		case i < 0 && stopped != nil && !isFatal(stopped):
			t.record(found[v], Failed, stopped)
		case i < 0:
		case im.steps[i].Outcome == Failed || im.steps[i].Outcome == Skipped:
			t.record(found[v], Failed, im.failureOf(v, im.steps[i]))
		default:
			t.record(found[v], Applied, nil)
		}
	}
	if isFatal(stopped) || ctx.Err() != nil {
		return cmp.Or(ctx.Err(), stopped)
	}
	return nil
}

// failureOf returns why a version was not imported, which may be the failure of its definition or gallery.
func (im *importer) failureOf(v *Version, step Step) error {
	for _, name := range []string{v.Name, v.Parent(), v.ref.GalleryRef.String()} {
		if err := im.failed[strings.ToLower(name)]; err != nil {
			return err
		}
	}
	return errors.New(step.Detail)
}

// findVersion returns the version that a change names, if the stores have it with the same content.
func (t *Takeover) findVersion(c v1.LaterChange) (*Version, error) {
	advice := "name store " + strings.Join(c.Stores, " or ") + " with --config or --store"
	if t.storesErr != nil {
		return nil, fmt.Errorf("%w; %s", t.storesErr, advice)
	}
	ref, err := gallery.ParseVersionRef(gallery.SubscriptionID(c.Subscription), c.Name)
	if err != nil {
		return nil, err
	}

	v := t.stores.versions[nameKey(ref)]
	sameRoot := func(d catalog.Disk, root string) bool { return d.Root.String() == root }
	switch {
	case v != nil && slices.EqualFunc(v.Disks, c.Roots, sameRoot):
		return v, nil
	case len(t.stores.Locked) > 0:
		return nil, fmt.Errorf("it may be encrypted: %s; otherwise %s", t.stores.Locked[0].Reason, advice)
	}
	return nil, errors.New("the named stores do not have it; " + advice)
}

// identityOf returns a text that is the same for a change in each list that the nodes return.
func identityOf(c v1.LaterChange) string {
	return fmt.Sprintln(c.Kind, c.Subscription, c.Name, c.Roots, c.StoreID)
}

func (t *Takeover) record(c v1.LaterChange, outcome string, failure error) {
	step := TakeoverStep{
		Step:         Step{Kind: c.Kind, Name: c.Name, Outcome: outcome, Detail: c.Detail},
		Subscription: c.Subscription,
		change:       identityOf(c),
		err:          failure,
	}
	switch {
	case failure != nil:
		step.Outcome = Failed
		step.Detail = failure.Error()
	case outcome == Conflict:
		step.Detail += "; " + c.Conflict
	}
	t.steps = append(t.steps, step)
}

// finish compares the steps with what the nodes list afterwards. A change that is still listed has not been taken over,
// whatever its requests have returned.
func (t *Takeover) finish(ctx context.Context, list v1.LaterChanges) error {
	remaining := list.More
	for _, c := range Selected(list.Value, t.Names) {
		if c.Obsolete {
			t.record(c, Obsolete, nil)
			continue
		}
		remaining++
		i := slices.IndexFunc(t.steps, func(s TakeoverStep) bool { return s.change == identityOf(c) })
		switch {
		case i >= 0 && t.steps[i].Outcome == Applied:
			t.steps[i].Outcome = Failed
			t.steps[i].Detail = "the stores still know it as a change: " + c.Detail
		case i >= 0:
		case c.Conflict != "":
			t.record(c, Conflict, nil)
		default:
			t.record(c, Failed, errors.New("it has appeared meanwhile; repeat the command"))
		}
	}

	damaged := slices.IndexFunc(t.steps, func(s TakeoverStep) bool { return errors.Is(s.err, gallery.ErrVerification) })
	switch {
	case remaining > 0 && damaged >= 0:
		return fmt.Errorf("the takeover is incomplete: %s: %w", t.steps[damaged].Name, t.steps[damaged].err)
	case remaining > 0:
		return &gallery.Error{
			Kind: gallery.ErrConflict,
			Message: fmt.Sprintf("the takeover is incomplete, with %s left; "+
				"remove the causes and repeat it, or give them up with --dismiss", printable.Count(remaining, "change")),
		}
	case len(list.Unread) > 0:
		return &gallery.Error{
			Kind: gallery.ErrUnavailable,
			Message: fmt.Sprintf("the takeover may be incomplete, because store %s "+
				"was not read: %s; start its node and repeat it, or remove a lost store", list.Unread[0].Store, list.Unread[0].Reason),
		}
	}

	// If only obsolete changes remain, dismiss them. A store's own catalog does not show that its change is obsolete,
	// so the change would otherwise be reported again and again.
	if len(list.Value) == 0 || slices.ContainsFunc(list.Value, func(c v1.LaterChange) bool { return !c.Obsolete }) {
		return nil
	}
	return Dismiss(ctx, t.Client, list)
}

// Dismiss tells the cluster to disregard the later changes in the stores that are in service, including a store that its node
// cannot read. It skips a store without a running node, because nobody has seen which changes that store holds.
func Dismiss(ctx context.Context, cl *client.Client, list v1.LaterChanges) error {
	const perRequest = 100
	stores := slices.Clone(list.Stores)
	for _, s := range list.Unread {
		if s.Served {
			stores = append(stores, s.ID)
		}
	}
	for some := range slices.Chunk(stores, perRequest) {
		if err := cl.DismissLaterChanges(ctx, v1.DismissRequest{Stores: some}); err != nil {
			return err
		}
	}
	return nil
}
