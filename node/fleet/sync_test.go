package fleet

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/controller/controllertest"
	"loggia/testing/harness/signer"
)

// ended returns the response of a request, or one without a status if it still waits.
func ended(request chan response) response {
	synctest.Wait()
	select {
	case out := <-request:
		return out
	default:
		return response{}
	}
}

func (c *cluster) revoke(ref gallery.VersionRef) {
	c.Do(&command.VersionRevoke{Ref: ref, Reason: "broken"})
}

func TestChangesThatEndAWait(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		held := c.publish(1)
		a := c.addHost("a").install("0.0.1")
		a.report.Images = append(a.report.Images, v1.ImageReport{Follow: "G/I/stable"})
		setChannel := func(to gallery.VersionRef) {
			c.Do(&command.ChannelSet{Image: to.ImageRef, Name: "stable", Version: &to.Version})
		}
		var latest gallery.VersionRef
		for _, step := range []struct {
			name    string
			change  func()
			revoked int
		}{
			{"a release", func() { latest = c.publish(2) }, 0},
			{"its signature", func() {
				row := c.View().Version(latest)
				c.Do(&command.SignatureAdd{Version: latest, Published: row.Created, Disks: []gallery.DiskID{row.Disks[0].Disk},
					Bundle: signer.New(t).Sign([]byte("statement"))})
			}, 0},
			{"a new channel", func() { setChannel(held) }, 0},
			{"its move", func() { setChannel(latest) }, 0},
			{"a revocation of a held version", func() { c.revoke(held) }, 1},
			{"its undo", func() { c.Do(&command.VersionRevoke{Ref: held, Undo: true}) }, 0},
			{"a revocation of the release", func() { c.revoke(latest) }, 0},
			{"another scope", func() {
				a.host.Scope = append(a.host.Scope, gallery.HostScope{Gallery: "more"})
				c.Do(&command.HostPut{Host: a.host})
			}, 0},
			{"a download hold", func() { c.Do(&command.DownloadHold{Held: true}) }, 0},
		} {
			if a.sync(0).Cursor != a.sync(1).Cursor {
				t.Fatal("the nodes have different cursors")
			}
			request := a.poll(2, 45)
			if got := ended(request); got.status != 0 {
				t.Fatalf("before %s: %+v", step.name, got)
			}
			step.change()
			c.elapse(time.Second)
			if got := ended(request); got.status != http.StatusOK || got.Cursor == a.cursor || len(got.Revoked) != step.revoked {
				t.Fatalf("after %s: %+v", step.name, got)
			}
		}
	})
}

func TestAgentLearnsOfARevokedVersionThatWasDeleted(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		held := c.publish(1)
		c.publish(2)
		a := c.addHost("a").install("0.0.1")
		before := a.sync(0).Cursor
		c.revoke(held)
		c.Do(&command.VersionDelete{Ref: held})
		if got := a.sync(1); got.Cursor == before || len(got.Revoked) != 1 || got.Revoked[0].Version != "0.0.1" {
			t.Errorf("%+v", got)
		}
	})
}

// A node that is catching up applies both entries before a watcher runs.
func TestRevocationAndDeletionAtOnceOutdateAnObservation(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		held := c.publish(1)
		topics := []topic{revocation{held}}
		seen := c.nodes[0].values.observe(c.View(), topics)
		c.revoke(held)
		c.Do(&command.VersionDelete{Ref: held})
		woken := make(chan struct{}, 1)
		defer c.nodes[0].topics.subscribe(seen, func() { notify(woken) })()
		if synctest.Wait(); len(woken) == 0 {
			t.Error("the request was not woken")
		}
		if seen := c.nodes[0].values.observe(c.View(), topics); seen != nil {
			t.Errorf("the deleted version is still observed: %v", seen)
		}
	})
}

func TestRevocationInQuarantineWakesAConsumer(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		held := c.publish(1)
		c.publish(2)
		a := c.addHost("a").install("0.0.1")
		c.Do(&command.GalleryShare{Ref: held.GalleryRef, GUID: string(a.host.ID), Update: gallery.SharingUpdate{
			Operation: gallery.ShareAdd, Subscriptions: []gallery.SubscriptionID{held.Subscription}}})
		shared, _ := c.View().Gallery(held.GalleryRef).SharedName()
		a.host.Scope[0].Gallery, a.report.Images[0].Follow = shared.String(), shared.String()+"/i/latest"
		c.Do(&command.HostPut{Host: a.host})
		c.Do(&command.ReportDecide{Version: held, PublicID: "public",
			Quarantine: &gallery.Violation{Category: "Other", Details: "malware"}})
		a.sync(0)
		request := a.poll(0, 45)
		c.revoke(held)
		if got := ended(request); len(got.Revoked) != 1 {
			t.Errorf("%+v", got)
		}
	})
}

