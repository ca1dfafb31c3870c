package e2e

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"loggia/api/v1"
)

// secondTenant creates the tenant and subscription "acme" and logs its Owner in.
func (c *cluster) secondTenant(t *testing.T) (v1.Subscription, program, user) {
	t.Helper()
	c.ok(t, "acl", "tenant", "create", "acme")
	sub := read[v1.Subscription](t, c.user, "acl", "subscription", "create", "acme", "--tenant", "acme")
	p := read[program](t, c.user, "acl", "principal", "create", "consumer", "--tenant", "acme")
	c.ok(t, "acl", "role", "assign", "Owner", p.ID, "--subscription", sub.ID)
	token := read[v1.Token](t, c.user, "token", "create", "consumer", "--principal", p.ID)
	return sub, p, c.with("LOGGIA_TOKEN="+token.Secret, "LOGGIA_SUBSCRIPTION=")
}

func TestSharingCommands(t *testing.T) {
	t.Parallel()
	c := startDev(t, "a,b")
	dir := t.TempDir()
	secret := image(t, filepath.Join(dir, "secret"), 4, 1)
	disk := duplicate(t, secret, filepath.Join(dir, "disk"))
	for at := int64(256 << 10); at < 4*mib; at += 512 << 10 {
		edit(t, disk, at, []byte("only in the shared version"))
	}
	c.ok(t, "publish", secret, "secret/base/1.0.0")
	first := read[v1.Version](t, c.user, "publish", disk, "g/base/1.0.0", "--base", "secret/base/1.0.0", "--regions", "a,b")
	c.ok(t, "version", "copy", "g/base/latest", "g/base/2.0.0", "--regions", "a")
	c.ok(t, "app", "publish", secret, "g/app/1.0.0", "--install", "i", "--remove", "r")
	sub, guest, consumer := c.secondTenant(t)
	inB := consumer.with("LOGGIA_ADDRESS=" + c.address("b"))
	owner, azure := newARM(t, c, "a"), newARM(t, c, "a").as(t, guest)
	pulls := func(t *testing.T, u user, id string) {
		t.Helper()
		out := filepath.Join(t.TempDir(), "out.raw")
		u.ok(t, "pull", id, "-o", out)
		same(t, disk, out)
	}
	type profile struct{ UniqueID string }

	t.Run("direct", func(t *testing.T) {
		c.fails(t, 2, []string{"--tenant-ids"}, "share", "add", "g", "--tenant-ids", "absent")
		id := read[profile](t, c.user, "share", "add", "g", "--subscription-ids", sub.ID).UniqueID
		short := strings.Replace(id, "/SharedGalleries/", "shared:", 1)
		pulls(t, inB, id+"/Images/base/Versions/latest")
		inB.fails(t, 3, []string{"not available in b"}, "pull", id+"/Images/base/Versions/2.0.0", "-o", filepath.Join(dir, "no"))
		azure.on(t).want(404, "GalleryImageNotFound", "GET",
			"/subscriptions/"+sub.ID+"/providers/Microsoft.Compute/locations/b"+id+"/images/base/versions/2.0.0", nil)
		consumer.fails(t, 3, nil, "version", "show", short+"/@app/1.0.0")
		if stored, got := c.frames(t, "a", c.user, "g"), c.frames(t, "a", consumer, short); len(stored.foreign) == 0 || len(got.foreign) > 0 {
			t.Errorf("the frames hold %d private chunks, and the consumer got %d", len(stored.foreign), len(got.foreign))
		}
		consumer.ok(t, "version", "copy", id+"/Images/base", "mine/base/1.0.0", "--regions", "a,b")
		link := read[v1.DownloadURL](t, consumer, "url", id+"/Images/base").URL
		before := c.sendRequest(t, "GET", link, "", nil).status
		c.ok(t, "share", "reset", "g")
		if after := c.sendRequest(t, "GET", link, "", nil).status; before != 200 || after != 403 {
			t.Errorf("download URL: %d while shared, %d after the reset", before, after)
		}
		for _, want := range [][]string{
			{first.ID, guest.ID},
			{"g/base/2.0.0", "used as a source", "--caller", guest.ID},
			{"g", "Add, subscriptions [" + sub.ID + "]"},
		} {
			eventually(t, want[1]+" in the publisher's activity log", func() error {
				if log := c.ok(t, append([]string{"activity", want[0], "-o", "json"}, want[2:]...)...); !strings.Contains(log, want[1]) {
					return errors.New(log)
				}
				return nil
			})
		}
		inB.fails(t, 3, nil, "pull", id+"/Images/base", "-o", filepath.Join(dir, "no"))
		pulls(t, inB, "mine/base/1.0.0")
	})

	t.Run("community", func(t *testing.T) {
		c.fails(t, 2, []string{"--prefix", "--eula"}, "share", "community", "g")
		id := read[profile](t, c.user, "share", "community", "g", "--prefix", "contoso", "--eula", "terms",
			"--publisher-email", "a@example.org", "--publisher-url", "https://example.org").UniqueID + "/Images/base"
		latest := func(want string) {
			t.Helper()
			if got := read[[]v1.CatalogImage](t, consumer, "community", "list"); len(got) != 1 || got[0].Latest.ID != id+"/Versions/"+want {
				t.Errorf("catalog %+v, want only %s", got, want)
			}
		}
		latest("2.0.0")
		pulls(t, consumer, id)
		// The request goes to a, but latest must be resolved in b.
		mine := read[v1.Image](t, consumer, "image", "show", "mine/base").ID
		azure.on(t).succeeds(azure.on(t).want(201, "", "PUT", mine+"/versions/2.0.0",
			`{"location":"b","properties":{"storageProfile":{"source":{"communityGalleryImageId":"`+id+`"}}}}`))
		pulls(t, inB, "mine/base/2.0.0")

		bad := id + "/Versions/2.0.0"
		inB.ok(t, "community", "report", bad, "--details", "first")
		consumer.ok(t, "community", "report", id, "--details", "second")
		got := read[[]v1.ReportedVersion](t, c.user, "community", "reports")
		if len(got) != 1 || got[0].ID != bad || len(got[0].Reports) != 1 || got[0].Reports[0].By != guest.ID {
			t.Fatalf("reports: %+v", got)
		}
		consumer.fails(t, 4, nil, "community", "quarantine", bad, "--details", "x")
		c.ok(t, "community", "quarantine", bad, "--details", "malware")
		c.ok(t, "version", "delete", "g/base/2.0.0")
		c.ok(t, "version", "copy", first.ID, "g/base/2.0.0", "--regions", "a")
		latest("1.0.0")
		if r := owner.on(t).want(200, "", "GET", got[0].ResourceID, nil); r.at("properties.safetyProfile.reportedForPolicyViolation") != true {
			t.Errorf("the publisher sees %s", r.raw)
		}
		c.ok(t, "community", "dismiss", bad)
		latest("2.0.0")
	})

	t.Run("role for another tenant", func(t *testing.T) {
		c.with("LOGGIA_TOKEN="+owner.token).ok(t, "acl", "role", "assign", "Reader", guest.ID, "--scope", first.ID)
		pulls(t, consumer, first.ID)
	})

	t.Run("restricted region", func(t *testing.T) {
		c.ok(t, "region", "restrict", "b")
		target := []string{"version", "copy", "mine/base/1.0.0", "mine/base/3.0.0", "--regions", "a,b"}
		consumer.fails(t, 5, []string{"region access request b"}, target...)
		inB.fails(t, 5, []string{"restricted"}, "upload", disk, "--name", "s")
		consumer.ok(t, "region", "access", "request", "b")
		consumer.fails(t, 5, []string{"Pending"}, target...)
		consumer.fails(t, 4, nil, "region", "access", "approve", "b", sub.ID)
		c.ok(t, "region", "access", "approve", "b", "acme")
		consumer.ok(t, "region", "access", "request", "b")
		consumer.ok(t, target...)
		c.fails(t, 5, []string{"restricted"}, "version", "update", "secret/base/1.0.0", "--regions", "a,b")
		c.ok(t, "region", "access", "deny", "b", sub.ID)
		if got := read[[]v1.RegionAccess](t, consumer, "region", "access", "list"); len(got) != 1 || got[0].State != "Denied" {
			t.Errorf("access: %+v", got)
		}
		consumer.ok(t, "version", "update", "mine/base/3.0.0", "--tag", "still=editable")
		c.ok(t, "region", "unrestrict", "b")
		c.ok(t, "version", "update", "secret/base/1.0.0", "--regions", "a,b")
	})
}
