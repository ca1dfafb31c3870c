package cataloger

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/node/data/catalog"
)

const forceAdvice = "; apply it with --force, or dismiss it"

// comparison is a later entry together with the entry that the cluster state implies for the same resource.
type comparison struct {
	rec        record
	own, later catalog.Entry
	etag       uint64
	version    *gallery.ImageVersion // nil for a gallery or definition
}

// judgeSettings reports every difference between a later entry and the state's that no other kind of change covers.
func (j *judge) judgeSettings(rec record) {
	c, exists := j.compare(rec)
	if !exists {
		return
	}
	name := rec.entry().Resource()
	f := finding(v1.LaterSettings, name.Subscription, name.Name, "")
	var details, conflicts []string
	for _, s := range differences(settingsOf(c.own), settingsOf(c.later)) {
		if !j.isLater(c, s) {
			continue
		}
		s.Conflict = j.obstacle(c, s)
		if doubt := j.doubt(c, s); s.Conflict == "" && doubt != "" {
			s.Conflict = doubt + forceAdvice
			s.Forcible = true
		}
		f.Settings = append(f.Settings, s)
		details = append(details, describeSetting(s, c.later))
		if !slices.Contains(conflicts, s.Conflict) {
			conflicts = append(conflicts, s.Conflict)
		}
	}
	if len(f.Settings) == 0 {
		return
	}

	f.Detail = strings.Join(details, "; ")
	if !slices.Contains(conflicts, "") {
		f.Conflict = strings.Join(conflicts, "; ")
	}
	f.ETag = strconv.FormatUint(c.etag, 10)
	f.Holders = j.describedBy(*name)
	j.report(rec, f)
	if _, described := j.want.entries[rec.key.Subject]; c.version != nil && !described && !j.dismissed {
		for _, d := range rec.version.Disks {
			j.laterReplicas[d.Domain] = true
		}
	}
}

// compare returns false if the cluster lacks the resource, has soft-deleted it, or has other content under its name.
func (j *judge) compare(rec record) (c comparison, exists bool) {
	c.rec = rec
	c.later = rec.entry()
	name := c.later.Resource()
	switch { // Decode has checked the names
	case rec.gallery != nil:
		row := j.view.Gallery(gallery.GalleryRef{Subscription: name.Subscription, Gallery: gallery.GalleryName(name.Name)})
		if row == nil {
			return c, false
		}
		c.own = source{gallery: row}.entry(j.view)
		c.etag = row.ETag
	case rec.definition != nil:
		ref, _ := gallery.ParseImageRef(name.Subscription, name.Name)
		row := j.view.Image(ref)
		if row == nil {
			return c, false
		}
		c.own = source{definition: row}.entry(j.view)
		c.etag = row.ETag
	case rec.version != nil:
		ref, _ := gallery.ParseVersionRef(name.Subscription, name.Name)
		c.version = j.view.VersionByNumber(ref)
		if c.version == nil || !hasContentOf(describeDisks(j.view, c.version), rec.version) {
			return c, false
		}
		c.own = source{version: c.version}.entry(j.view)
		c.etag = c.version.ETag
		c.later.Version = j.alignRegions(*rec.version, c.own.Version)
		if j.view.SkippedByLatest(c.version.Ref) { // the entries then show an effect, which no patch changes
			c.own.Version = withoutExclusions(*c.own.Version)
			c.later.Version = withoutExclusions(*c.later.Version)
		}
	}
	return c, name != nil
}

func withoutExclusions(v catalog.Version) *catalog.Version {
	v.ExcludeFromLatest = false
	v.Regions = slices.Clone(v.Regions)
	for i := range v.Regions {
		v.Regions[i].ExcludeFromLatest = nil
	}
	return &v
}

// alignRegions returns a later entry whose regions differ from own's only if that has an effect. It sorts own's regions.
func (j *judge) alignRegions(later catalog.Version, own *catalog.Version) *catalog.Version {
	byName := func(a, b catalog.Region) int { return cmp.Compare(a.Name, b.Name) }
	slices.SortFunc(own.Regions, byName)
	var regions []catalog.Region
	for _, r := range slices.SortedFunc(slices.Values(later.Regions), byName) {
		excluded := later.ExcludedIn(r.Name)
		r.ExcludeFromLatest = nil
		i, found := slices.BinarySearchFunc(own.Regions, r, byName)
		if excluded != later.ExcludeFromLatest || found && own.Regions[i].ExcludeFromLatest != nil { // a region keeps its override
			r.ExcludeFromLatest = &excluded
		}
		if !j.wasRemoved(r.Name) {
			regions = append(regions, r)
		}
	}
	later.Regions = regions
	if len(regions) == 0 {
		later.Regions = own.Regions
	}
	return &later
}

// wasRemoved reports whether an operator has removed a region since the recovery.
func (j *judge) wasRemoved(region gallery.RegionName) bool {
	return j.view.Region(region) == nil && slices.Contains(j.recovery.Regions, region)
}

