package rescue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"loggia/blobstore"
	"loggia/gallery"
	"loggia/node/data/catalog"
	"loggia/transfer/frame"
	"loggia/transfer/repository"
)

// Inventory is the newest entry of each name in some catalogs.
type Inventory struct {
	Catalogs []*Catalog
	Versions []*Version // by subscription, definition and number
	// Damaged has the errors of the entries that no store has intact and current.
	Damaged []error
	// Locked lists the encrypted domains whose entries cannot be read.
	Locked []Locked

	galleries   map[gallery.GalleryRef]named[*catalog.Gallery] // by folded name, as are the next two
	definitions map[gallery.ImageRef]named[*catalog.Definition]
	versions    map[gallery.VersionRef]*Version
	superseded  []*Version // by a newer version of the same name
	dataKeys    map[gallery.Domain]*frame.Key
	keyErrors   map[gallery.Domain]error
	lostIn      map[gallery.TenantID]bool // has a version whose entry is unreadable

	mu       sync.Mutex  // guards the inventory while it is read
	changing atomic.Bool // a listed entry was gone
}

// Locked is an encrypted domain without its data key.
type Locked struct {
	Domain   gallery.Domain `json:"domain"`
	Versions int            `json:"versions"`
	Reason   string         `json:"reason"`
}

// stored is one catalog's object.
type stored struct {
	in  *Catalog
	key catalog.Key
}

// named is an entry that has won among those of its name.
type named[T any] struct {
	entry T
	from  stored
	doubt string // see Version.Doubt
}

func readInventory(ctx context.Context, o Options) (*Inventory, error) {
	inv := &Inventory{
		galleries:   map[gallery.GalleryRef]named[*catalog.Gallery]{},
		definitions: map[gallery.ImageRef]named[*catalog.Definition]{},
		versions:    map[gallery.VersionRef]*Version{},
		dataKeys:    map[gallery.Domain]*frame.Key{},
		keyErrors:   map[gallery.Domain]error{},
		lostIn:      map[gallery.TenantID]bool{},
	}
	for _, s := range o.Stores {
		if err := inv.list(ctx, s); err != nil {
			return nil, storeError(s.Name, err)
		}
	}
	copies := map[catalog.Subject][]stored{}
	for _, c := range inv.Catalogs {
		for _, k := range c.keys {
			copies[k.Subject] = append(copies[k.Subject], stored{c, k})
		}
	}
	var readable [][]stored
	lockedVersions := map[gallery.Domain]int{}
	for subject, all := range copies {
		if subject.Kind == catalog.KindDataKey {
			if err := inv.unwrap(ctx, all, o.Keys); err != nil {
				return nil, err
			}
		}
	}
	for subject, all := range copies {
		locked := subject.Domain.Encrypted() && inv.dataKeys[subject.Domain] == nil
		switch {
		case subject.Kind == catalog.KindHead, subject.Kind == catalog.KindDataKey:
		case !locked:
			readable = append(readable, all)
		case subject.Kind == catalog.KindVersion:
			lockedVersions[subject.Domain]++
		}
	}
	if err := each(ctx, readable, inv.addNewest); err != nil {
		return nil, err
	}
	for _, domain := range slices.Sorted(maps.Keys(lockedVersions)) {
		inv.Locked = append(inv.Locked, Locked{domain, lockedVersions[domain], inv.keyError(domain).Error()})
	}
	inv.Versions = slices.SortedFunc(maps.Values(inv.versions), compareVersions)
	slices.SortFunc(inv.Damaged, func(a, b error) int { return cmp.Compare(a.Error(), b.Error()) })
	return inv, nil
}

func compareVersions(a, b *Version) int {
	return cmp.Or(cmp.Compare(a.Subscription, b.Subscription),
		cmp.Compare(strings.ToLower(a.Parent()), strings.ToLower(b.Parent())), a.ref.Version.Compare(b.ref.Version))
}

