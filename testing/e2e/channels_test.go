package e2e

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"loggia/api/v1"
)

// awaitVersion waits until a name resolves to a version in the user's region.
func (u user) awaitVersion(t *testing.T, name, want string) {
	t.Helper()
	eventually(t, name+" to be "+want, func() error {
		if r := u.run(t, "version", "show", name); !strings.Contains(r.out, "/"+want+"\n") {
			return errors.New(r.out + r.err)
		}
		return nil
	})
}

// awaitText waits until a command prints a text.
func (u user) awaitText(t *testing.T, text string, args ...string) {
	t.Helper()
	eventually(t, text, func() error {
		if r := u.run(t, args...); !strings.Contains(r.out, text) {
			return errors.New(r.out + r.err)
		}
		return nil
	})
}

// awaitContent waits until a followed file equals another.
func awaitContent(t *testing.T, file, want string) {
	t.Helper()
	eventually(t, file+" to equal "+want, func() error {
		if got, err := os.ReadFile(file); err != nil || string(got) != loadText(t, want) {
			return errors.Join(err, errors.New("it differs"))
		}
		return nil
	})
}

func TestChannelsAndRevocation(t *testing.T) {
	t.Parallel()
	c, dir := startDev(t, "a,b"), t.TempDir()
	one, two := image(t, filepath.Join(dir, "one"), 2, 1), image(t, filepath.Join(dir, "two"), 2, 2)
	out := filepath.Join(dir, "out")
	sub, guest, consumer := c.secondTenant(t)
	release := func(t *testing.T, name string) (shared string) {
		c.ok(t, "publish", one, name+"/i/1.0.0", "--regions", "a,b")
		c.ok(t, "publish", two, name+"/i/2.0.0", "--regions", "a,b")
		c.ok(t, "channel", "set", name+"/i/stable", "1.0.0")
		return read[struct{ UniqueID string }](t, c.user, "share", "add", name, "--subscription-ids", sub.ID).UniqueID + "/Images/i/Versions/"
	}
	compute := func(subscription string) string {
		return "/subscriptions/" + subscription + "/resourceGroups/default/providers/Microsoft.Compute"
	}
	own := compute(c.vars["LOGGIA_SUBSCRIPTION"])
	fromImage := func(member, id string) map[string]any {
		return diskBody("a", map[string]any{"createOption": "FromImage", "galleryImageReference": map[string]any{member: id}})
	}
	nbd := func(t *testing.T, name string) []string {
		return []string{"nbd", name, "--ephemeral", "--socket", filepath.Join(t.TempDir(), "s"), "--cache", filepath.Join(dir, "cache")}
	}

	t.Run("a channel works wherever latest does", func(t *testing.T) {
		shared, a := release(t, "g"), newARM(t, c, "a")
		for name, u := range map[string]user{"g/i/stable": c.user, shared + "stable": consumer} {
			u.ok(t, "pull", name, "-o", out)
			same(t, out, one)
			c.wantDownload(t, u.ok(t, "url", name), 200, loadText(t, one))
		}
		c.startClient(t, nbd(t, "g/i/stable")...).awaitOutput(t, "version=g/i/1.0.0")
		c.ok(t, "version", "copy", "g/i/stable", "copy/i/1.0.0")
		c.ok(t, "verify", one, "copy/i/1.0.0")
		a.succeeds(a.want(200, "", "PUT", own+"/disks/stable", fromImage("id", own+"/galleries/g/images/i/versions/stable")))
		c.wantDownload(t, a.diskURL(own+"/disks/stable", "Read")+"?format=raw", 200, loadText(t, one))
		if got := consumer.ok(t, "channel", "list", strings.TrimSuffix(shared, "/Versions/"), "-o", "json"); !strings.Contains(got, "1.0.0") ||
			strings.Contains(got, `"g"`) {
			t.Errorf("the consumer sees %s", got)
		}
		consumer.fails(t, 4, nil, "channel", "set", shared+"stable", "2.0.0")
		c.fails(t, 3, []string{`no channel "beta"`}, "pull", "g/i/beta", "-o", out)
		c.fails(t, 2, []string{"latest"}, "channel", "set", "g/i/latest", "1.0.0")
		c.fails(t, 2, []string{"--regions"}, "channel", "set", "g/i/stable", "2.0.0", "--regions", "")
	})

	t.Run("staged rollout and rollback", func(t *testing.T) {
		release(t, "staged")
		host := c.at("b").startClient(t, "pull", "staged/i/stable", "-o", out+".host", "--follow", "--interval", "1s")
		host.awaitOutput(t, "is now version 1.0.0")
		c.ok(t, "channel", "set", "staged/i/stable", "latest", "--regions", "b")
		awaitContent(t, out+".host", two)
		c.at("a").awaitVersion(t, "staged/i/stable", "1.0.0")
		c.fails(t, 5, []string{"channel stable in a"}, "version", "delete", "staged/i/1.0.0")
		c.fails(t, 5, []string{"channel stable"}, "version", "delete", "staged/i/2.0.0", "--dry-run")
		c.ok(t, "channel", "rollback", "staged/i/stable")
		awaitContent(t, out+".host", one)
		c.fails(t, 5, []string{"no earlier version"}, "channel", "rollback", "staged/i/stable")

		c.ok(t, "publish", two, "staged/i/3.0.0", "--regions", "a")
		if r := read[v1.Channel](t, c.user, "channel", "set", "staged/i/stable", "3.0.0").Regions[1]; r.Version != "1.0.0" || !r.NotTargeted {
			t.Errorf("a region without the version: %+v", r)
		}
		c.ok(t, "version", "update", "staged/i/3.0.0", "--regions", "a,b")
		awaitContent(t, out+".host", two)
		c.ok(t, "version", "revoke", "staged/i/3.0.0", "--reason", "does not boot")
		awaitContent(t, out+".host", one)
		if moves := read[[]v1.ChannelMove](t, c.user, "channel", "history", "staged/i/stable"); len(moves) != 5 || moves[0].Action != "revoke" {
			t.Errorf("history: %+v", moves)
		}
		c.awaitText(t, "staged/i/stable", "activity", "staged")
		for _, note := range []string{"set to 2.0.0 in b", "rolled back from 2.0.0", "reason: does not boot"} {
			c.awaitText(t, note, "activity", "staged", "-o", "json")
		}
	})

	t.Run("applications and rights", func(t *testing.T) {
		for _, number := range []string{"1.0.0", "2.0.0"} {
			c.ok(t, "app", "publish", one, "apps/agent/"+number, "--install", "echo "+number+" >"+out, "--remove", "true")
		}
		installs := func(want string) {
			t.Helper()
			c.ok(t, "app", "install", "apps/agent/stable", "--state-dir", filepath.Join(dir, "apps"))
			if got := strings.TrimSpace(loadText(t, out)); got != want {
				t.Errorf("installed %s, want %s", got, want)
			}
		}
		p, manager := c.join(t, "manager")
		c.ok(t, "acl", "role", "assign", "Image Publisher", p.ID)
		manager.fails(t, 4, []string{"applications/channels/write"}, "channel", "set", "apps/@agent/stable", "1.0.0")
		c.ok(t, "acl", "role", "create", "Releaser", "--actions", "Microsoft.Compute/galleries/applications/channels/write")
		c.ok(t, "acl", "role", "assign", "Releaser", p.ID)
		manager.ok(t, "channel", "set", "apps/@agent/stable", "1.0.0")
		installs("1.0.0")
		manager.ok(t, "channel", "set", "apps/@agent/stable", "2.0.0")
		installs("2.0.0")
		manager.fails(t, 4, nil, "channel", "delete", "apps/@agent/stable")
		manager.fails(t, 4, nil, "version", "revoke", "apps/@agent/2.0.0", "--reason", "crashes")
		c.ok(t, "version", "revoke", "apps/@agent/2.0.0", "--reason", "crashes")
		c.fails(t, 5, []string{"crashes"}, "app", "install", "apps/agent/2.0.0", "--state-dir", filepath.Join(dir, "apps"))
		installs("1.0.0")
	})

	t.Run("every route refuses a revoked version", func(t *testing.T) {
		const reason, name = "leaks a key", "bad/i/3.0.0"
		shared, a := release(t, "bad"), newARM(t, c, "a")
		three := image(t, filepath.Join(dir, "three"), 1, 3)
		edit(t, three, 96*mib-1, []byte{0}) // more than the socket buffers hold
		v := read[v1.Version](t, c.user, "publish", three, name)
		a.succeeds(a.want(200, "", "PUT", own+"/disks/export", fromImage("id", v.ID)))
		a.succeeds(a.want(200, "", "PUT", own+"/snapshots/copy", diskBody("a", map[string]any{"createOption": "Copy", "sourceResourceId": own + "/disks/export"})))
		consumer.ok(t, "gallery", "create", "mine") // and its resource group
		feed := read[v1.Feed](t, c.user, "feed", "create", "bad", "--gallery", "bad", "--anonymous")
		file := strings.TrimSuffix(feed.FilesURL, "/") + "/i/i-3.0.0.qcow2"
		eventually(t, "the feed's digests", func() error {
			if status := c.openURL(t, "HEAD", file).StatusCode; status != 200 {
				return fmt.Errorf("status %d", status)
			}
			return nil
		})
		urls := []string{c.ok(t, "url", name), consumer.ok(t, "url", shared+"3.0.0"), a.diskURL(own+"/disks/export", "Read")}
		var running []io.Reader
		for _, url := range urls {
			running = append(running, c.openURL(t, "GET", url).Body)
		}
		urls = append(urls, file)
		c.ok(t, "pull", name, "-o", out)
		c.startClient(t, append(nbd(t, name), "--fill")...).awaitOutput(t, "fully cached")

		c.fails(t, 2, []string{"--reason"}, "version", "revoke", name)
		c.ok(t, "version", "revoke", name, "--reason", reason)
		for i, body := range running {
			if n, err := io.Copy(io.Discard, body); err == nil {
				t.Errorf("download %d got all %d bytes", i, n)
			}
		}
		for _, url := range urls {
			c.wantDownload(t, url, 410, reason)
		}
		for _, args := range [][]string{{"pull", name, "-o", out, "--seed", out}, nbd(t, name), {"url", name}, {"publish", three, name},
			{"version", "copy", name, "copy/i/3.0.0"}, {"channel", "set", "bad/i/stable", "3.0.0"}} {
			c.fails(t, 5, []string{reason}, args...)
		}
		consumer.fails(t, 5, []string{reason}, "pull", shared+"3.0.0", "-o", out)
		c.wantDownload(t, a.diskURL(own+"/snapshots/copy", "Read"), 206, loadText(t, three)[:512], "Range", "bytes=0-511")
		a.want(200, "", "POST", own+"/snapshots/copy/endGetAccess", nil)
		a.succeeds(a.want(202, "", "DELETE", own+"/snapshots/copy", nil))
		for _, request := range [][3]string{
			{"GET", "3.0.0/disks/os/tree"},
			{"GET", "3.0.0/disks/os/content/i.raw"},
			{"PUT", "4.0.0", `{"disks":[{"lun":-1,"disk":"` + v.Disks[0].Disk + `"}]}`},
		} {
			if status, text := c.raw(t, c.user, request[0], "/v1/galleries/bad/images/i/versions/"+request[1], request[2]); status != 410 {
				t.Errorf("%v: %d %.200s", request, status, text)
			}
		}
		for what, r := range map[string]reply{
			"disk":        a.do("PUT", own+"/disks/second", fromImage("id", v.ID)),
			"shared disk": a.as(t, guest).do("PUT", compute(sub.ID)+"/disks/d", fromImage("sharedGalleryImageId", shared+"3.0.0")),
			"SAS URL":     a.do("POST", own+"/disks/export/beginGetAccess", map[string]any{"access": "Read", "durationInSeconds": 60}),
			"version": a.do("PUT", own+"/galleries/bad/images/i/versions/5.0.0",
				`{"location":"a","properties":{"storageProfile":{"source":{"id":"`+v.ID+`"}}}}`),
		} {
			if r.status/100 != 4 || !strings.Contains(r.raw, reason) {
				t.Errorf("ARM %s: %d %s", what, r.status, r.raw)
			}
		}
		c.awaitVersion(t, "bad/i/latest", "2.0.0")
		c.awaitText(t, reason, "version", "list", "bad/i")

		c.ok(t, "version", "revoke", name, "--undo")
		for _, url := range urls {
			if status := c.openURL(t, "HEAD", url).StatusCode; status != 200 {
				t.Errorf("after the undo, %s: %d", url, status)
			}
		}
		c.ok(t, "verify", three, "bad/i/latest")

		c.ok(t, "version", "revoke", name, "--reason", reason)
		c.ok(t, "version", "delete", name)
		c.wantDownload(t, urls[2], 410, reason)
		if status, text := c.raw(t, c.user, "PUT", "/v1/galleries/bad/images/i/versions/4.0.0",
			`{"disks":[{"lun":-1,"disk":"`+v.Disks[0].Disk+`"}]}`); status != 410 {
			t.Errorf("a version from the export of a deleted version: %d %.200s", status, text)
		}
	})

	t.Run("a revoked version is no base for deltas", func(t *testing.T) {
		seed := duplicate(t, one, filepath.Join(dir, "seed"))
		for at := int64(0); at < 2*mib; at += 32 << 10 {
			edit(t, seed, at, []byte("changed"))
		}
		c.ok(t, "publish", one, "delta/i/1.0.0")
		c.ok(t, "publish", seed, "delta/i/2.0.0")
		getsDeltas := func() bool {
			r := c.run(t, "pull", "delta/i/1.0.0", "-o", out, "--seed", seed, "--deltas", "always")
			r.failed(0)
			same(t, out, one)
			return strings.Contains(r.err, "as deltas")
		}
		before := getsDeltas()
		c.ok(t, "version", "revoke", "delta/i/2.0.0", "--reason", "leaks a key")
		if after := getsDeltas(); !before || after {
			t.Errorf("deltas before the revocation: %t, after it: %t", before, after)
		}
	})

	t.Run("warnings", func(t *testing.T) {
		const name, warning = "warn/i/2.0.0", "leaves b without a latest version"
		c.ok(t, "publish", one, "warn/i/1.0.0", "--regions", "a")
		c.ok(t, "publish", two, name, "--regions", "a,b")
		c.ok(t, "version", "update", name, "--end-of-life", "2020-01-02")
		c.run(t, "pull", name, "-o", out).failed(0, "end of life on 2020-01-02")
		for _, args := range [][]string{{"update", name, "--exclude-from-latest"}, {"delete", name}, {"revoke", name}} {
			c.run(t, append([]string{"version"}, append(args, "--dry-run")...)...).failed(0, warning)
		}
		c.at("b").awaitVersion(t, "warn/i/latest", "2.0.0")
		c.run(t, "version", "update", name, "--exclude-from-latest").failed(0, warning)
		c.awaitText(t, "no latest version in b", "status")
		c.ok(t, "version", "update", name, "--exclude-from-latest=false")
		if status := c.run(t, "status").out; strings.Contains(status, "no latest") {
			t.Errorf("the problem remains:\n%s", status)
		}
		c.run(t, "version", "revoke", name, "--reason", "old").failed(0, warning)
		c.ok(t, "version", "revoke", name, "--undo")
		c.run(t, "version", "delete", name).failed(0, warning)
	})
}
