package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"time"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/testing/bench/measure"
	"loggia/testing/harness/clusterlab"
	"loggia/transfer/buffer"
	"loggia/transfer/publish"
	"loggia/transfer/serve/servetest"
)

const diskSize = 256 << 10

// bench is one cluster. All its versions belong to one definition, the worst case for lists.
type bench struct {
	options
	dir     string
	cluster *clusterlab.Cluster
	client  *client.Client
	http    *http.Client
	pool    *buffer.Pool

	base, subscription, galleryID, snapshotID string

	rescuePeak int64 // bytes
}

func (b *bench) prepare(ctx context.Context) (err error) {
	home := b.regions[0]
	b.base = b.cluster.Address(home)
	b.http = b.cluster.HTTP(home)
	b.pool = buffer.New(1 << 30)
	b.http.Timeout = 5 * time.Minute
	b.http.Transport.(*http.Transport).MaxIdleConnsPerHost = b.atOnce
	b.client, err = client.New(client.Options{Addresses: []string{b.base}, Token: b.cluster.Token(), CACert: b.cluster.CACert()})
	if err != nil {
		return err
	}
	status, err := b.client.Status(ctx)
	if err != nil {
		return err
	}
	g, err := b.client.PutGallery(ctx, v1.Gallery{Name: "g", Location: home}, client.Precondition{})
	if err != nil {
		return err
	}
	image := v1.Image{Gallery: "g", Name: "i", OSType: "Linux", OSState: "Generalized", HyperVGeneration: "V2", Architecture: "x64",
		Publisher: "p", Offer: "o", SKU: "s"}
	if _, err := b.client.PutImage(ctx, image, client.Precondition{}); err != nil {
		return err
	}
	disk, err := b.upload(ctx, b.versions)
	if err != nil {
		return err
	}
	snapshot, err := b.client.PutSnapshot(ctx, v1.Snapshot{ResourceGroup: gallery.DefaultGroup, Name: "s", Disk: disk}, client.Precondition{})
	b.subscription = status.Subscription
	b.galleryID = g.ID
	b.snapshotID = snapshot.ID
	return err
}

func (b *bench) upload(ctx context.Context, seed int) (disk string, err error) {
	d, id := servetest.NewDisk(rand.New(rand.NewPCG(uint64(seed), 1)), diskSize), uuid.NewString()
	request := func(_ context.Context, fresh bool) (v1.UploadRequest, error) {
		if fresh {
			id = uuid.NewString()
		}
		return v1.UploadRequest{ID: id, Size: d.Size()}, nil
	}
	u, _, err := b.client.PublishDisk(ctx, request, d, publish.Options{Pool: b.pool, Workers: 1, TempDir: b.dir}, func(string) {})
	return u.Disk, err
}

// request sends one request and decodes the response into result, or discards it if result is nil.
func (b *bench) request(ctx context.Context, method, url string, body []byte, result any) error {
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+b.cluster.Token())
	req.Header.Set("Content-Type", "application/json")
	resp, err := b.http.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		text, _ := io.ReadAll(resp.Body)
		return fmt.Errorf("%s %s: %s: %s", method, url, resp.Status, text)
	}
	if result != nil {
		err = json.NewDecoder(resp.Body).Decode(result)
	}
	_, drainErr := io.Copy(io.Discard, resp.Body)
	return errors.Join(err, drainErr)
}

