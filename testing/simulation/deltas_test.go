package simulation

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/blobstore"
	"loggia/gallery"
	"loggia/internal/deltapolicy"
	"loggia/internal/digest"
	"loggia/testing/harness/disks"
	"loggia/testing/harness/scale"
	"loggia/testing/harness/seeded"
	"loggia/transfer/buffer"
	"loggia/transfer/pack"
	"loggia/transfer/publish"
	"loggia/transfer/pull"
	"loggia/transfer/serve/servetest"
)

const (
	deltasComputed = "loggia_deltas_computed_total"
	deltasReused   = "loggia_deltas_reused_total"
	deltaFailures  = "loggia_delta_failures_total"
)

// deltaCluster publishes disks that do not compress, and rebuilds of them, in region a.
type deltaCluster struct {
	*cluster
	cl     *client.Client
	rand   *rand.Rand
	serial int
}

// withDeltaCluster starts a node for each mode, in the regions a, b, c and so on.
func withDeltaCluster(t *testing.T, modes []string, test func(c *deltaCluster)) {
	seed := seeded.Seed(t)
	synctest.Test(t, func(t *testing.T) {
		c := &deltaCluster{cluster: found(t, seed, []string{"a1", "b1", "c1", "d1"}[:len(modes)]...), rand: rand.New(rand.NewPCG(seed, 1))}
		for i, mode := range modes {
			c.nodes[i].conf.Checks.Period = 0 // a scrub would repair what a test damages
			c.restartWith(c.nodes[i], mode)
		}
		c.prepare()
		c.cl = c.client("a")
		defer c.cl.Close()
		test(c)
	})
}

func (c *cluster) restartWith(m *machine, deltaMode string) {
	c.stop(m)
	m.conf.Deltas.Mode = deltaMode
	c.start(m)
	c.ready(m)
}

func (c *deltaCluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *deltaCluster) newDisk(mib int) []byte {
	data := make([]byte, mib<<20)
	_, err := io.ReadFull(disks.Stream(c.rand.Uint64()), data)
	c.check(err)
	return data
}

func rebuilt(data []byte) []byte {
	data = bytes.Clone(data)
	disks.Rebuild(data)
	return data
}

// begin publishes the next version and does not wait for its replicas.
func (c *deltaCluster) begin(data []byte, regions ...string) *entry {
	c.t.Helper()
	c.serial++
	e := &entry{name: fmt.Sprintf("1.0.%d", c.serial), targets: regions, disk: data}
	next := func(context.Context, bool) (v1.UploadRequest, error) {
		return v1.UploadRequest{ID: uuid.NewString(), Size: int64(len(data))}, nil
	}
	cl := c.client(regions[0])
	defer cl.Close()
	u, _, err := cl.PublishDisk(c.t.Context(), next, e.disk, publish.Options{Pool: buffer.New(32 << 20), Workers: 1, TempDir: c.dir}, func(string) {})
	c.check(err)
	v := v1.Version{Gallery: "g", Image: "i", Name: e.name, Location: regions[0], Disks: []v1.Disk{{LUN: gallery.LUNOS, Disk: u.Disk}}}
	for _, region := range regions {
		v.TargetRegions = append(v.TargetRegions, v1.TargetRegion{Name: region})
	}
	_, err = cl.PutVersion(c.t.Context(), v, client.Precondition{})
	c.check(err)
	return e
}

// finish waits for the replicas of a version and compares their bytes.
func (c *deltaCluster) finish(e *entry) *entry {
	c.t.Helper()
	for _, region := range e.targets {
		c.awaitReplica(10*time.Minute, e, region, "Completed", "")
		cl := c.client(region)
		c.await(time.Minute, "pull in "+region, func() error { return c.same(c.t.Context(), cl, e) })
		cl.Close()
	}
	return e
}

func (c *deltaCluster) publish(data []byte, regions ...string) *entry {
	c.t.Helper()
	return c.finish(c.begin(data, regions...))
}

func (c *deltaCluster) replica(e *entry, region string) v1.Replica {
	c.t.Helper()
	s, err := c.cl.VersionStatus(c.t.Context(), "g", "i", e.name)
	c.check(err)
	return s.Regions[slices.IndexFunc(s.Regions, func(r v1.RegionStatus) bool { return r.Region == region })].Replicas[0]
}

// wantSent requires that status reports between two percentages of the disk as sent to a region.
func (c *deltaCluster) wantSent(what string, e *entry, region string, least, most int64) {
	c.t.Helper()
	if r := c.replica(e, region); r.Sent*100 < least*e.disk.Size() || r.Sent*100 > most*e.disk.Size() || r.UpperBound {
		c.t.Errorf("%s: want %d%% to %d%% of %d bytes sent to %s: %+v", what, least, most, e.disk.Size(), region, r)
	}
}

