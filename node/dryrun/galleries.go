package dryrun

import (
	"cmp"
	"fmt"
	"reflect"
	"strings"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/printable"
	"loggia/internal/textinput"
)

func (r *report) gallery(old, now *gallery.Gallery) {
	if now == nil {
		r.effect("Gallery %s will be deleted.", old.Ref)
		return
	}
	if old == nil {
		r.effect("Gallery %s will be created in resource group %s, with the home region %s.", now.Ref, now.ResourceGroup, now.Location)
		old = &gallery.Gallery{}
	}
	s := settings{r, "gallery " + now.Ref.String()}
	s.text("description", quoted(old.Description), quoted(now.Description))
	s.text("staleness limit", period(old.MaxStale), period(now.MaxStale))
	s.pairs("tag", old.Tags, now.Tags)
	r.softDelete(old.SoftDeletePolicy(), now)
	r.sharing(old.Sharing, now)
}

func period(d time.Duration) string { return choose(d == 0, "", textinput.FormatDuration(d)) }

func (r *report) softDelete(old gallery.SoftDeletePolicy, g *gallery.Gallery) {
	now := g.SoftDeletePolicy()
	switch {
	case now == old:
	case now.Enabled:
		r.effect("Versions that are deleted from gallery %s will stay restorable for %s.", g.Ref, period(now.Retention()))
	case old.Enabled:
		r.effect("Soft delete will be turned off in gallery %s, so later deletions are permanent.", g.Ref)
		var exposed []string
		for _, d := range r.After.DeletedVersions(g.Ref) {
			if r.may(d.Version.Scope(), readVersions(d.Version.Ref.ImageRef)) {
				exposed = append(exposed, d.Version.Ref.String())
			}
		}
		if len(exposed) > 0 {
			r.warn("Deleting their definition or resource group would then purge these soft-deleted versions: %s", join(exposed))
		}
	default:
		r.effect("The soft delete period of gallery %s will be %s, but soft delete stays off.", g.Ref, period(now.Retention()))
	}
}

func (r *report) sharing(old gallery.Sharing, g *gallery.Gallery) {
	now := g.Sharing
	for _, name := range r.recipients(missingFrom(old.Subscriptions, now.Subscriptions), missingFrom(old.Tenants, now.Tenants)) {
		r.effect("Gallery %s will be shared with %s, whose principals can then list and download its images.", g.Ref, name)
	}
	removed := r.recipients(missingFrom(now.Subscriptions, old.Subscriptions), missingFrom(now.Tenants, old.Tenants))
	for _, name := range removed {
		r.effect("Gallery %s will no longer be shared with %s.", g.Ref, name)
	}
	switch {
	case now.Public && !old.Public:
		r.effect("Gallery %s will be public: every principal of every tenant can download its images and read the publisher's details.",
			g.Ref)
	case now.Community != old.Community && now.Mode == gallery.SharingCommunity:
		r.effect("The publisher's details of gallery %s will be replaced.", g.Ref)
	case now.Private() && !old.Private():
		r.effect("Gallery %s will be private. Its role assignments stay.", g.Ref)
	}
	if old.PublicName != "" && now.PublicName == "" {
		r.warn("The public name of gallery %s will be lost, and sharing it again gives it another", g.Ref)
	}
	if share := submitted[*command.GalleryShare](r); share != nil && share.Update.Operation == gallery.ShareReset {
		for _, feed := range r.After.FeedsOfGallery(g.Ref) {
			r.warn("Feed %s will keep serving the gallery to %s; delete the feed to end that", feed.Name, audience(feed))
		}
	}
}

// recipients names subscriptions and tenants. Those that the caller may not see keep their ids.
func (r *report) recipients(subscriptions []gallery.SubscriptionID, tenants []gallery.TenantID) (names []string) {
	for _, recipient := range r.x.Sharing.NameRecipients(r.ctx, subscriptions, tenants) {
		names = append(names, strings.ToLower(recipient.Kind)+" "+cmp.Or(recipient.Name, recipient.ID))
	}
	return names
}