// create ends when all catalogs are complete. Nodes write them on a timer, so that work would otherwise count toward
// whichever job runs then.
func (b *bench) create(ctx context.Context) error {
	g, inner := errgroup.WithContext(ctx)
	g.SetLimit(b.atOnce)
	for n := range b.versions {
		g.Go(func() error { return b.createVersion(inner, n) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	if err := b.awaitHealthy(ctx); err != nil || b.noRescue {
		return err
	}
	for _, region := range b.regions {
		if err := b.rescueList(ctx, region); err != nil {
			return fmt.Errorf("catalog of %s: %w", region, err)
		}
	}
	return nil
}

func (b *bench) createVersion(ctx context.Context, n int) error {
	v := v1.Version{Gallery: "g", Image: "i", Name: fmt.Sprint("1.0.", n), Location: b.regions[0]}
	var targets [][]byte
	for _, region := range b.regions {
		v.TargetRegions = append(v.TargetRegions, v1.TargetRegion{Name: region})
		targets = append(targets, fmt.Appendf(nil, `{"name":%q}`, region))
	}
	if !b.distinct {
		body := fmt.Appendf(nil, `{"location":%q,"properties":{"publishingProfile":{"targetRegions":[%s]},
			"storageProfile":{"osDiskImage":{"source":{"id":%q}}}}}`, v.Location, bytes.Join(targets, []byte(",")), b.snapshotID)
		return b.request(ctx, http.MethodPut, b.base+b.galleryID+"/images/i/versions/"+v.Name+"?api-version=2024-03-03", body, nil)
	}
	disk, err := b.upload(ctx, n)
	if err != nil {
		return err
	}
	v.Disks = []v1.Disk{{LUN: gallery.LUNOS, Disk: disk}}
	_, err = b.client.PutVersion(ctx, v, client.Precondition{})
	return err
}

// awaitHealthy waits until every node reports all versions as replicated.
func (b *bench) awaitHealthy(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Minute)
	defer cancel()
	for _, region := range b.regions {
		for {
			var s v1.Status
			err := b.cluster.Get(ctx, region, "/v1/status?limit=1", &s)
			if err == nil && s.Summary != nil && s.Summary.Healthy == b.versions {
				break
			}
			if timeout := backoff.Sleep(ctx, 2*time.Second); timeout != nil {
				return fmt.Errorf("region %s reports %+v: %w", region, s.Summary, errors.Join(err, timeout))
			}
		}
	}
	return nil
}

// rescueList repeats loggia rescue list until the region's catalog has all versions, which may take a minute.
func (b *bench) rescueList(ctx context.Context, region string) error {
	deadline := time.Now().Add(time.Minute)
	for {
		cmd := b.cluster.CLI(ctx, region, "rescue", "list", "--store", filepath.Join(b.dir, region, "store"), "-o", "json")
		var out bytes.Buffer
		cmd.Stdout = &out
		cost, err := measure.Probe{}.Run(ctx, cmd)
		if err != nil {
			return err
		}
		b.rescuePeak = max(b.rescuePeak, cost.RSS)
		err = expectCount(bytes.Count(out.Bytes(), []byte(`"g/i/`)), b.versions)
		if err == nil || time.Now().After(deadline) {
			return err
		}
		if err := backoff.Sleep(ctx, 5*time.Second); err != nil {
			return err
		}
	}
}

func (b *bench) pageResources(ctx context.Context) error {
	count := 0
	for url := b.base + "/subscriptions/" + b.subscription + "/resources?api-version=2021-04-01"; url != ""; {
		var page struct {
			Value    []struct{}
			NextLink string
		}
		if err := b.request(ctx, http.MethodGet, url, nil, &page); err != nil {
			return err
		}
		count, url = count+len(page.Value), page.NextLink
	}
	return expectCount(count, b.versions+3) // gallery, definition and snapshot
}

func (b *bench) pageStatus(ctx context.Context) error {
	return b.pageQuery(ctx, v1.StatusQuery{})
}

func (b *bench) pageStatusWithoutProblems(ctx context.Context) error {
	return b.pageQuery(ctx, v1.StatusQuery{NoProblems: true})
}

func (b *bench) pageQuery(ctx context.Context, q v1.StatusQuery) error {
	q.Limit = 200
	count := 0
	for {
		page, err := b.client.QueryStatus(ctx, q)
		if err != nil {
			return err
		}
		count, q.After = count+len(page.Versions), page.Next
		if q.After == "" {
			return expectCount(count, b.versions)
		}
	}
}

func expectCount(got, want int) error {
	if got != want {
		return fmt.Errorf("listed %d items, want %d", got, want)
	}
	return nil
}

// fullStatus is the load from 20 concurrent publishes by the first release's CLI.
func (b *bench) fullStatus(ctx context.Context) error {
	var g errgroup.Group
	for range 20 {
		g.Go(func() error { return b.request(ctx, http.MethodGet, b.base+"/v1/status", nil, nil) })
	}
	return g.Wait()
}

func (b *bench) restart(ctx context.Context) error {
	for _, region := range b.regions {
		if err := errors.Join(b.cluster.Node(region).Kill(), b.cluster.Start(ctx, region)); err != nil {
			return err
		}
	}
	return b.awaitHealthy(ctx)
}
