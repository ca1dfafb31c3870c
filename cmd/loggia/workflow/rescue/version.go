package rescue

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"loggia/api/signing"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/printable"
	"loggia/internal/signature"
	"loggia/node/data/catalog"
)

// Version is a version's entry without its tags, scripts and signatures, which could fill the memory. Entry reads those.
type Version struct {
	catalog.Version
	Signed bool
	// Doubt says why the version may have been deleted or revoked although its entry does not say so.
	Doubt string

	ref     gallery.VersionRef
	from    stored
	damaged bool // Doubt is about a damaged entry

	// The revocation, the settings and the signatures may come from an entry of another generation.
	revokedAt  catalog.Key
	settingsIn stored
	signedIn   stored
	signatures int
}

func newVersion(e *catalog.Version, from stored) *Version {
	v := &Version{Version: *e, Signed: len(e.Signatures) > 0, from: from}
	v.ref, _ = gallery.ParseVersionRef(e.Subscription, e.Name) // checked by Decode
	v.revokedAt = from.key
	v.settingsIn = from
	v.signedIn = from
	v.signatures = len(e.Signatures)
	v.Tags = nil
	v.Actions = nil
	v.Signatures = nil
	v.App = nil
	return v
}

// The states of a version.
const (
	StateOK          = "ok"
	StateRevoked     = "revoked"
	StateSoftDeleted = "soft-deleted"
	StateDoubtful    = "doubtful"
)

// State returns StateOK, or the state that makes Check refuse the version unless the user permits it.
func (v *Version) State() string {
	switch {
	case v.Revocation != nil:
		return StateRevoked
	case !v.Deleted.IsZero():
		return StateSoftDeleted
	case v.Doubt != "":
		return StateDoubtful
	}
	return StateOK
}

// IsApp reports whether the version belongs to an application.
func (v *Version) IsApp() bool { return v.ref.Kind == gallery.ArtifactApplication }

// heldBy reports whether a store has held one of the version's disks.
func (v *Version) heldBy(store gallery.StoreID) bool {
	return slices.ContainsFunc(v.Disks, func(d catalog.Disk) bool { return slices.Contains(d.Stores, store) })
}

// Permit says whether the user accepts revoked versions (--allow-revoked) and deleted ones (--allow-deleted).
type Permit struct{ Revoked, Deleted bool }

// Check returns an error if the version is or may be revoked or deleted, unless p permits that.
func (v *Version) Check(p Permit) error {
	switch {
	case v.Revocation != nil && !p.Revoked:
		return &gallery.Error{
			Kind:     gallery.ErrRevoked,
			Resource: v.Name,
			Message:  fmt.Sprintf("it was revoked: %s; to get it anyway, add --allow-revoked", v.Revocation.Reason),
		}
	case v.damaged && !p.Revoked:
		return damageError(v.Name, "it may have been revoked: %s; to get it anyway, add --allow-revoked", v.Doubt)
	case !v.Deleted.IsZero() && !p.Deleted:
		return &gallery.Error{
			Kind:     gallery.ErrNotFound,
			Resource: v.Name,
			Message:  fmt.Sprintf("it was soft-deleted on %s; to get it anyway, add --allow-deleted", printable.Time(v.Deleted)),
		}
	case v.Doubt != "" && !v.damaged && !p.Deleted:
		return &gallery.Error{
			Kind:     gallery.ErrNotFound,
			Resource: v.Name,
			Message:  fmt.Sprintf("it may have been deleted: %s; to get it anyway, add --allow-deleted", v.Doubt),
		}
	}
	return nil
}

// Disk returns the disk with a label: "os" or a LUN. An empty label selects the first disk.
func (v *Version) Disk(label string) (catalog.Disk, error) {
	var labels []string
	for _, d := range v.Disks {
		if label == "" || label == Label(d.LUN) {
			return d, nil
		}
		labels = append(labels, Label(d.LUN))
	}
	return catalog.Disk{}, &gallery.Error{
		Kind:     gallery.ErrNotFound,
		Resource: v.Name,
		Message:  fmt.Sprintf("has no disk %.40q, only %s", label, strings.Join(labels, ", ")),
	}
}

