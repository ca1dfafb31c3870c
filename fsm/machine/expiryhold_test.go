package machine_test

import (
	"bytes"
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/feature"
)

const tenDays = 10 * 24 * time.Hour

func TestHoldStopsEveryExpiry(t *testing.T) {
	r, deleted := harnessWithVersion(t, command.CurrentVersion)
	for n := 2; n <= 3; n++ {
		r.do(&command.VersionPut{Version: version(n, r.publish(n, 1), "a", "a")})
	}
	unused := r.publish(4, 1)
	r.changeGallery(func(g *gallery.Gallery) { g.SoftDelete = &gallery.SoftDeletePolicy{Enabled: true} })
	r.do(&command.VersionDelete{Ref: deleted.Ref})
	definition := *r.m.View().Image(deleted.Ref.ImageRef)
	definition.Retention = gallery.RetentionPolicy{MaxAge: time.Hour, MaxVersions: 1}
	r.do(&command.ImagePut{Image: definition})
	retention := &command.RetentionApply{Ref: versionRef(2), Do: gallery.RetentionDelete}
	expiries := []command.Command{&command.ExpireDeletedVersions{}, &command.ExpireUploads{}, &command.ExpireActivity{}}

	r.now = r.now.AddDate(5, 0, 0)
	r.do(&command.ExpiryHold{Reason: gallery.HoldClock})
	r.do(&command.ExpiryHold{Reason: gallery.HoldOperator})
	if err := r.m.Restore(bytes.NewReader(r.snapshot())); err != nil {
		t.Fatal(err)
	}
	if hold := r.m.View().ExpiryHold(); hold == nil || hold.Reason != gallery.HoldClock {
		t.Fatalf("hold %+v, want the first reason", hold)
	}
	before := r.m.View().Meta().Sum
	for _, c := range expiries {
		if r.do(c); r.m.View().Meta().Sum != before {
			t.Fatalf("%s changed the state during a hold", c.Kind())
		}
	}
	r.refuse(gallery.ErrPrecondition, retention)
	usage := *r.m.View().OldestUsageRecord()
	r.do(&command.VersionPut{Version: *deleted, Restore: true})
	r.do(&command.VersionDelete{Ref: deleted.Ref})
	r.do(&command.VersionPurge{Ref: deleted.Ref})
	if oldest := r.m.View().OldestUsageRecord(); oldest.Index != usage.Index {
		t.Error("a usage record expired during a hold")
	}

	r.do(&command.ExpiryResume{Time: r.now})
	r.do(retention)
	r.now = r.now.Add(tenDays)
	for _, c := range expiries {
		if r.do(c).Value.(*command.Expired).Count == 0 {
			t.Errorf("%s deleted nothing after the release", c.Kind())
		}
	}
	if r.m.View().Disk(unused) != nil {
		t.Error("the unused upload outlived the hold")
	}
}

func TestRecoveryHoldsExpiry(t *testing.T) {
	for _, clusterVersion := range []uint32{9, 10, command.CurrentVersion} {
		r, _ := harnessWithVersion(t, clusterVersion)
		expect := func(held bool, when string) {
			t.Helper()
			if hold := r.m.View().ExpiryHold(); (hold != nil) != held || held && hold.Reason != gallery.HoldRecovery {
				t.Errorf("version %d, %s: hold %+v", clusterVersion, when, hold)
			}
		}
		r.do(&command.ClusterSetCollection{Off: true})
		expect(false, "with garbage collection off")
		r.do(&command.ClusterSetGeneration{Generation: 5})
		expect(true, "after the recovery")
		if stored := r.m.View().Cluster().ExpiryHold != nil; stored != (clusterVersion >= feature.ExpiryHold) {
			t.Errorf("version %d: hold stored: %v", clusterVersion, stored)
		}
		r.do(&command.ClusterSetVersion{Version: command.CurrentVersion})
		r.do(&command.ClusterSetCollection{})
		expect(true, "after the upgrade")
		r.do(&command.ExpiryResume{Time: r.now})
		expect(false, "after the release")
	}
}

func TestResumeMovesTimeAndDeadlinesBack(t *testing.T) {
	r, v := harnessWithVersion(t, command.CurrentVersion)
	right := r.now.Add(time.Minute)
	token := func(n int, expires time.Time) gallery.TokenID {
		row := gallery.AccessToken{ID: id[gallery.TokenID](0x60, n), Hash: root(n), Name: "t", Expires: expires}
		r.do(&command.AccessTokenPut{Token: row})
		return row.ID
	}
	early := token(1, right.Add(time.Hour))
	r.now = right.Add(tenDays)
	duringJump, afterFix, unlimited := token(2, r.now.Add(time.Hour)), token(3, right.Add(time.Hour)), token(4, time.Time{})
	url := gallery.DownloadURL{ID: id[gallery.AccessID](0x61, 1), Version: v.Ref, Path: "/p", Disk: v.Disks[0].Disk}
	r.do(&command.DownloadURLCreate{URL: url, TTL: time.Hour})
	replica := key(disk(1), "b", 1)
	r.claim(replica, 2)

	r.do(&command.ExpiryResume{Time: right})
	view := r.m.View()
	for name, pair := range map[string][2]time.Time{
		"state":                 {view.Meta().Time, right},
		"token before the jump": {view.AccessToken(early).Expires, right.Add(time.Hour)},
		"token during the jump": {view.AccessToken(duringJump).Expires, right.Add(time.Hour)},
		"token after the fix":   {view.AccessToken(afterFix).Expires, right.Add(time.Hour)},
		"token without expiry":  {view.AccessToken(unlimited).Expires, {}},
		"download URL":          {view.DownloadURL(url.ID).Expires, right.Add(time.Hour)},
		"lease":                 {view.Replica(replica).Claim.Deadline, right.Add(lease)},
	} {
		if !pair[0].Equal(pair[1]) {
			t.Errorf("%s: %v, want %v", name, pair[0], pair[1])
		}
	}
	if err := r.m.Restore(bytes.NewReader(r.snapshot())); err != nil {
		t.Fatal(err)
	}
}