// isLater reports whether a difference may come from a change that the state lacks, and not from one that the entry lacks.
func (j *judge) isLater(c comparison, s v1.LaterSetting) bool {
	writer := c.rec.writer
	id, isSignature := strings.CutPrefix(s.Name, catalog.SignatureSetting)
	imported := !c.own.Resource().Created.Equal(c.later.Resource().Created)
	switch {
	case isSignature:
		own := j.view.Signatures(c.version.Ref)
		i := slices.IndexFunc(own, func(s *gallery.Signature) bool { return s.ID == id })
		if i < 0 {
			return len(c.later.Version.Signatures) <= len(own) // otherwise judgeKnownVersion reports it
		}
		return s.Value == nil && !afterRecovery(j.view, own[i].Created) && j.recovery.KnownTo(writer, own[i].Created)
	case s.Name == "revocationUndone":
		own := c.own.Version
		return !imported && own.Revocation == nil && own.RevocationUndone < c.later.Version.RevocationUndone
	case imported && slices.Contains([]string{"location", "resourceGroup", "encryptionSet"}, s.Name): // an import chooses these
		return !afterRecovery(j.view, c.own.Resource().Created)
	}

	changed := c.rec.changed
	included := changed.Before(c.own.Changed) && !changed.After(j.recovery.Included[writer.Generation])
	return !included && !j.outdated(c.rec, "", changed)
}

// obstacle says why no request can apply a setting, or returns "".
func (j *judge) obstacle(c comparison, s v1.LaterSetting) string {
	switch {
	case s.Name == "revocationUndone":
		return "hosts that missed the undo still refuse it; run loggia version revoke --undo, or dismiss it"
	case !catalog.Mutable(c.rec.key.Kind, c.later.Resource().Name, s.Name):
		return "no request can change " + s.Name + "; create the " + string(c.rec.key.Kind) + " again, or dismiss it"
	case s.Name != "regions":
		return ""
	}

	leavesHome := c.version.TargetsHome()
	for _, r := range c.later.Version.Regions {
		if len(j.view.Stores(r.Name)) == 0 {
			return joinAdvice(r.Name)
		}
		leavesHome = leavesHome && r.Name != c.version.Location
	}
	if leavesHome {
		return "only a drain removes its home region; run loggia region drain " + string(c.version.Location) + " again, or dismiss it"
	}
	return ""
}

func joinAdvice(region gallery.RegionName) string {
	return "the cluster has no store in region " + string(region) + "; join a node there, or dismiss the change"
}

// doubt says why only an operator can decide to apply a setting, or returns "".
func (j *judge) doubt(c comparison, s v1.LaterSetting) string {
	const diverged = "the writer of the entry may have missed a change that the cluster has"
	writer := c.rec.writer
	switch {
	case strings.HasPrefix(s.Name, catalog.SignatureSetting): // they do not change the version's row
		if s.Value != nil && j.recovery.Outdated(writer, writer.Recovered) {
			return diverged
		}
	case s.Name == "customActions":
		return "hosts run these scripts, and a store is not trusted"
	case weakens(c, s):
		return "that weakens a protection, and a store is not trusted"
	case afterRecovery(j.view, c.own.Changed):
		return "it was also changed since the recovery"
	case !j.recovery.KnownTo(writer, c.own.Changed):
		return diverged
	}
	return ""
}

func weakens(c comparison, s v1.LaterSetting) bool {
	switch s.Name {
	case "requireEncryption", "defaultEncryptionSet", "blockDeletionBeforeEndOfLife":
		return s.Value == nil
	case "softDeleteDays":
		return c.later.Gallery.SoftDeleteDays < c.own.Gallery.SoftDeleteDays
	case "endOfLifeDate":
		own := c.own.Version
		return own != nil && own.BlockDeletion && c.later.Version.EndOfLife.Before(own.EndOfLife)
	}
	return false
}

// resourceName identifies a gallery, definition, version or channel in all generations and domains.
type resourceName struct {
	subscription  gallery.SubscriptionID
	name, channel string
}

func nameOf(r catalog.Resource, channel string) resourceName {
	return resourceName{r.Subscription, strings.ToLower(r.Name), channel}
}

// noteChangeTimes records when the resource and the channels of a later entry were last changed.
func (j *judge) noteChangeTimes(rec record) {
	r := rec.entry().Resource()
	if r == nil {
		return
	}
	note := func(channel string, at time.Time) {
		if name := nameOf(*r, channel); at.After(j.lastChange[name]) {
			j.lastChange[name] = at
		}
	}
	note("", rec.changed)
	if rec.definition != nil {
		for _, c := range rec.definition.Channels {
			note(c.Name, c.Moved)
		}
	}
}

// outdated reports whether an entry's writer has only inherited a change from its backup, and the state or another entry
// knows what followed. channel is empty for a change of the entry's own resource.
func (j *judge) outdated(rec record, channel string, changed time.Time) bool {
	inherited := !changed.After(rec.writer.Recovered)
	return j.recovery.Outdated(rec.writer, changed) || inherited && changed.Before(j.lastChange[nameOf(*rec.entry().Resource(), channel)])
}

// describedBy returns the stores whose catalogs described a resource at the time of the recovered state.
func (j *judge) describedBy(r catalog.Resource) []gallery.StoreID {
	if j.describers == nil {
		j.describers = map[resourceName][]gallery.StoreID{}
		for _, row := range j.view.AllVersions() {
			j.addDescribers(row)
		}
	}
	return j.describers[nameOf(r, "")]
}

func (j *judge) addDescribers(row *gallery.ImageVersion) {
	for _, store := range holdersOf(describeDisks(j.view, row)) {
		if _, held := heldAtRecovery(j.view, row, store); !held {
			continue
		}
		for r := (catalog.Resource{Subscription: row.Ref.Subscription, Name: row.Ref.String()}); r.Name != ""; r.Name = r.Parent() {
			if name := nameOf(r, ""); !slices.Contains(j.describers[name], store) {
				j.describers[name] = append(j.describers[name], store)
			}
		}
	}
}
