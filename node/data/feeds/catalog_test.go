package feeds_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/budget"
	"loggia/node/data/feeds"
	"loggia/testing/harness/memservice"
)

func TestFilesAndChecksums(t *testing.T) {
	r := newRig(t)
	image := r.addImage("Debian")
	one, two := r.commitDigests(r.publish(image, 1)), r.commitDigests(r.publish(image, 2, 3))
	r.createFeed("open", true)

	sums := fmt.Sprintf("%s  Debian-1.0.0.qcow2\n%s  Debian-2.0.0.qcow2\n%s  Debian.lun3-2.0.0.qcow2\n",
		sumOf(one.Disks[0]), sumOf(two.Disks[0]), sumOf(two.Disks[1]))
	if got := r.get("open/debian/SHA256SUMS", "").Body.String(); got != sums {
		t.Errorf("SHA256SUMS:\n%swant:\n%s", got, sums)
	}
	r.want("open/Debian/SHA512SUMS", "", 200, "ab"+strings.Repeat("0", 126)+"  Debian-1.0.0.qcow2\n")
	r.want("open/Debian/Debian-latest.qcow2.sha256", "", 200, sumOf(two.Disks[0]).String()+"  Debian-latest.qcow2\n")
	r.want("open/Debian/Debian-1.0.0.qcow2", "ignored", 200, "1.0.0  ")
	r.want("open/Debian/Debian.lun3-2.0.0.qcow2", "", 200, "2.0.0 data")
	r.want("open/debian/debian-latest.qcow2", "", 302, "debian-2.0.0.qcow2")
	r.want("open/Debian/Debian.lun3-latest.qcow2", "", 302, "Debian.lun3-2.0.0.qcow2")
	r.want("open", "", 200, "Debian/\n")
	r.want("open/Debian/", "", 200, "Debian-latest.qcow2\n")
	for _, path := range []string{"other/SHA256SUMS", "@Debian/", "Debian/Debian-3.0.0.qcow2", "Debian/Debian-1.0.0.vhd", "Debian/x",
		"Debian/Debian.lun3-1.0.0.qcow2", "Debian/Debian-stable.qcow2", "Debian/Debian-1.qcow2", "Debian/Debian-1.0.0.qcow2/x"} {
		r.want("open/"+path, "", 404, "")
	}
	r.options.Region = "south"
	r.want("open/Debian/Debian-1.0.0.qcow2", "", 404, "not available in south")
	r.want("open/Debian/Debian-latest.qcow2", "", 404, "south")
}

func TestAliasesWaitForDigests(t *testing.T) {
	r := newRig(t)
	r.createFeed("f", true)
	setStable := func(v *gallery.ImageVersion) {
		r.Apply(&command.ChannelSet{Image: r.image.Ref, Name: "stable", Version: &v.Ref.Version})
	}
	wantAliases := func(latest, stable string) {
		t.Helper()
		r.want("f/i/i-latest.qcow2", "", 302, latest)
		r.want("f/i/i-stable.qcow2", "", 302, stable)
	}
	one := r.publish(r.image, 1)
	setStable(one)
	r.want("f/i/i-stable.qcow2", "", 503, "not computed yet")
	r.commitDigests(one)
	r.commitDigests(r.publish(r.image, 2))
	three := r.publish(r.image, 3)
	setStable(three)
	wantAliases("2.0.0", "1.0.0")
	r.want("f/i/i-3.0.0.qcow2", "", 503, "not computed yet")
	if sums := r.get("f/i/SHA256SUMS", "").Body.String(); strings.Contains(sums, "3.0.0") {
		t.Errorf("a version without digests is listed:\n%s", sums)
	}
	r.commitDigests(three)
	wantAliases("3.0.0", "3.0.0")

	r.Apply(&command.VersionRevoke{Ref: three.Ref, Reason: "bad kernel"})
	wantAliases("2.0.0", "1.0.0")
	r.want("f/i/i-3.0.0.qcow2", "", 410, "bad kernel")
}