func definitionName(ref gallery.ImageRef) string {
	return choose(ref.Kind == gallery.ArtifactApplication, "application ", "image ") + ref.String()
}

func (r *report) image(old, now *gallery.Image) {
	if now == nil {
		r.effect("%s will be deleted.", capitalized(definitionName(old.Ref)))
		return
	}
	s := settings{r, definitionName(now.Ref)}
	if old == nil {
		traits := strings.Fields(fmt.Sprint(now.OSType, " ", now.OSState, " ", now.HyperVGeneration, " ", now.Architecture))
		r.effect("%s will be created (%s).", capitalized(s.of), strings.Join(traits, ", "))
		old = &gallery.Image{}
	}
	effects := len(r.out.Effects)
	s.text("description", quoted(old.Description), quoted(now.Description))
	s.text("end of life", date(old.EndOfLife), date(now.EndOfLife))
	s.text("release notes URL", old.ReleaseNoteURI, now.ReleaseNoteURI)
	s.text("default encryption set", defaultSet(old), defaultSet(now))
	s.pairs("tag", old.Tags, now.Tags)
	s.flag(old.RequireEncryption, now.RequireEncryption,
		"new versions of %s will have to be encrypted.", "new versions of %s will no longer have to be encrypted.")
	if !reflect.DeepEqual(old.Defaults.Regions, now.Defaults.Regions) {
		var regions []gallery.RegionName
		for _, d := range now.Defaults.Regions {
			regions = append(regions, d.Region)
		}
		r.effect("New versions of %s will go to %s by default.", s.of, cmp.Or(join(regions), "the regions of the previous version"))
	}
	if !reflect.DeepEqual(old.Retention, now.Retention) {
		r.retention(now)
	}
	unchanged := *now
	unchanged.ETag = old.ETag
	unchanged.Updated, unchanged.UpdatedBy = old.Updated, old.UpdatedBy
	s.rest(effects, old.ETag != 0 && !sameRow(old, &unchanged))
}

func sameRow[T any](a, b *T) bool {
	encodedA, errA := command.Marshal(a)
	encodedB, errB := command.Marshal(b)
	return errA == nil && errB == nil && string(encodedA) == string(encodedB)
}

func defaultSet(image *gallery.Image) string {
	if image.Defaults.EncryptionSet == nil {
		return ""
	}
	_, name := gallery.ScopeName(image.Defaults.EncryptionSet.Scope())
	return name
}

// retention describes a new policy by what it does to today's versions. Writing a policy needs the right to read them.
func (r *report) retention(image *gallery.Image) {
	policy := image.Retention
	if policy == (gallery.RetentionPolicy{}) {
		r.effect("The retention policy of %s will be removed, so that all its versions stay.", definitionName(image.Ref))
		return
	}
	r.effect("The retention policy of %s will be: %s.", definitionName(image.Ref), policyText(policy))
	policy.KeepReleased = cmp.Or(policy.KeepReleased, &[]gallery.ReleasePeriod{}) // nil would inherit the stored periods
	preview, err := r.x.Policies.Retention(r.ctx, image.Ref, &policy)
	if err != nil {
		r.err = err
		return
	}
	type outcome struct {
		action gallery.RetentionAction
		reason string
	}
	var versions groups[outcome]
	for _, d := range preview.Versions {
		if action := gallery.RetentionAction(d.Action); action != gallery.RetentionKeep || d.Blocked != "" {
			versions.add(outcome{action, strings.TrimPrefix(d.Reason, "blocked: ")}, d.Version)
		}
	}
	restorable := r.After.Gallery(image.Ref.GalleryRef).SoftDeletePolicy().Enabled
	for o, names := range versions.all {
		switch o.action {
		case gallery.RetentionDelete:
			r.warn("The policy will %s %s (%s)", choose(restorable, "soft-delete", "permanently delete"), join(names), o.reason)
		case gallery.RetentionShrink:
			r.warn("The policy will keep %s only in the home region (%s)", join(names), o.reason)
		default:
			r.effect("The policy will leave %s unchanged for now (%s).", join(names), o.reason)
		}
	}
	if len(versions.keys) == 0 {
		r.effect("The policy changes none of today's versions.")
	}
}