// list adds a store's catalogs. It has several only if a new cluster was put on the store of a lost one.
func (inv *Inventory) list(ctx context.Context, s Store) error {
	keys, err := catalog.List(ctx, s.Objects, catalog.Prefix)
	if err != nil {
		return err
	}
	if len(keys) == 0 {
		inv.Catalogs = append(inv.Catalogs, &Catalog{Store: s.Name})
		return nil
	}
	for len(keys) > 0 {
		cluster := keys[0].Cluster
		n := slices.IndexFunc(keys, func(k catalog.Key) bool { return k.Cluster != cluster })
		if n < 0 {
			n = len(keys)
		}
		c := &Catalog{Store: s.Name, Cluster: cluster, objects: s.Objects, keys: keys[:n], newest: catalog.Newest(keys[:n])}
		if err := inv.readHead(ctx, c); err != nil {
			return err
		}
		inv.Catalogs = append(inv.Catalogs, c)
		keys = keys[n:]
	}
	return nil
}

// readHead finds a catalog's store and age. Without an intact head, the catalog counts as incomplete.
func (inv *Inventory) readHead(ctx context.Context, c *Catalog) error {
	key, found := c.newest[catalog.Subject{Cluster: c.Cluster, Kind: catalog.KindHead, Domain: gallery.Domain(c.Cluster)}]
	if !found {
		return c.readIdentity(ctx)
	}
	e, err := inv.read(ctx, stored{c, key})
	if isEntryFault(err) {
		return c.readIdentity(ctx)
	}
	if err != nil {
		return err
	}
	var sums []catalog.Hash
	for _, k := range c.newest {
		if k.Kind != catalog.KindHead && k.Generation >= key.Generation {
			sums = append(sums, k.Sum)
		}
	}
	c.id = e.Head.Store
	c.Region = e.Head.Region
	c.Updated = e.Time
	c.Position = key.Position
	c.Complete = catalog.HeadSum(sums) == key.Sum
	return nil
}

// readIdentity takes the region from the store's identity, if it has a valid one.
func (c *Catalog) readIdentity(ctx context.Context) error {
	identity, err := repository.ReadIdentity(ctx, c.objects)
	if errors.Is(err, repository.ErrNoIdentity) || errors.Is(err, repository.ErrIdentityFormat) {
		return nil
	}
	c.Region, _ = gallery.ParseRegionName(identity.Region) // empty if it is invalid
	return err
}

// isEntryFault reports whether an error is due to one object, and not to its store.
func isEntryFault(err error) bool {
	return errors.Is(err, catalog.ErrDamaged) || errors.Is(err, catalog.ErrFormat) ||
		errors.Is(err, blobstore.ErrDamaged) || errors.Is(err, blobstore.ErrNotFound)
}

func (inv *Inventory) read(ctx context.Context, s stored) (catalog.Entry, error) {
	object, err := catalog.Fetch(ctx, s.in.objects, s.key)
	if errors.Is(err, blobstore.ErrNotFound) {
		inv.changing.Store(true)
	}
	if err != nil {
		return catalog.Entry{}, err
	}
	return catalog.Decode(s.key, object, inv.dataKeys[s.key.Domain])
}

// unwrap tries each provider on each store's copy of a data key, since every region wraps it with a key of its own.
func (inv *Inventory) unwrap(ctx context.Context, copies []stored, providers []KeyProvider) error {
	for _, s := range copies {
		domain := s.key.Domain
		e, err := inv.read(ctx, s)
		if isEntryFault(err) {
			inv.keyErrors[domain] = cmp.Or(inv.keyErrors[domain], err)
			continue
		}
		if err != nil {
			return storeError(s.in.Store, err)
		}
		if len(providers) == 0 {
			inv.keyErrors[domain] = errors.New("no key was given; pass the region's key with --key-file or --config")
		}
		for _, provider := range providers {
			key, err := provider.Unwrap(ctx, domain, gallery.WrappedKey{KeyName: e.DataKey.KeyName, Ciphertext: e.DataKey.Wrapped})
			if err == nil {
				inv.dataKeys[domain] = key
				return nil
			}
			inv.keyErrors[domain] = err
		}
	}
	return ctx.Err()
}

// keyError says why an encrypted domain has no data key.
func (inv *Inventory) keyError(domain gallery.Domain) error {
	return cmp.Or(inv.keyErrors[domain], errors.New("no store has the wrapped data key, so only a backup of the cluster can decrypt it"))
}