func TestPrivateFeedsAreNotRevealed(t *testing.T) {
	r := newRig(t)
	hidden := r.addImage("hidden")
	r.commitDigests(r.publish(r.image, 1))
	r.commitDigests(r.publish(hidden, 1))
	secret, otherSecret := r.createFeed("f", false).Secret, r.createFeed("only-i", false, "I").Secret
	acme := r.AddTenant("acme")
	stranger, reader := r.token("acme", "Owner", acme.Scope()), r.token("", "Reader", r.image.Scope())

	for password, status := range map[string]int{"": 401, "wrong": 401, otherSecret: 401, secret + "0": 401, stranger: 404} {
		real, missing := r.get("f/i/SHA256SUMS", password), r.get("missing/i/SHA256SUMS", password)
		if real.Code != status || missing.Code != status || real.Body.String() != missing.Body.String() {
			t.Errorf("password %q: %d %s for the feed, and %d %s for none", password, real.Code, real.Body, missing.Code, missing.Body)
		}
	}
	r.want("f/i/i-1.0.0.qcow2", secret, 200, "1.0.0")
	r.want("f/"+secret+"/i/i-1.0.0.qcow2", "", 200, "1.0.0")
	r.want("f/"+reader+"/i/i-1.0.0.qcow2", "", 401, "")
	r.want("f/i/i-1.0.0.qcow2", reader, 200, "1.0.0")
	for address, password := range map[string]string{"f": reader, "only-i": otherSecret} {
		r.want(address+"/hidden/SHA256SUMS", password, 404, "")
		if list := r.get(address+"/", password).Body.String(); list != "i/\n" {
			t.Errorf("%s lists %q", address, list)
		}
	}
	catalog := feeds.New(r.options)
	if catalog.Authenticate(t.Context(), secret) != nil || catalog.Authenticate(t.Context(), reader) != nil {
		t.Error("a valid password cannot log in")
	}
	r.Must(r.Feeds.RotateFeed(r.Operator, "f"))
	if err := catalog.Authenticate(t.Context(), secret); !errors.Is(err, gallery.ErrUnauthenticated) {
		t.Errorf("the old secret: %v", err)
	}
}

func TestDownloadsStopWhenAccessEnds(t *testing.T) {
	quarantine := &gallery.Violation{Category: "Other", Details: "malware"}
	for name, end := range map[string]func(*rig, gallery.VersionRef){
		"rotate":             func(r *rig, _ gallery.VersionRef) { r.Must(r.Feeds.RotateFeed(r.Operator, "f")) },
		"delete the feed":    func(r *rig, _ gallery.VersionRef) { r.Must(nil, r.Feeds.DeleteFeed(r.Operator, "f")) },
		"delete the version": func(r *rig, v gallery.VersionRef) { r.Apply(&command.VersionDelete{Ref: v}) },
		"revoke":             func(r *rig, v gallery.VersionRef) { r.Apply(&command.VersionRevoke{Ref: v, Reason: "bad"}) },
		"quarantine": func(r *rig, v gallery.VersionRef) {
			r.Apply(&command.ReportDecide{Version: v, PublicID: "/CommunityGalleries/g/Images/i/Versions/1.0.0", Quarantine: quarantine})
		},
		"delete the token": func(r *rig, _ gallery.VersionRef) {
			r.Apply(&command.AccessTokenDelete{ID: r.Machine.View().AccessTokens()[0].ID})
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			version, password := r.commitDigests(r.publish(r.image, 1)), r.createFeed("f", false).Secret
			if name == "delete the token" {
				password = r.token("", "Reader", r.image.Scope())
			}
			r.beforeRead = func() {
				r.beforeRead = func() {}
				end(r, version.Ref)
			}
			if got := r.get("f/i/i-1.0.0.qcow2", password); got.Code < 400 || got.Body.Len() == diskSize {
				t.Errorf("the running download: %d with %d bytes", got.Code, got.Body.Len())
			}
			if got := r.get("f/i/i-1.0.0.qcow2", password); got.Code < 400 {
				t.Errorf("a new download: %d", got.Code)
			}
			if sums := r.get("f/i/SHA256SUMS", password).Body.String(); strings.Contains(sums, "1.0.0") {
				t.Errorf("still listed: %s", sums)
			}
		})
	}
}

func TestDownloadsNeedASlot(t *testing.T) {
	synctest.Test(t, downloadsNeedASlot)
}

func downloadsNeedASlot(t *testing.T) {
	limits := budget.UsualNode()
	limits.Downloads = 1
	r := newRigWithin(t, limits)
	r.commitDigests(r.publish(r.image, 1))
	r.createFeed("f", true)
	r.beforeRead = func() { // while the first download holds the slot
		r.beforeRead = func() {}
		r.want("f/i/i-1.0.0.qcow2", "", 429, "too many downloads")
		r.want("f/i/SHA256SUMS", "", 200, "1.0.0")
	}
	r.want("f/i/i-1.0.0.qcow2", "", 200, "1.0.0")
	r.want("f/i/i-1.0.0.qcow2", "", 200, "1.0.0")
}

func TestStalenessLimit(t *testing.T) {
	r := newRig(t)
	r.commitDigests(r.publish(r.image, 1))
	secret := r.createFeed("f", false).Secret
	r.age = time.Hour
	r.want("f/i/i-1.0.0.qcow2", secret, 200, "1.0.0")
	r.Must(r.Galleries.UpdateGallery(r.Operator, r.image.Ref.GalleryRef, resource.Write{}, func(g *gallery.Gallery) error {
		g.MaxStale = time.Minute
		return nil
	}))
	r.want("f/i/SHA256SUMS", secret, 503, "staleness limit")
	r.want("f/i/SHA256SUMS", "", 401, "")
}

