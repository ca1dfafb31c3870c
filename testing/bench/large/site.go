package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/testing/harness/clusterlab"
	"loggia/transfer/buffer"
	"loggia/transfer/pack"
)

const (
	otherRegion    = "other"    // the source of replications; it leads the cluster
	measuredRegion = "measured" // has the large store
)

// Only the jobs start a garbage collection, a scrub or a repair. Garbage collection keeps its default rate limits, so
// its time is that of a real store.
const nodeConfig = `collection: {period: 10000h, grace: 1s}
checks: {period: 0s, requests: 0, bytes: 0, repair: false}
`

// site is a cluster of two regions, each with one node and a filesystem store.
type site struct {
	options
	dir     string
	cluster *clusterlab.Cluster
	clients map[string]*client.Client // by region
	pool    *buffer.Pool

	seeds atomic.Uint32 // the last one that was used
	spans atomic.Int64  // of the live models in the measured region, without rebuilds

	subject version // what the jobs read: a model that only the measured region has
	job     string  // names the profiles
}

// withSite calls fn with a new site, and removes the site afterwards.
func withSite(ctx context.Context, o options, fn func(*site) error) (err error) {
	s := &site{options: o, clients: map[string]*client.Client{}, pool: buffer.New(0)}
	if s.dir, err = os.MkdirTemp(o.work, "loggia-large-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(s.dir)) }()

	regions := []string{otherRegion, measuredRegion}
	s.cluster, err = clusterlab.New(ctx, clusterlab.Options{Loggia: o.loggia, Dir: s.dir, Regions: regions,
		LogLevel: "warn", Config: nodeConfig, EditConfig: s.enableProfiles, MemoryCap: int64(o.capMiB) << 20})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.cluster.Close()) }()

	for _, region := range regions {
		api, err := client.New(client.Options{Addresses: []string{s.cluster.Address(region)},
			Token: s.cluster.Token(), CACert: s.cluster.CACert()})
		if err != nil {
			return err
		}
		defer api.Close()
		s.clients[region] = api
	}
	home := v1.Gallery{Name: galleryName, Location: otherRegion}
	if _, err := s.clients[otherRegion].PutGallery(ctx, home, client.Precondition{}); err != nil {
		return err
	}
	if err := fn(s); err != nil {
		return errors.Join(err, s.cluster.Exited())
	}
	return nil
}

func (s *site) pid() int { return s.cluster.Node(measuredRegion).PID() }

func (s *site) dataDir() string { return filepath.Join(s.dir, measuredRegion, "node") }

func (s *site) storeDir() string { return filepath.Join(s.dir, measuredRegion, "store") }

// dataPacks returns the files of the measured store's data packs, ordered by epoch.
func (s *site) dataPacks() ([]string, error) {
	return filepath.Glob(filepath.Join(s.storeDir(), "objects", "*", "*", string(pack.Data), "*", "*"))
}

// run runs a loggia command against the measured node.
func (s *site) run(ctx context.Context, args ...string) error {
	out, err := s.cluster.CLI(ctx, measuredRegion, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("loggia %s: %w: %s", args[0], err, out[max(0, len(out)-1000):])
	}
	return nil
}

// contents describes what the measured region holds.
type contents struct {
	GB         float64 `json:"gb"` // the data that the live models stand for
	Packs      int     `json:"dataPacks"`
	StoreBytes int64   `json:"storeBytes"`
	LocalBytes int64   `json:"localBytes"` // in the node's data directory
}

func (s *site) contents() (contents, error) {
	packs, packErr := s.dataPacks()
	store, storeErr := treeBytes(s.storeDir())
	local, localErr := treeBytes(s.dataDir())
	c := contents{GB: s.heldGB(), Packs: len(packs), StoreBytes: store, LocalBytes: local}
	return c, errors.Join(packErr, storeErr, localErr)
}

func (s *site) heldGB() float64 { return float64(s.spans.Load()*spanBytes) / 1e9 }

// treeBytes returns the size of the files below dir. It ignores those that the node removes meanwhile.
func treeBytes(dir string) (sum int64, err error) {
	err = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil && entry.Type().IsRegular() {
			info, err = entry.Info()
		}
		if info != nil {
			sum += info.Size()
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	return sum, err
}
