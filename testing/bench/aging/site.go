package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/testing/harness/clusterlab"
	"loggia/testing/harness/s3servers"
)

const (
	control = "control" // the only voter; it holds no disk, so that any region with one can be stopped
	home    = "home"
	replica = "replica"

	galleryName = "bench"
	imageName   = "nightly"

	pollInterval = 100 * time.Millisecond
	stepTimeout  = 15 * time.Minute
)

// The read cache is as small beside the disk as the default is beside a real one.
const nodeConfig = `collection: {period: 10000h, grace: 0s, requests: 0, bytes: 0, defragment: %t}
checks: {period: 0s, quick: 10000h}
memory: {read_cache: %dMiB}
deltas: {mode: never}
`

// site is a cluster whose regions each have a bucket.
type site struct {
	options
	dir     string
	regions []string // that hold the builds
	cluster *clusterlab.Cluster
	api     *client.Client

	upkeep      map[string]*upkeep // by region
	meters      map[string]*meter
	collections int
	fills       int
	fillBytes   int64 // sent between regions for measurements
}

// upkeep sums the reports of a region's garbage collections.
type upkeep struct{ written, stored, rewrites int64 }

func newSite(ctx context.Context, o options, dir string, defragment bool, regions ...string) (_ *site, err error) {
	s := &site{options: o, dir: dir, regions: regions, upkeep: map[string]*upkeep{}, meters: map[string]*meter{}}
	s.cluster, err = clusterlab.New(ctx, clusterlab.Options{Loggia: o.loggia, Dir: dir, Regions: []string{control},
		RTT:      100 * time.Millisecond, // without Networks, it only makes heartbeats rarer
		LogLevel: "warn", Config: fmt.Sprintf(nodeConfig, defragment, max(o.mib/6, 8)), EditConfig: withQuota})
	if err != nil {
		return nil, err
	}
	s.api, err = client.New(client.Options{Addresses: []string{s.cluster.Address(control)},
		Token: s.cluster.Token(), CACert: s.cluster.CACert()})
	if err != nil {
		return nil, errors.Join(err, s.cluster.Close())
	}
	for _, region := range regions {
		s.upkeep[region] = &upkeep{}
		if err := errors.Join(s.cluster.Join(ctx, region, string(s3servers.VersityGW)), s.awaitStore(ctx, region)); err != nil {
			return nil, errors.Join(err, s.close())
		}
	}
	return s, nil
}

// withQuota gives a bucket a known capacity. Otherwise a run could add only a tenth of these small stores, and runs that
// the benchmark has not requested and does not count would do the rest.
func withQuota(_, config string) (string, error) {
	return strings.Replace(config, "s3: {", "s3: {quota: 1TiB, ", 1), nil
}

func (s *site) close() error {
	s.api.Close()
	err := s.cluster.Close()
	for _, m := range s.meters {
		m.close()
	}
	return err
}

// await polls until done returns true or an error. It slows down, so that a busy machine does not get busier.
func await(ctx context.Context, what string, done func() (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	for began := time.Now(); ; {
		if ok, err := done(); ok || err != nil {
			return err
		}
		if err := backoff.Sleep(ctx, max(pollInterval, time.Since(began)/4)); err != nil {
			return fmt.Errorf("wait for %s: %w", what, err)
		}
	}
}

// awaitStore waits until a region's node has its store in service.
func (s *site) awaitStore(ctx context.Context, region string) error {
	return await(ctx, "the store of "+region, func() (bool, error) {
		var stores v1.List[v1.StoreStatus]
		err := s.cluster.Get(ctx, region, "/v1/stores?region="+region, &stores)
		return err == nil && len(stores.Value) == 1 && stores.Value[0].State == "ok", nil
	})
}

func (s *site) run(ctx context.Context, region string, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	var messages strings.Builder
	cmd := s.cluster.CLI(ctx, region, args...)
	cmd.Stdout, cmd.Stderr = io.Discard, &messages
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("loggia %s: %w: %s", args[0], err, &messages)
	}
	return nil
}

func (s *site) publish(ctx context.Context, disk string, b build) error {
	return s.run(ctx, home, "publish", disk, b.name(), "--regions", strings.Join(s.regions, ","))
}

func (s *site) deleteAndCollect(ctx context.Context, expired []build) error {
	for _, b := range expired {
		if err := s.api.DeleteVersion(ctx, galleryName, imageName, b.version(), client.Precondition{}); err != nil {
			return err
		}
	}
	requests := map[string]uint64{}
	for _, region := range s.regions {
		accepted, err := s.api.Collect(ctx, v1.CollectRequest{Region: region})
		if err != nil {
			return err
		}
		requests[region] = accepted.Request
	}

	var all v1.Collections
	running := func(c v1.Collection) bool {
		return c.Answered < requests[c.Region] || c.State == string(gallery.CollectionWaiting) || c.Collecting != ""
	}
	err := await(ctx, "garbage collection", func() (_ bool, err error) {
		all, err = s.api.Collections(ctx, "", "")
		all.Value = slices.DeleteFunc(all.Value, func(c v1.Collection) bool { return s.upkeep[c.Region] == nil })
		return !slices.ContainsFunc(all.Value, running), err
	})
	if err != nil {
		return err
	}

	s.collections++
	for _, c := range all.Value {
		if c.State != string(gallery.CollectionDone) {
			return fmt.Errorf("garbage collection in %s: %s: %s", c.Region, c.State, c.Message)
		}
		u := s.upkeep[c.Region]
		u.written += c.Written
		u.stored += c.Bytes - c.GarbageBytes
		if c.Defragmented > 0 {
			u.rewrites++
		}
	}
	return nil
}

// sentBytes returns what the regions have sent to each other.
func (s *site) sentBytes(ctx context.Context) (int64, error) {
	cost, err := s.api.Cost(ctx, v1.CostQuery{})
	return cost.Total.SentBytes, err
}
