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
	"time"

	"loggia/blobstore"
	"loggia/gallery"
	"loggia/node/data/catalog"
	"loggia/transfer/frame"
	"loggia/transfer/repository"
)

// Inventory is the merged content of the stores' catalogs. It holds the newest entry for each gallery, definition and
// version.
type Inventory struct {
	Catalogs []*Catalog
	Versions []*Version // by subscription, definition and number
	// Damaged has the errors of the entries that no store has intact and current.
	Damaged []error
	// Locked lists the encrypted domains whose entries cannot be read.
	Locked []Locked
	// AllowIncomplete makes Resolve and Import use the entries of a definition that is in doubt as they are.
	AllowIncomplete bool

	galleries   map[gallery.GalleryRef]named[*catalog.Gallery] // by folded name, as are the next two
	definitions map[gallery.ImageRef]named[*catalog.Definition]
	versions    map[gallery.VersionRef]*Version
	byImage     map[gallery.ImageRef][]*Version // by folded name; ordered by number
	superseded  []*Version                      // by a newer version of the same name
	dataKeys    map[gallery.Domain]*frame.Key
	keyErrors   map[gallery.Domain]error
	lostIn      map[gallery.TenantID]bool   // the tenants that have a version whose entry is unreadable
	doubtful    map[gallery.ImageRef]string // by folded name; see InDoubt
	gaps        []gap

	// These hold the entries of all generations while the inventory is read.
	allVersions    map[gallery.VersionRef][]*Version
	allDefinitions map[gallery.ImageRef][]named[*catalog.Definition]
	images         map[catalog.Subject]gallery.ImageRef // the folded definition of each version and definition
	galleryIDs     map[[4]byte]gallery.GalleryRef       // see catalog.Group

	mu       sync.Mutex  // guards the inventory while it is read
	changing atomic.Bool // a listed entry had disappeared when it was read
}

// Locked is an encrypted domain without its data key.
type Locked struct {
	Domain   gallery.Domain `json:"domain"`
	Versions int            `json:"versions"`
	Reason   string         `json:"reason"`
}

// stored identifies one copy of an entry: the catalog that holds it, and its key there.
type stored struct {
	in      *Catalog
	key     catalog.Key
	writer  catalog.Writer // set once its entry has been read
	changed time.Time      // likewise; see catalog.Entry
}

// named is a gallery or definition entry with its origin. The inventory keeps one for each name.
type named[T any] struct {
	entry T
	from  stored
	doubt string // see Version.Doubt
}