// Label returns "os" or the LUN.
func Label(lun int) string {
	if lun == gallery.LUNOS {
		return "os"
	}
	return fmt.Sprint(lun)
}

// Entry reads a version's full catalog entry again. It fails if the name or the disks have changed since the first
// read, so that a store cannot present one content to the signature check and another to a pull.
func (inv *Inventory) Entry(ctx context.Context, v *Version) (*catalog.Version, error) {
	entry, err := inv.reread(ctx, v, v.from)
	if err != nil {
		return nil, err
	}
	entry.Revocation = v.Revocation
	if v.settingsIn != v.from {
		later, err := inv.reread(ctx, v, v.settingsIn)
		if err != nil {
			return nil, err
		}
		copySettings(entry, later)
	}
	if v.signedIn == v.from {
		return entry, nil
	}
	signed, err := inv.reread(ctx, v, v.signedIn)
	if err != nil {
		return nil, err
	}
	entry.Signatures = signed.Signatures
	return entry, nil
}

func (inv *Inventory) reread(ctx context.Context, v *Version, from stored) (*catalog.Version, error) {
	e, err := inv.read(ctx, from)
	if isEntryFault(err) {
		return nil, damageError(v.Name, "its entry can no longer be read; repeat the command: %v", err)
	}
	if err != nil {
		return nil, storeError(from.in.Store, err)
	}
	sameDisk := func(a, b catalog.Disk) bool {
		return a.LUN == b.LUN && a.Root == b.Root && a.Size == b.Size && (a.Domain == b.Domain || from != v.from)
	}
	if !strings.EqualFold(e.Version.Name, v.Name) || !slices.EqualFunc(e.Version.Disks, v.Disks, sameDisk) {
		return nil, damageError(v.Name, "its entry has changed while it was read")
	}
	return e.Version, nil
}

// Verify returns the trusted key that has signed a version. e is its Entry. The disks are bound to the signature by their
// roots, which every read verifies.
func (inv *Inventory) Verify(v *Version, e *catalog.Version, policy signing.Policy) (signature.PublicKey, error) {
	var actions []catalog.Action
	if definition := inv.definition(v); definition != nil && v.IsApp() {
		actions = slices.Concat(definition.Actions, e.Actions)
	}
	signed := apiVersion(v, e)
	for _, d := range e.Disks {
		signed.Disks = append(signed.Disks, v1.Disk{LUN: d.LUN, Size: d.Size, Root: d.Root.String()})
	}
	name := signing.Name{Gallery: signed.Gallery, Image: signed.Image, Version: signed.Name}
	return policy.VerifyList(name, signed, apiActions(actions), apiSignatures(e))
}

// definition returns the entry of a version's definition, or nil if no catalog has a readable one.
func (inv *Inventory) definition(v *Version) *catalog.Definition {
	return inv.definitions[v.ref.ImageRef.Fold()].entry
}

// Subscription returns the only subscription that has a version for which matches is true, or "" if there is none. chosen
// is the user's choice, and may be empty.
func (inv *Inventory) Subscription(chosen string, matches func(*Version) bool) (gallery.SubscriptionID, error) {
	found := map[gallery.SubscriptionID]bool{}
	for _, v := range inv.Versions {
		if matches(v) && (chosen == "" || strings.EqualFold(chosen, string(v.Subscription))) {
			found[v.Subscription] = true
		}
	}
	all := slices.Sorted(maps.Keys(found))
	switch len(all) {
	case 0:
		return "", nil
	case 1:
		return all[0], nil
	}
	return "", clierr.Usagef("the stores hold this for several subscriptions; choose one with --from-subscription: %s", printable.List(all))
}

// Predates reports whether a version's entry is from before the last recovery that the catalogs know of. The recovered
// cluster does not know such a version, or not in this store.
func (inv *Inventory) Predates(v *Version) bool {
	return slices.ContainsFunc(inv.Catalogs, func(c *Catalog) bool {
		return c.Cluster == v.from.key.Cluster && c.Generation > v.from.key.Generation
	})
}