func policyText(p gallery.RetentionPolicy) string {
	var rules []string
	add := func(applies bool, format string, args ...any) {
		if applies {
			rules = append(rules, fmt.Sprintf(format, args...))
		}
	}
	add(p.Keep > 0, "keep the newest %d in all their regions", p.Keep)
	add(p.MaxVersions > 0, "keep at most %s", printable.Count(p.MaxVersions, "version"))
	add(p.MaxAge > 0, "delete versions older than %s", period(p.MaxAge))
	add(p.KeepUsed > 0, "spare those downloaded within %s", period(p.KeepUsed))
	for _, released := range p.ReleasePeriods() {
		add(true, "spare those that %s has served within %s", released.Channel, period(released.Period))
	}
	return join(rules)
}

func (r *report) mirror(old, now *gallery.Mirror) {
	switch {
	case now == nil:
		typ := definitionType(old.Image)
		if r.namesDeleted("mirror", r.definitionScope(old.Image), typ+"/read", typ+"/mirrors/delete") {
			r.effect("The mirror of %s will be removed, and imports no more versions.", old.Image)
		}
	case submitted[*command.MirrorSync](r) != nil:
		r.effect("The mirror of %s will check its source now.", now.Image)
	case submitted[*command.MirrorPut](r) != nil:
		r.effect("%s of %s will check %s now and every %s, and import new builds with your rights.",
			choose(old == nil, "A new mirror", "The mirror"), now.Image, printable.URL(now.URL), period(now.Interval))
		if old != nil && old.Keyring != "" && now.Keyring == "" {
			r.warn("The mirror will no longer check signatures")
		}
	}
}

func audience(feed *gallery.Feed) string {
	return choose(feed.Anonymous(), "anyone who can reach a node", "whoever has its secret")
}

func (r *report) feed(old, now *gallery.Feed) {
	if old == nil {
		images := choose(len(now.Images) == 0, "all images", join(now.Images))
		r.effect("Feed %s will serve %s of gallery %s to %s.", now.Name, images, now.Gallery, audience(now))
		return
	}
	scope := r.Before.Gallery(old.Gallery).Scope()
	switch {
	case now == nil:
		if r.namesDeleted("feed", scope, galleriesType+"/read", gallery.ShareAction) {
			r.effect("Feed %s will be deleted, and its URLs stop working.", old.Name)
		}
	case old.SecretID != now.SecretID:
		r.effect("Feed %s will get a new secret, and the old one stops working at once.", now.Name)
	case r.may(scope, galleriesType+"/read", gallery.ShareAction):
		if dropped := missingFrom(now.Images, old.Images); len(dropped) > 0 {
			r.effect("Feed %s will no longer serve %s.", now.Name, join(dropped))
		}
	}
}

func (r *report) lock(old, now *gallery.Lock) {
	if now == nil {
		if r.namesDeleted("lock", old.Scope, gallery.LockType+"/read", gallery.LockType+"/delete") {
			r.effect("The %s lock %q on %s will be removed.", old.Level, old.Name, r.scopeName(old.Scope))
		}
		return
	}
	r.effect("The lock %q will keep everyone from %s %s and what it contains.",
		now.Name, choose(now.Level == gallery.LockReadOnly, "changing or deleting", "deleting"), r.scopeName(now.Scope))
	if old != nil {
		r.warn("This replaces the existing lock %q", old.Name)
	}
}

// scopeName names a resource, as in "image golden/debian" or "subscription default".
func (r *report) scopeName(scope string) string {
	noun, name := gallery.ScopeName(scope)
	if scope == gallery.RootScope {
		return "the cluster and the default tenant"
	}
	if noun == "subscription" {
		return r.recipients([]gallery.SubscriptionID{gallery.SubscriptionID(strings.ToLower(name))}, nil)[0]
	}
	return gallery.DescribeScope(scope)
}
