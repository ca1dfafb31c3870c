package cataloger

import (
	"encoding/json"
	"slices"
	"strconv"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/data/catalog"
)

// source names the row that an entry describes. One field is set. Entries are built again when they are written, because
// 10,000 of them would take much memory.
type source struct {
	gallery    *gallery.Gallery
	definition *gallery.Image
	version    *gallery.ImageVersion
	dataKey    *catalog.DataKey
	head       *catalog.Head
}

func (s source) entry(v *state.View) catalog.Entry {
	switch {
	case s.gallery != nil:
		return catalog.Entry{Gallery: describeGallery(s.gallery)}
	case s.definition != nil:
		return catalog.Entry{Definition: describeDefinition(v, s.definition)}
	case s.version != nil:
		return catalog.Entry{Version: describeVersion(v, s.version, describeDisks(v, s.version))}
	}
	return catalog.Entry{DataKey: s.dataKey, Head: s.head}
}

// wanted is an entry that a catalog should have.
type wanted struct {
	source
	sum catalog.Hash
}

// desired is what a store's catalog should hold. It is shared, so it must not be changed.
type desired struct {
	entries map[catalog.Subject]wanted // without the head
	head    catalog.Subject
	summary wanted // of the head
	// withdrawn has the revoked and soft-deleted versions of which the cluster state knows no copy in this store.
	withdrawn map[catalog.Subject]bool
}

// desiredKey is the key of a store's desired catalog among the state's derived values.
type desiredKey gallery.StoreID

// derive returns the catalog that a store should have, or nil if the state lacks the store.
func derive(v *state.View, id gallery.StoreID) *desired {
	return state.Derive(v, desiredKey(id), func(v *state.View) *desired {
		d := deriver{view: v, cluster: v.Cluster(), store: v.Store(id), entries: map[catalog.Subject]wanted{},
			withdrawn: map[catalog.Subject]bool{}}
		if d.store == nil {
			return nil
		}
		for _, row := range v.AllVersions() {
			d.addVersion(row)
			if v.Revocation(row.Ref) != nil {
				d.withdraw(row)
			}
		}
		for _, deleted := range v.AllDeletedVersions() {
			d.addVersion(&deleted.Version)
			d.withdraw(&deleted.Version)
		}
		return d.finish()
	})
}

type deriver struct {
	view    *state.View
	cluster *gallery.Cluster
	store   *gallery.Store
	entries map[catalog.Subject]wanted

	withdrawn map[catalog.Subject]bool
}

// addVersion adds a version and what is needed to read it, if the store holds one of its disks.
func (d *deriver) addVersion(row *gallery.ImageVersion) {
	disks := describeDisks(d.view, row)
	held := func(disk catalog.Disk) bool { return slices.Contains(disk.Stores, d.store.ID) }
	if !slices.ContainsFunc(disks, held) {
		return
	}
	domain := domainOf(disks)
	d.put(d.versionSubject(row, domain), source{version: row}, catalog.Entry{Version: describeVersion(d.view, row, disks)})

	if definition := d.view.Image(row.Ref.ImageRef); definition != nil {
		subject := d.subject(catalog.KindDefinition, domain, row.Ref.Subscription, definition.Ref.Fold().String(), 0)
		d.add(subject, source{definition: definition})
	}
	if g := d.view.Gallery(row.Ref.GalleryRef); g != nil {
		d.add(d.subject(catalog.KindGallery, domain, row.Ref.Subscription, g.Ref.Fold().String(), 0), source{gallery: g})
	}
	for _, disk := range disks {
		d.addDataKey(disk.Domain)
	}
}

// withdraw records a revoked or soft-deleted version, unless addVersion has given it an entry.
func (d *deriver) withdraw(row *gallery.ImageVersion) {
	disks := describeDisks(d.view, row)
	if len(disks) == 0 {
		return
	}
	subject := d.versionSubject(row, domainOf(disks))
	if _, described := d.entries[subject]; !described {
		d.withdrawn[subject] = true
	}
}

// versionSubject makes a version that is published again under its name another subject, since its old entry must go
// with its old data.
func (d *deriver) versionSubject(row *gallery.ImageVersion, domain gallery.Domain) catalog.Subject {
	return d.subject(catalog.KindVersion, domain, row.Ref.Subscription, row.Ref.Fold().String(), row.Created.UnixNano())
}

// addDataKey adds the region's wrapped key of a domain, if it has one.
func (d *deriver) addDataKey(domain gallery.Domain) {
	if !domain.Encrypted() {
		return
	}
	set := d.view.EncryptionSetOfDomain(domain)
	if set == nil {
		return
	}
	key := set.KeyIn(d.store.Region)
	if key == nil || key.Wrapped.Ciphertext == "" {
		return
	}
	dataKey := &catalog.DataKey{KeyName: key.Wrapped.KeyName, Wrapped: key.Wrapped.Ciphertext}
	d.add(d.subject(catalog.KindDataKey, domain, "", "", 0), source{dataKey: dataKey})
}

func (d *deriver) subject(kind catalog.Kind, domain gallery.Domain, subscription gallery.SubscriptionID, name string,
	created int64) catalog.Subject {
	id := catalog.HashOf(d.salt(domain), string(kind), string(subscription), name, strconv.FormatInt(created, 10))
	return catalog.Subject{Cluster: d.cluster.ID, Kind: kind, Domain: domain, ID: id}
}

// salt keeps a reader of the store from testing guesses of an encrypted entry against the hashes in its key. The
// fingerprint of the data key is in no store, and a node knows it even while its key provider is down.
func (d *deriver) salt(domain gallery.Domain) string {
	if !domain.Encrypted() {
		return ""
	}
	set := d.view.EncryptionSetOfDomain(domain)
	if set == nil {
		return ""
	}
	return string(set.Fingerprint[:])
}

// add adds the entry of a subject, unless it was already added for another version that shares the subject.
func (d *deriver) add(subject catalog.Subject, from source) {
	if _, added := d.entries[subject]; !added {
		d.put(subject, from, from.entry(d.view))
	}
}

// put makes the generation a part of the sum, so that a recovered cluster writes all entries that it knows again.
func (d *deriver) put(subject catalog.Subject, from source, e catalog.Entry) {
	text, _ := json.Marshal(e) // if it fails, so does the entry's write, which reports it
	generation := strconv.FormatUint(d.cluster.Generation, 10)
	d.entries[subject] = wanted{from, catalog.HashOf(d.salt(subject.Domain), string(subject.Domain), generation, string(text))}
}

func (d *deriver) finish() *desired {
	sums := make([]catalog.Hash, 0, len(d.entries))
	for _, w := range d.entries {
		sums = append(sums, w.sum)
	}
	return &desired{
		entries:   d.entries,
		withdrawn: d.withdrawn,
		head:      catalog.Subject{Cluster: d.cluster.ID, Kind: catalog.KindHead, Domain: gallery.Domain(d.cluster.ID)},
		summary:   wanted{source{head: &catalog.Head{Store: d.store.ID, Region: d.store.Region}}, catalog.HeadSum(sums)},
	}
}

func positionOf(v *state.View) catalog.Position {
	return catalog.Position{Generation: v.Cluster().Generation, Index: v.Index()}
}