func TestLogsNameTheFeedButNotItsSecret(t *testing.T) {
	r := newRig(t)
	version, secret := r.commitDigests(r.publish(r.image, 1)), r.createFeed("f", false).Secret
	r.want("f/i/i-1.0.0.qcow2", "", 401, "") // a challenge is no event
	r.want("f/"+secret+"/i/i-1.0.0.qcow2", "", 200, "")
	r.want("f/i/i-1.0.0.qcow2", secret+"0", 401, "")
	if len(r.events) != 2 || r.events[0].Resource != version.Scope() || r.events[0].Note != "feed f" ||
		r.events[1].Category != gallery.CategorySecurity {
		t.Errorf("events: %+v", r.events)
	}
	r.readErr = errors.New("broken")
	r.want("f/"+secret+"/i/i-1.0.0.qcow2", "", 500, "")
	if all := fmt.Sprint(r.log.String(), r.events); !strings.Contains(all, "broken") || strings.Contains(all, secret) {
		t.Errorf("logs: %s", all)
	}
}

func TestImageNamesAreValidInOCIAndDistinct(t *testing.T) {
	r := newRig(t)
	r.createFeed("f", true)
	for _, name := range []gallery.ImageName{"A-b", "a._b", "a_.b", "a__b"} {
		r.commitDigests(r.publish(r.addImage(name), 1))
	}
	f, err := feeds.New(r.options).Open(t.Context(), "f", "")
	r.Must(nil, err)
	var names []string
	for _, listed := range f.Images() {
		names = append(names, listed.Name)
		if found, err := f.Image(listed.Name); err != nil || found.Definition != listed.Definition {
			t.Errorf("%s does not lead back to %s: %v", listed.Name, listed.Definition.Ref, err)
		}
	}
	if got, want := strings.Join(names, " "), "a-b a-b-34e8dac7 a-b-dd1c251a a__b"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestManagingFeedsNeedsTheShareRight(t *testing.T) {
	r := newRig(t)
	r.publish(r.image, 1)
	ref := r.image.Ref.GalleryRef
	scope := r.Machine.View().Gallery(ref).Scope()
	admin, reader := r.As("", "Owner", scope), r.As("", "Reader", scope)
	if _, err := r.Feeds.CreateFeed(r.As("", "Contributor", scope), gallery.Feed{Name: "f", Gallery: ref}, true); !errors.Is(err, gallery.ErrForbidden) {
		t.Errorf("create as Contributor: %v", err)
	}
	created, err := r.Feeds.CreateFeed(admin, gallery.Feed{Name: "f", Gallery: ref}, false)
	r.Must(nil, err)
	shown, _ := r.Feeds.Feed(admin, "f")
	read, _ := r.Feeds.Feed(reader, "f")
	listed, _ := r.Feeds.Feeds(admin)
	if shown.Secret == "" || shown.Secret != created.Secret || read.Pending != 1 || read.Secret != "" || len(listed) != 1 || listed[0].Secret != "" {
		t.Errorf("admin: %+v\nreader: %+v\nlist: %+v", shown, read, listed)
	}
	_, err = r.Feeds.RotateFeed(reader, "f")
	if !errors.Is(err, gallery.ErrForbidden) || !errors.Is(r.Feeds.DeleteFeed(reader, "f"), gallery.ErrForbidden) {
		t.Errorf("a Reader may change the feed: %v", err)
	}

	acme := r.AddTenant("acme")
	owner := resource.WithScope(r.As("acme", "Owner", acme.Scope()), resource.Scope{Subscription: acme})
	for _, sub := range []gallery.SubscriptionID{acme, memservice.Subscription} {
		if _, err := r.Feeds.Feed(resource.WithScope(owner, resource.Scope{Subscription: sub}), "f"); !errors.Is(err, gallery.ErrNotFound) {
			t.Errorf("another tenant reads the feed: %v", err)
		}
	}
	ref.Subscription = acme
	r.Must(r.Galleries.UpdateGallery(owner, ref, resource.Write{}, func(*gallery.Gallery) error { return nil }))
	twin, err := r.Feeds.CreateFeed(owner, gallery.Feed{Name: "f", Gallery: ref}, true)
	if listed, _ = r.Feeds.Feeds(owner); err != nil || twin.Address != "f."+string(r.Machine.View().Subscription(acme).Tenant) || len(listed) != 1 {
		t.Errorf("the same name in another tenant: %+v, %v", listed, err)
	}
}
