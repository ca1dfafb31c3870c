package cataloger

import (
	"encoding/json"
	"slices"
	"strconv"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/data/catalog"
)

// source refers to the row that a catalog entry describes. Only one of the rows is set. An entry is rebuilt from its
// source when it is written, because keeping 10,000 entries would take too much memory.
type source struct {
	gallery    *gallery.Gallery
	definition *gallery.Image
	encrypted  []gallery.Domain // of the definition's versions
	version    *gallery.ImageVersion
	dataKey    *catalog.DataKey
	head       *catalog.Head
}

func (s source) entry(v *state.View) catalog.Entry {
	switch {
	case s.gallery != nil:
		return catalog.Entry{Gallery: describeGallery(s.gallery), Changed: s.gallery.Updated}
	case s.definition != nil:
		definition := describeDefinition(v, s.definition)
		definition.EncryptedDomains = s.encrypted
		return catalog.Entry{Definition: definition, Changed: s.definition.Updated}
	case s.version != nil:
		return catalog.Entry{Version: describeVersion(v, s.version, describeDisks(v, s.version)), Changed: s.version.Updated}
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
}

// desiredKey is the key of a store's desired catalog among the state's derived values.
type desiredKey gallery.StoreID

// derive returns the catalog that a store should have, or nil if the state lacks the store.
func derive(v *state.View, id gallery.StoreID) *desired {
	return state.Derive(v, desiredKey(id), func(v *state.View) *desired {
		d := deriver{
			view:      v,
			cluster:   v.Cluster(),
			store:     v.Store(id),
			entries:   map[catalog.Subject]wanted{},
			groups:    map[catalog.Subject]*group{},
			encrypted: map[gallery.ImageRef][]gallery.Domain{},
		}
		if d.store == nil {
			return nil
		}
		for _, row := range v.AllVersions() {
			d.noteEncryption(row)
		}

		for _, row := range v.AllVersions() {
			d.addVersion(row)
		}
		for _, deleted := range v.AllDeletedVersions() {
			d.addVersion(&deleted.Version)
		}
		// Add the key of every encryption set, even one without versions in this store, so that the set stays usable if
		// an old backup is restored.
		for _, set := range v.EncryptionSets("") {
			d.addDataKey(set)
		}
		return d.finish()
	})
}

type deriver struct {
	view    *state.View
	cluster *gallery.Cluster
	store   *gallery.Store
	entries map[catalog.Subject]wanted

	groups    map[catalog.Subject]*group // by definition
	encrypted map[gallery.ImageRef][]gallery.Domain
}

// group collects the sums of a definition's entry and of its versions' entries; see catalog.Group.
type group struct {
	gallery catalog.Hash
	sums    []catalog.Hash
}

// noteEncryption records the domain of an encrypted version for the entries of its definition.
func (d *deriver) noteEncryption(row *gallery.ImageVersion) {
	if !row.Encrypted() {
		return
	}
	disks := describeDisks(d.view, row)
	if len(disks) == 0 {
		return
	}
	image := row.Ref.ImageRef.Fold()
	if domain := domainOf(disks); domain.Encrypted() && !slices.Contains(d.encrypted[image], domain) {
		d.encrypted[image] = append(d.encrypted[image], domain)
	}
}

// addVersion adds a version with its definition and gallery, if the store holds one of its disks.
func (d *deriver) addVersion(row *gallery.ImageVersion) {
	disks := describeDisks(d.view, row)
	held := func(disk catalog.Disk) bool { return slices.Contains(disk.Stores, d.store.ID) }
	if !slices.ContainsFunc(disks, held) {
		return
	}
	domain := domainOf(disks)
	version := d.versionSubject(row, domain)
	d.put(version, source{version: row}, catalog.Entry{Version: describeVersion(d.view, row, disks)})

	parent := d.subject(catalog.KindGallery, domain, row.Ref.Subscription, row.Ref.GalleryRef.Fold().String(), 0)
	if g := d.view.Gallery(row.Ref.GalleryRef); g != nil {
		d.add(parent, source{gallery: g})
	}

	definition := d.view.Image(row.Ref.ImageRef)
	if definition == nil {
		return
	}
	subject := d.subject(catalog.KindDefinition, domain, row.Ref.Subscription, definition.Ref.Fold().String(), 0)
	if d.groups[subject] == nil {
		d.add(subject, source{definition: definition, encrypted: d.encrypted[definition.Ref.Fold()]})
		d.groups[subject] = &group{parent.ID, []catalog.Hash{d.entries[subject].sum}}
	}
	d.groups[subject].sums = append(d.groups[subject].sums, d.entries[version].sum)
}

// versionSubject returns the catalog subject of a version. It includes the creation time, so a version that is deleted
// and published again under the same name gets a new subject. The old entry must be deleted together with the old data.
func (d *deriver) versionSubject(row *gallery.ImageVersion, domain gallery.Domain) catalog.Subject {
	return d.subject(catalog.KindVersion, domain, row.Ref.Subscription, row.Ref.Fold().String(), row.Created.UnixNano())
}

// addDataKey adds the region's wrapped key of an encryption set, if it has one.
func (d *deriver) addDataKey(set *gallery.EncryptionSet) {
	key := set.KeyIn(d.store.Region)
	if key == nil || key.Wrapped.Ciphertext == "" {
		return
	}
	dataKey := &catalog.DataKey{KeyName: key.Wrapped.KeyName, Wrapped: key.Wrapped.Ciphertext, Rotated: key.Rotated}
	d.add(d.subject(catalog.KindDataKey, set.Domain, "", "", 0), source{dataKey: dataKey})
}

func (d *deriver) subject(kind catalog.Kind, domain gallery.Domain, subscription gallery.SubscriptionID, name string,
	created int64) catalog.Subject {
	id := catalog.HashOf(d.salt(domain), string(kind), string(subscription), name, strconv.FormatInt(created, 10))
	return catalog.Subject{Cluster: d.cluster.ID, Kind: kind, Domain: domain, ID: id}
}

// salt returns the salt for the hashes in an entry's object key, or "" for an unencrypted domain. Without it, someone
// who can read the store could test guesses of an encrypted entry against those hashes. The salt is the fingerprint of
// the data key, because no store contains it and a node knows it even while its key provider is down.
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

// put records the desired entry of a subject with its checksum. The checksum includes the cluster's generation, so that
// a recovered cluster rewrites all entries that it knows.
func (d *deriver) put(subject catalog.Subject, from source, e catalog.Entry) {
	e.Changed = time.Time{}
	text, _ := json.Marshal(e) // if it fails, so does the entry's write, which reports it
	generation := strconv.FormatUint(d.cluster.Generation, 10)
	d.entries[subject] = wanted{from, catalog.HashOf(d.salt(subject.Domain), string(subject.Domain), generation, string(text))}
}

func (d *deriver) finish() *desired {
	sums := make([]catalog.Hash, 0, len(d.entries))
	for _, w := range d.entries {
		sums = append(sums, w.sum)
	}
	var groups []catalog.Group
	for definition, g := range d.groups {
		groups = append(groups, catalog.NewGroup(definition.ID, g.gallery, g.sums))
	}

	head := &catalog.Head{Store: d.store.ID, Region: d.store.Region, Groups: catalog.PackGroups(groups)}
	return &desired{
		entries: d.entries,
		head:    catalog.Subject{Cluster: d.cluster.ID, Kind: catalog.KindHead, Domain: gallery.Domain(d.cluster.ID)},
		summary: wanted{source{head: head}, catalog.HeadSum(sums)},
	}
}

func positionOf(v *state.View) catalog.Position {
	return catalog.Position{Generation: v.Cluster().Generation, Index: v.Index()}
}