func TestInstallingKeepsTheCursor(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.publish(1)
		a := c.addHost("a")
		before, began := a.sync(0).Cursor, time.Now()
		got := <-a.install("0.0.1").poll(1, 1<<62)
		if waited := time.Since(began); got.Cursor != before || waited < 35*time.Second || waited > 45*time.Second {
			t.Errorf("after %s: %+v", waited, got)
		}
		if n := c.nodes[1]; n.polls.count() > 0 || len(n.topics.groups) > 0 {
			t.Error("the request left something behind")
		}
	})
}

func TestCursorRevealsNothingOutsideTheScope(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		a := c.addHost("a").install("0.0.1")
		a.host.Scope = []gallery.HostScope{{Gallery: "other"}}
		c.Do(&command.HostPut{Host: a.host})
		before := a.sync(0).Cursor
		c.revoke(c.publish(1))
		c.publish(2)
		if got := a.sync(0); got.Cursor != before || got.Revoked != nil {
			t.Errorf("%+v", got)
		}
	})
}

func TestUnrelatedEntriesCostNothingPerWaiter(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.publish(1)
		const waiters = 200
		var requests []chan response
		for i := range waiters {
			a := c.addHost(fmt.Sprint("h", i)).install("0.0.1")
			a.sync(1)
			requests = append(requests, a.poll(1, 45))
		}
		before := c.nodes[1].views.Load()
		c.elapse(10 * time.Second) // their reports commit
		c.addHost("h").sync(0)
		c.AddDisk(7)
		c.Do(&command.RegionPut{Region: gallery.Region{Name: "c"}})
		c.Do(&command.StorePut{Store: gallery.Store{ID: controllertest.Store(9), Region: "a", Name: "more",
			Class: gallery.ClassStandard, Kind: gallery.KindFilesystem}})
		synctest.Wait()
		if reads := c.nodes[1].views.Load() - before; reads > waiters/10 {
			t.Errorf("%d evaluations", reads)
		}
		c.publish(2)
		c.elapse(waiters * wakeInterval / 2)
		synctest.Wait()
		if waiting := c.nodes[1].polls.count(); waiting < waiters/3 || waiting > waiters*2/3 {
			t.Errorf("%d requests still wait, want about half", waiting)
		}
		c.elapse(waiters * wakeInterval / 2)
		for _, request := range requests {
			if ended(request).status != http.StatusOK {
				t.Fatal("a request missed the release")
			}
		}
	})
}

func TestWaitsThatEndWithAnError(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		for name, end := range map[string]func(*agent){
			"deleted": func(a *agent) { c.Do(&command.HostDelete{Ref: a.host.Ref}) },
			"rotated": func(a *agent) { c.Do(&command.HostRotate{Ref: a.host.Ref, Credential: newCredential()}) },
		} {
			a := c.addHost(name)
			a.sync(1)
			request := a.poll(1, 45)
			if end(a); ended(request).status != http.StatusUnauthorized {
				t.Errorf("the request of the %s host was not refused", name)
			}
		}
		a := c.addHost("a")
		a.sync(1)
		request := a.install("1.0.0").poll(1, 45)
		c.nodes[1].stop()
		if ended(request).status != http.StatusServiceUnavailable || ended(a.poll(1, 45)).status != http.StatusServiceUnavailable {
			t.Error("a stopped node holds requests")
		}
		a.expect(true, "1.0.0")
	})
}

func TestWaitsPerHostAreLimited(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		a, other := c.addHost("a"), c.addHost("other")
		a.sync(1)
		other.sync(1)
		abandoned := a.poll(1, 45)
		if request := a.poll(1, 45); ended(abandoned).status != http.StatusOK || ended(request).status != 0 {
			t.Error("a request did not replace the earlier one of its session")
		}
		for range maxPollsPerHost - 1 {
			a.restarted("a").poll(1, 45)
		}
		if got := ended(a.restarted("a").poll(1, 45)); got.status != http.StatusTooManyRequests {
			t.Errorf("%+v", got)
		}
		if got := ended(other.poll(1, 45)); got.status != 0 {
			t.Errorf("another host: %+v", got)
		}
	})
}