func (c *deltaCluster) limit(to, rate string) {
	c.t.Helper()
	_, err := c.cl.PutLimit(c.t.Context(), v1.LimitRequest{To: to, Rate: rate})
	c.check(err)
}

// counter returns a metric without labels.
func (c *deltaCluster) counter(m *machine, name string) int {
	c.t.Helper()
	ca, err := os.ReadFile(c.ca)
	c.check(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
			return c.regions[m.region].person.Dial(ctx, addr)
		}}
	request, err := http.NewRequestWithContext(c.t.Context(), http.MethodGet, "https://"+m.ip+":"+apiPort+"/metrics", nil)
	c.check(err)
	request.Header.Set("Authorization", "Bearer "+c.token)
	response, err := transport.RoundTrip(request)
	c.check(err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	c.check(err)
	_, rest, _ := strings.Cut(string(text), "\n"+name+" ")
	value, _, _ := strings.Cut(rest, "\n")
	n, err := strconv.ParseFloat(value, 64)
	c.check(err)
	return int(n)
}

// pullWithSeed returns a disk and what its pull cost.
func pullWithSeed(ctx context.Context, disk *client.Disk, root, dir string, seed []byte, mode pull.DeltaMode) ([]byte, pull.Progress, error) {
	id, err := digest.Parse(root)
	if err != nil {
		return nil, pull.Progress{}, err
	}
	if dir, err = os.MkdirTemp(dir, "pull"); err != nil {
		return nil, pull.Progress{}, err
	}
	defer os.RemoveAll(dir)
	out := filepath.Join(dir, "disk")
	p, err := pull.Run(ctx, disk, pull.Options{Root: id, Out: out, NoSync: true, TempDir: dir, Seed: servetest.Disk(seed), Deltas: mode})
	if err != nil {
		return nil, p, err
	}
	data, err := os.ReadFile(out)
	return data, p, err
}

func (c *deltaCluster) pull(e *entry, seed []byte, mode pull.DeltaMode) pull.Progress {
	c.t.Helper()
	v, err := c.cl.Version(c.t.Context(), "g", "i", e.name, "")
	c.check(err)
	got, p, err := pullWithSeed(c.t.Context(), c.cl.Disk("g", "i", e.name, gallery.LUNOS), v.Disks[0].Root, c.dir, seed, mode)
	c.check(err)
	if !bytes.Equal(got, e.disk) {
		c.t.Fatalf("the pull of %s returned other bytes", e.name)
	}
	return p
}

func TestDeltasAreChosenByLinkSpeedOrByTheOperator(t *testing.T) {
	withDeltaCluster(t, []string{deltapolicy.Auto, deltapolicy.Auto}, func(c *deltaCluster) {
		a, b := c.nodes[0], c.nodes[1]
		last := c.publish(c.newDisk(10), "a", "b")
		next := func(what string, least, most int64) {
			t.Helper()
			last = c.publish(rebuilt(last.disk), "a", "b")
			c.wantSent(what, last, "b", least, most)
		}
		next("a fast link", 95, 101)
		c.restartWith(b, deltapolicy.Always)
		next("a fast link, forced on", 0, 5)
		c.restartWith(b, deltapolicy.Auto)
		c.limit("b", "20Mbit/s")
		next("a slow link", 1, 60)
		c.restartWith(b, deltapolicy.Never)
		next("forced off at the target", 95, 101)
		c.restartWith(b, deltapolicy.Auto)
		c.restartWith(a, deltapolicy.Never) // it responds as a release without deltas does
		next("forced off at the source", 95, 101)
	})
}

func TestDeltasAreComputedOnceForAllTargets(t *testing.T) {
	always := slices.Repeat([]string{deltapolicy.Always}, 4)
	withDeltaCluster(t, always, func(c *deltaCluster) {
		mib := scale.Of(2, 8)
		frames := 2*mib + 2 // of 512 KiB, and partial ones
		base := c.publish(c.newDisk(mib), "a", "b", "c", "d")
		e := c.publish(rebuilt(base.disk), "a", "b", "c", "d")
		for _, region := range e.targets[1:] {
			c.wantSent("three targets", e, region, 0, 5)
		}
		if p := c.pull(e, base.disk, pull.DeltasAlways); p.Wire > e.disk.Size()/20 || p.Deltas != p.Wire {
			t.Errorf("a seeded pull: %+v", p)
		}
		computed, reused := 0, 0
		for _, m := range c.nodes {
			computed, reused = computed+c.counter(m, deltasComputed), reused+c.counter(m, deltasReused)
		}
		if computed == 0 || computed > frames || reused < 3*computed {
			t.Errorf("%d deltas were computed and %d reused for 4 receivers of at most %d frames", computed, reused, frames)
		}
	})
}

