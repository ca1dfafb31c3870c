package machine_test

import (
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/feature"
)

// A mirror, a download URL and a join token stop working when the token of their creator is deleted.
func TestExpiredTokenStaysWhileSomethingActsWithItsRights(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a")
	ref, disk := versionRef(1), r.publish(1, 1)
	r.do(&command.VersionPut{Version: version(1, disk, "a", "a")})
	token := func(n int) gallery.TokenID { return id[gallery.TokenID](0x70, n) }
	for n := 1; n <= 4; n++ {
		r.do(&command.AccessTokenPut{Token: gallery.AccessToken{ID: token(n), Hash: root(n), Name: "t", Expires: r.now.Add(time.Hour)}})
	}
	r.now = r.now.Add(time.Hour + gallery.ExpiredTokenHistory)
	r.do(&command.MirrorPut{Mirror: gallery.Mirror{Image: ref.ImageRef, URL: "https://images.example/d.img",
		Checksums: "https://images.example/SHA256SUMS", Interval: time.Hour, Location: "a", Token: token(1)}})
	r.do(&command.DownloadURLCreate{TTL: time.Hour,
		URL: gallery.DownloadURL{ID: id[gallery.AccessID](0x71, 1), Version: ref, Disk: disk, Path: "/p", Token: token(2)}})
	r.do(&command.HostJoinTokenPut{Token: gallery.HostJoinToken{ID: token(5), Hash: root(5), Subscription: sub, Uses: 1,
		Scope: []gallery.HostScope{{Gallery: string(ref.Gallery)}}, Expires: r.now.Add(time.Hour), Token: token(3)}})
	expire := func(when string, access, joins int) {
		t.Helper()
		r.do(&command.ExpireTokens{})
		v := r.m.View()
		if a, j := len(v.AccessTokens()), len(v.HostJoinTokens("")); a != access || j != joins || v.AccessToken(token(1)) == nil {
			t.Errorf("%s: %d access and %d join tokens are left, want %d and %d", when, a, j, access, joins)
		}
	}
	expire("while all are in use", 3, 1)
	r.now = r.now.Add(time.Hour)
	expire("after the URL and the join token have expired", 1, 1)
	r.now = r.now.Add(gallery.ExpiredTokenHistory)
	expire("30 days later", 1, 0)
}

func TestLeaseHistoryEndsWithItsStore(t *testing.T) {
	for clusterVersion, want := range map[uint32]int{feature.RepositoryRemoval - 1: 1, feature.RepositoryRemoval: 0} {
		r := newHarness(t)
		r.bootstrapAt(clusterVersion, "a", "b")
		k := gallery.RepositoryKey{Store: store(2), Slot: 1, Domain: gallery.DomainOf(tenant)}
		r.do(&command.RepositoryClaim{Repository: k, Node: node(2), Lease: lease})
		r.do(&command.NodeRemove{ID: node(2)})
		r.do(&command.RegionRemove{Region: "b"})
		if got := len(r.m.View().LeaseHistory(k).Leases); got != want {
			t.Errorf("cluster version %d: %d leases are left, want %d", clusterVersion, got, want)
		}
	}
}