func readInventory(ctx context.Context, o Options) (*Inventory, error) {
	inv := &Inventory{
		galleries:      map[gallery.GalleryRef]named[*catalog.Gallery]{},
		definitions:    map[gallery.ImageRef]named[*catalog.Definition]{},
		versions:       map[gallery.VersionRef]*Version{},
		dataKeys:       map[gallery.Domain]*frame.Key{},
		keyErrors:      map[gallery.Domain]error{},
		lostIn:         map[gallery.TenantID]bool{},
		byImage:        map[gallery.ImageRef][]*Version{},
		doubtful:       map[gallery.ImageRef]string{},
		allVersions:    map[gallery.VersionRef][]*Version{},
		allDefinitions: map[gallery.ImageRef][]named[*catalog.Definition]{},
		images:         map[catalog.Subject]gallery.ImageRef{},
		galleryIDs:     map[[4]byte]gallery.GalleryRef{},
	}

	for _, s := range o.Stores {
		if err := inv.list(ctx, s); err != nil {
			return nil, storeError(s.Name, err)
		}
	}

	copies := map[catalog.Subject][]stored{}
	for _, c := range inv.Catalogs {
		for _, k := range c.keys {
			copies[k.Subject] = append(copies[k.Subject], stored{in: c, key: k})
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
		switch {
		case subject.Kind == catalog.KindHead, subject.Kind == catalog.KindDataKey:
		case !inv.isLocked(subject.Domain):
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

	inv.choose()
	inv.findDoubts()
	slices.SortFunc(inv.Damaged, func(a, b error) int { return cmp.Compare(a.Error(), b.Error()) })
	return inv, nil
}

func (inv *Inventory) isLocked(domain gallery.Domain) bool {
	return domain.Encrypted() && inv.dataKeys[domain] == nil
}

// choose selects one entry for each definition and version name, and fills in the sorted lists of versions.
func (inv *Inventory) choose() {
	for name, candidates := range inv.allDefinitions {
		inv.definitions[name] = inv.chooseDefinition(candidates)
	}
	for name, candidates := range inv.allVersions {
		chosen, superseded := inv.chooseVersion(candidates)
		inv.versions[name] = chosen
		inv.superseded = append(inv.superseded, superseded...)
	}
	inv.allDefinitions = nil
	inv.allVersions = nil

	inv.Versions = slices.SortedFunc(maps.Values(inv.versions), compareVersions)
	for _, v := range inv.Versions {
		image := v.ref.ImageRef.Fold()
		inv.byImage[image] = append(inv.byImage[image], v)
	}
}

func compareVersions(a, b *Version) int {
	return cmp.Or(cmp.Compare(a.Subscription, b.Subscription),
		cmp.Compare(strings.ToLower(a.Parent()), strings.ToLower(b.Parent())), a.ref.Version.Compare(b.ref.Version))
}

// list adds a store's catalogs to the inventory. A store has several only if a new cluster has reused the store of a
// lost one.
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

// readHead reads a catalog's head, which tells the store and region of the catalog and when it was last updated.
// Without an intact head, the catalog counts as incomplete.
func (inv *Inventory) readHead(ctx context.Context, c *Catalog) error {
	key, found := c.newest[catalog.Subject{Cluster: c.Cluster, Kind: catalog.KindHead, Domain: gallery.Domain(c.Cluster)}]
	if !found {
		return c.readIdentity(ctx)
	}
	e, err := inv.read(ctx, stored{in: c, key: key})
	if isEntryFault(err) {
		return c.readIdentity(ctx)
	}
	if err != nil {
		return err
	}
	c.id = e.Head.Store
	c.Region = e.Head.Region
	c.Updated = e.Time
	c.Position = key.Position
	c.Complete = catalog.Covers(key, c.newest)
	c.head = e.Head
	if recovery := c.recovery(); recovery != nil {
		c.checkKept()
		c.dropped = map[catalog.Hash]bool{}
		for _, id := range recovery.Dropped {
			c.dropped[id] = true
		}
	}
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

// candidate is an entry that has been read.
type candidate struct {
	catalog.Entry
	from stored
}

// addNewest adds the newest intact copy of one subject's entry in each generation.
func (inv *Inventory) addNewest(ctx context.Context, copies []stored) error {
	slices.SortStableFunc(copies, func(a, b stored) int { return b.key.Compare(a.key.Position) })
	var found []candidate
	var fault error
	var damagedIn string
	for _, generation := range runs(copies, func(a, b stored) bool { return a.key.Generation == b.key.Generation }) {
		c, damage, err := inv.readNewest(ctx, generation)
		if err != nil {
			return err
		}
		if c != nil {
			found = append(found, *c)
		}
		if damage != nil && fault == nil {
			fault = damage
			damagedIn = generation[0].in.Store
		}
	}

	inv.mu.Lock()
	defer inv.mu.Unlock()
	doubt := ""
	if fault != nil {
		inv.Damaged = append(inv.Damaged, fault)
		doubt = "its newest entry, in store " + damagedIn + ", is damaged"
	}
	newest := copies[0].key
	if len(found) == 0 && newest.Kind == catalog.KindVersion {
		inv.lostIn[newest.Domain.Tenant()] = true
	}
	for _, c := range found {
		inv.add(c, newest, doubt)
	}
	return nil
}

// readNewest returns the first intact entry among copies, which are ordered from newest to oldest. damage is set if the
// newest copy is unreadable and the returned one, if any, has different content.
func (inv *Inventory) readNewest(ctx context.Context, copies []stored) (_ *candidate, damage, err error) {
	for _, s := range copies {
		e, err := inv.read(ctx, s)
		if isEntryFault(err) {
			damage = cmp.Or(damage, fmt.Errorf("store %s: %w", s.in.Store, err))
			continue
		}
		if err != nil {
			return nil, nil, storeError(s.in.Store, err)
		}
		if s.key.Sum == copies[0].key.Sum {
			damage = nil
		}
		s.writer = catalog.WriterOf(s.key, e)
		s.changed = e.Changed
		return &candidate{e, s}, damage, nil
	}
	return nil, damage, nil
}

// add adds an entry to the candidates for its name. newest is the newest key of its subject in any store. doubt is set
// if an entry of the subject is damaged, and may have said something else.
func (inv *Inventory) add(c candidate, newest catalog.Key, doubt string) {
	if c.from.in.id == "" && c.Time.After(c.from.in.Updated) {
		c.from.in.Updated = c.Time
	}
	switch {
	case c.Gallery != nil:
		ref := gallery.GalleryRef{Subscription: c.Gallery.Subscription, Gallery: gallery.GalleryName(c.Gallery.Name)}.Fold()
		keepNewer(inv.galleries, ref, named[*catalog.Gallery]{c.Gallery, c.from, doubt})
		inv.galleryIDs[[4]byte(newest.ID[:])] = ref
	case c.Definition != nil:
		ref, _ := gallery.ParseImageRef(c.Definition.Subscription, c.Definition.Name) // checked by Decode
		ref = ref.Fold()
		inv.allDefinitions[ref] = append(inv.allDefinitions[ref], named[*catalog.Definition]{c.Definition, c.from, doubt})
		inv.images[newest.Subject] = ref
	default:
		v := newVersion(c.Version, c.from)
		v.Doubt = cmp.Or(doubt, inv.droppedBy(v, newest))
		v.damaged = doubt != ""
		inv.allVersions[nameKey(v.ref)] = append(inv.allVersions[nameKey(v.ref)], v)
		inv.images[newest.Subject] = v.ref.ImageRef.Fold()
	}
}

func keepNewer[K comparable, T any](all map[K]named[T], name K, n named[T]) {
	other, taken := all[name]
	if !taken || n.from.key.Compare(other.from.key.Position) > 0 {
		all[name] = n
	}
}

// nameKey returns the map key of a version. It ignores case and leading zeros, as a cluster does.
func nameKey(ref gallery.VersionRef) gallery.VersionRef {
	ref.Version.Zeros = 0
	return ref.Fold()
}