// addNewest adds the newest intact copy of one subject's entry.
func (inv *Inventory) addNewest(ctx context.Context, copies []stored) error {
	slices.SortStableFunc(copies, func(a, b stored) int { return b.key.Compare(a.key.Position) })
	var fault error
	for _, s := range copies {
		e, err := inv.read(ctx, s)
		if isEntryFault(err) {
			fault = cmp.Or(fault, fmt.Errorf("store %s: %w", s.in.Store, err))
			continue
		}
		if err != nil {
			return storeError(s.in.Store, err)
		}
		if s.key.Sum == copies[0].key.Sum { // an older copy with the same content is as good
			fault = nil
		}
		inv.add(e, s, copies[0], fault)
		return nil
	}
	inv.mu.Lock()
	defer inv.mu.Unlock()
	inv.Damaged = append(inv.Damaged, fault)
	if key := copies[0].key; key.Kind == catalog.KindVersion {
		inv.lostIn[key.Domain.Tenant()] = true
	}
	return nil
}

// add adds the entry e, which was read from the object from, unless a newer entry has the same name. newest is the newest
// copy of that entry in any store. fault is set if that copy is unreadable, so that e is an older one with other content.
func (inv *Inventory) add(e catalog.Entry, from, newest stored, fault error) {
	inv.mu.Lock()
	defer inv.mu.Unlock()
	if from.in.id == "" && e.Time.After(from.in.Updated) {
		from.in.Updated = e.Time
	}
	doubt := ""
	if fault != nil {
		inv.Damaged = append(inv.Damaged, fault)
		doubt = "its newest entry, in store " + newest.in.Store + ", is damaged"
	}
	switch {
	case e.Gallery != nil:
		ref := gallery.GalleryRef{Subscription: e.Gallery.Subscription, Gallery: gallery.GalleryName(e.Gallery.Name)}
		keepNewer(inv.galleries, ref.Fold(), named[*catalog.Gallery]{e.Gallery, from, doubt})
	case e.Definition != nil:
		ref, _ := gallery.ParseImageRef(e.Definition.Subscription, e.Definition.Name) // checked by Decode
		keepNewer(inv.definitions, ref.Fold(), named[*catalog.Definition]{e.Definition, from, doubt})
	default:
		v := newVersion(e.Version, from)
		v.Doubt = cmp.Or(doubt, inv.droppedBy(e.Version, newest.key))
		v.damaged = fault != nil
		inv.addVersion(v)
	}
}

func keepNewer[K comparable, T any](all map[K]named[T], name K, n named[T]) {
	other, taken := all[name]
	if !taken || n.from.key.Compare(other.from.key.Position) > 0 {
		all[name] = n
	}
}

func (inv *Inventory) addVersion(v *Version) {
	name := nameKey(v.ref)
	other := inv.versions[name]
	switch {
	case other == nil:
		inv.versions[name] = v
	case v.from.key.Compare(other.from.key.Position) > 0:
		inv.versions[name] = v
		inv.superseded = append(inv.superseded, other)
	default:
		inv.superseded = append(inv.superseded, v)
	}
}

// nameKey ignores case and leading zeros, as a cluster does.
func nameKey(ref gallery.VersionRef) gallery.VersionRef {
	ref.Version.Zeros = 0
	return ref.Fold()
}

// droppedBy returns a reason to believe that a version was deleted although some stores still have its entry, or "".
// The evidence is another store that once held the version, and whose catalog is complete, lacks the version, and is
// newer than the catalogs that list it.
func (inv *Inventory) droppedBy(v *catalog.Version, newest catalog.Key) string {
	lastSeen := newest.Position
	for _, c := range inv.Catalogs {
		k, has := c.newest[newest.Subject]
		// A recovered cluster leaves the entries of versions that it does not know in the catalog. So a catalog's
		// position shows that the version still existed only if the entry has the catalog's own generation.
		if has && k.Generation == c.Generation && c.Compare(lastSeen) > 0 {
			lastSeen = c.Position
		}
	}
	for _, c := range inv.Catalogs {
		_, has := c.newest[newest.Subject]
		held := slices.ContainsFunc(v.Disks, func(d catalog.Disk) bool { return slices.Contains(d.Stores, c.id) })
		later := c.Cluster == newest.Cluster && c.Compare(lastSeen) > 0
		if held && later && c.Complete && !has {
			return "store " + c.Store + " has a newer catalog, and no longer holds it"
		}
	}
	return ""
}