// corruptData overwrites the first half of each data pack in a region, and restarts its node to empty the caches.
func (c *deltaCluster) corruptData(m *machine) {
	c.t.Helper()
	ctx, store := c.t.Context(), c.regions[m.region].store
	var keys []string
	c.check(store.List(ctx, "", "", func(i blobstore.Info) error {
		if strings.Contains(i.Key, "/"+string(byte(pack.Data))+"/") {
			keys = append(keys, i.Key)
		}
		return nil
	}))
	for _, key := range keys {
		body, err := store.Get(ctx, key, 0, -1)
		c.check(err)
		data, err := io.ReadAll(body)
		c.check(err)
		c.check(body.Close())
		disks.Rebuild(data[:len(data)/2])
		c.check(store.Put(ctx, key, data))
	}
	c.restartWith(m, m.conf.Deltas.Mode)
}

func TestDeltasFallBackToFrames(t *testing.T) {
	withDeltaCluster(t, []string{deltapolicy.Always, deltapolicy.Always}, func(c *deltaCluster) {
		c.publish(c.newDisk(2), "a", "b")
		c.wantSent("data that does not gain", c.publish(c.newDisk(2), "a", "b"), "b", 95, 101)

		base := c.publish(c.newDisk(2), "b")
		c.wantSent("the source lacks the base", c.publish(rebuilt(base.disk), "a", "b"), "b", 95, 101)

		for _, m := range []*machine{c.nodes[1], c.nodes[0]} {
			base = c.publish(c.newDisk(2), "a", "b")
			c.corruptData(m)
			e := c.publish(rebuilt(base.disk), "a", "b")
			c.wantSent("a damaged base in "+m.region, e, "b", 40, 101)
			if r, failures := c.replica(e, "b"), c.counter(m, deltaFailures); r.Attempts != 1 || failures == 0 {
				t.Errorf("a damaged base in %s: %d attempts, %d failed deltas", m.region, r.Attempts, failures)
			}
		}

		base = c.publish(c.newDisk(2), "a")
		e := c.publish(rebuilt(base.disk), "a")
		if p := c.pull(e, c.newDisk(2), pull.DeltasAlways); p.Wire > e.disk.Size()*11/10 {
			t.Errorf("a seed that is not the base: %+v", p)
		}
	})
}

// Only the delta reads the base here: it resembles the new version, but has no chunk in common with it.
func TestACorruptBaseOfADeltaIsRepaired(t *testing.T) {
	for victim, role := range []string{"sender", "receiver"} {
		t.Run(role, func(t *testing.T) {
			withDeltaCluster(t, []string{deltapolicy.Always, deltapolicy.Always}, func(c *deltaCluster) {
				m, base := c.nodes[victim], c.publish(c.newDisk(2), "a", "b")
				c.corruptData(m)
				c.publish(rebuilt(base.disk), "a", "b")
				cl := c.client(m.region)
				defer cl.Close()
				c.await(time.Minute, "the base is not repaired", func() error {
					status, err := cl.Status(c.t.Context())
					for _, r := range status.Regions {
						if r.Name == m.region && r.Check != nil && r.Check.Repairs > 0 {
							return nil
						}
					}
					return fmt.Errorf("%+v, %v", status.Regions, err)
				})
			})
		})
	}
}

func TestDeltasKeepToLimitsAndSurviveKills(t *testing.T) {
	modes := []string{deltapolicy.Auto, deltapolicy.Always, deltapolicy.Auto}
	withDeltaCluster(t, modes, func(c *deltaCluster) {
		const rate = 100_000
		last := c.publish(c.newDisk(8), "a", "b")
		c.limit("b", fmt.Sprint(rate, "B/s"))
		victims := []*machine{nil, c.nodes[1], c.nodes[0]}
		oneKill := []*machine{victims[1+c.rand.IntN(2)]}
		for _, victim := range scale.Of(oneKill, victims) {
			data := rebuilt(last.disk)
			for at := 0; at < len(data); at += 32 << 10 { // an eighth is new, so the deltas take 10 s
				_, err := io.ReadFull(disks.Stream(c.rand.Uint64()), data[at:at+4<<10])
				c.check(err)
			}
			began := time.Now()
			last = c.begin(data, "a", "b")
			c.await(time.Minute, "status does not show deltas", func() error {
				r := c.replica(last, "b")
				if r.SavedByDeltas == 0 || r.Left == 0 || !r.UpperBound || !strings.Contains(r.ETANote, "upper bound") {
					return fmt.Errorf("%+v", r)
				}
				return nil
			})
			if victim != nil {
				c.kill(victim)
				c.start(victim)
				c.ready(victim)
			}
			c.finish(last)
			c.wantSent("under a limit", last, "b", 5, 20)
			r := c.replica(last, "b")
			if least := time.Duration(r.Sent) * time.Second / rate; r.Finished.Sub(began) < least*8/10 {
				t.Errorf("%d bytes took %v at a limit of %d B/s", r.Sent, r.Finished.Sub(began), rate)
			}
		}
		c.checkAcknowledged(&book{versions: []*entry{last}})
	})
}