func TestRequestLimits(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		a := c.addHost("a")
		report := func(fields string) string { return `{"report":{"machine":"m","session":"s",` + fields + `}}` }
		for body, status := range map[string]int{
			report(`"fieldOfANewerAgent":1`): http.StatusOK,
			`{`:                              http.StatusBadRequest,
			`{}`:                             http.StatusBadRequest,
			report(`"region":"a/b"`):         http.StatusBadRequest,
			report(`"hostname":"` + strings.Repeat("x", maxRequestBytes) + `"`):                       http.StatusBadRequest,
			report(`"images":[{}` + strings.Repeat(",{}", v1.MaxReportImages) + `]`):                  http.StatusBadRequest,
			report(`"images":[{"versions":[{}` + strings.Repeat(",{}", v1.MaxReportVersions) + `]}]`): http.StatusBadRequest,
		} {
			if got := <-a.send(0, []byte(body)); got.status != status {
				t.Errorf("%.100s: status %d, want %d", body, got.status, status)
			}
		}
		user := *a
		user.host.ID = ""
		if got := <-user.poll(0, 0); got.status != http.StatusForbidden {
			t.Errorf("a caller that is no host: status %d", got.status)
		}

		long := "x" + strings.Repeat("ü", 600)
		a.report.Images = nil
		for range v1.MaxReportImages {
			a.report.Images = append(a.report.Images, v1.ImageReport{Follow: "g/i/latest", Error: long, LastError: long})
		}
		c.elapse(time.Second)
		a.sync(1)
		if images := a.status().Images; len(images) != v1.MaxReportImages || !strings.Contains(images[31].Error, "ü ... ü") ||
			images[31].Error == "" || len(images[31].Error) > maxErrorBytes/v1.MaxReportImages {
			t.Errorf("the largest report: %.200v", images)
		}
	})
}

// FuzzReport checks that a report that a node accepts is stored as it is. Otherwise each heartbeat would be a change.
func FuzzReport(f *testing.F) {
	f.Add([]byte(`{"report":{"machine":"m","session":"s","images":[{"follow":"g/i/latest","error":"\u0000\ud800",` +
		`"errorTime":"2026-01-01T00:00:00.5+01:00","versions":[{"version":"1.0.0"}]}]}}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		request, err := decodeSync(bytes.NewReader(body))
		if err != nil {
			return
		}
		report, err := parseReport(request.Report, "a")
		if err != nil {
			return
		}
		c := &cluster{Cluster: controllertest.NewCluster(t, time.Now, 1, command.CurrentVersion)}
		host := c.addHost("a").host
		values, names := new(valueCache), resolveNames(c.View(), &host, report)
		cursorOf(&host, values.observe(c.View(), topicsOf(c.View(), &host, report, names)),
			values.revokedIn(c.View(), c.View(), &host, report, names, request.Unlisted), nil)
		for _, batch := range command.PackHostChanges([]command.HostChange{{Host: host.ID, Contact: time.Now(), Report: report}}) {
			c.Do(batch)
		}
		if s := c.View().HostStatus(host.Ref); s == nil || !sameContent(report, &command.HostReport{Agent: s.Agent, Images: s.Images}) {
			t.Errorf("%+v is stored as %+v", report, s)
		}
	})
}

func TestLongWaitsEndTogetherAndNeverLate(t *testing.T) {
	for _, wait := range []time.Duration{0, time.Second, 8 * time.Second, 45 * time.Second} {
		for now := time.Duration(0); now < 10*time.Second; now += 37 * time.Millisecond {
			got := shorten(wait, now)
			if got > wait || got < wait*7/8 || wait >= 8*pollTick && (now+got)%pollTick != 0 {
				t.Fatalf("a wait of %v at %v became %v", wait, now, got)
			}
		}
	}
}

func TestChangeOfAnImageDoesNotEvaluateAllPollsAtOnce(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.publish(1)
		for i := range 50 {
			a := c.addHost(fmt.Sprint("h", i))
			a.sync(1)
			a.poll(1, 45)
		}
		c.elapse(time.Second)
		image := *c.View().Image(controllertest.Image)
		image.Description = "changed"
		c.Do(&command.ImagePut{Image: image})
		synctest.Wait()
		n := c.nodes[1]
		queued := n.o.Intake.Backlog()
		if c.elapse(time.Second); queued < 40 || n.o.Intake.Backlog() > 0 || n.polls.count() != 50 {
			t.Errorf("%d were queued, %d still are, and %d wait", queued, n.o.Intake.Backlog(), n.polls.count())
		}
	})
}

func TestTellingManyHostsGoesAheadOfTheirReports(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		n := c.nodes[1]
		admit := func() time.Duration {
			began := time.Now()
			for range 20 {
				n.o.Intake.AdmitReturn(t.Context())
			}
			return time.Since(began)
		}
		usual := admit()
		for _, hosts := range []int{100, 1000} {
			version := revocation{controllertest.Version(hosts, "a").Ref}
			for range hosts {
				n.topics.subscribe([]observation{{version, unknownVersion}}, func() {})
			}
			c.publish(hosts)
			c.elapse(time.Second)
			during := admit()
			c.elapse(maxWakeTime)
			if after := admit(); (during > usual) != (hosts == 1000) || after != usual {
				t.Errorf("%d hosts: %v before, %v during and %v after", hosts, usual, during, after)
			}
		}
	})
}
