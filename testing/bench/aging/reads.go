package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

const farDelay = 200 * time.Millisecond

// reads are the costs of the jobs in one region, each after a restart of its node.
type reads struct {
	Download    cost `json:"download"`
	FarDownload cost `json:"farDownload,omitzero"`
	DirectPull  cost `json:"directPull"`
	Fill        cost `json:"fill"`
	Oldest      cost `json:"oldestDownload,omitzero"`
}

// regionResult describes one region of an aged cluster. The upkeep covers all builds so far.
type regionResult struct {
	reads
	Written    int64 `json:"written"`    // by garbage collection
	Rewrites   int64 `json:"rewrites"`   // collections that have defragmented
	MeanStored int64 `json:"meanStored"` // after a collection
	Stored     int64 `json:"stored"`     // now
}

type siteResult struct {
	Regions map[string]regionResult `json:"regions"`
	Sent    int64                   `json:"sent"` // between them
}

func (s *site) measure(ctx context.Context, oldest, newest build) (siteResult, error) {
	sent, err := s.sentBytes(ctx)
	out := siteResult{Regions: map[string]regionResult{}, Sent: sent - s.fillBytes}
	if err != nil {
		return out, err
	}
	for _, region := range s.regions {
		u := s.upkeep[region]
		usage, err := s.cluster.Usage(ctx, region)
		if err != nil {
			return out, err
		}
		r := regionResult{Written: u.written, Rewrites: u.rewrites, MeanStored: u.stored / int64(s.collections), Stored: usage.Bytes}
		if r.reads, err = s.readNewest(ctx, region, newest); err != nil {
			return out, fmt.Errorf("%s: %w", region, err)
		}
		if r.Oldest, err = s.cold(ctx, region, 0, s.download(ctx, region, oldest)); err != nil {
			return out, fmt.Errorf("%s: download the oldest version: %w", region, err)
		}
		out.Regions[region] = r
	}
	sent, err = s.sentBytes(ctx)
	s.fillBytes = sent - out.Sent
	return out, err
}

func (s *site) readNewest(ctx context.Context, region string, b build) (r reads, err error) {
	if r.Download, err = s.cold(ctx, region, 0, s.download(ctx, region, b)); err != nil {
		return r, fmt.Errorf("download: %w", err)
	}
	if s.far {
		if r.FarDownload, err = s.cold(ctx, region, farDelay, s.download(ctx, region, b)); err != nil {
			return r, fmt.Errorf("download from a distant bucket: %w", err)
		}
	}
	if r.DirectPull, err = s.cold(ctx, region, 0, s.directPull(ctx, region, b)); err != nil {
		return r, fmt.Errorf("direct pull: %w", err)
	}
	if r.Fill, err = s.fill(ctx, region, b); err != nil {
		return r, fmt.Errorf("fill a new site: %w", err)
	}
	return r, nil
}

// cold runs a job after it has restarted the region's node, which empties its caches.
func (s *site) cold(ctx context.Context, region string, delay time.Duration, job func() error) (cost, error) {
	m, err := s.meterOf(region)
	if err != nil {
		return cost{}, err
	}
	if err := errors.Join(s.cluster.Node(region).Stop(), s.start(ctx, region)); err != nil {
		return cost{}, err
	}
	return m.measure(delay, job)
}

func (s *site) start(ctx context.Context, region string) error {
	if err := s.cluster.Start(ctx, region); err != nil {
		return err
	}
	return errors.Join(s.cluster.WaitReady(ctx, region), s.awaitStore(ctx, region))
}

// meterOf returns the meter through which the region's node reaches its bucket from its next start on.
func (s *site) meterOf(region string) (*meter, error) {
	if m := s.meters[region]; m != nil {
		return m, nil
	}
	bucket, caFile := s.cluster.S3(region), filepath.Join(s.dir, region, "meter.crt")
	m, err := startMeter(bucket, caFile)
	if err != nil {
		return nil, err
	}
	s.meters[region] = m
	config, err := os.ReadFile(s.cluster.ConfigFile(region))
	if err != nil {
		return nil, err
	}
	metered := strings.NewReplacer(bucket.Endpoint, m.URL, bucket.CAFile, caFile).Replace(string(config))
	return m, os.WriteFile(s.cluster.ConfigFile(region), []byte(metered), 0o600)
}

func (s *site) download(ctx context.Context, region string, b build) func() error {
	return func() error {
		text, err := s.cluster.CLI(ctx, region, "url", b.name(), "--format", "raw", "-o", "json").Output()
		var created v1.DownloadURL
		if err := errors.Join(err, json.Unmarshal(text, &created)); err != nil {
			return fmt.Errorf("loggia url: %w", err)
		}
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, created.URL, nil)
		if err != nil {
			return err
		}
		request.Header.Set("Accept-Encoding", "identity")
		web := s.cluster.HTTP(region)
		web.Timeout = stepTimeout
		defer web.CloseIdleConnections()
		response, err := web.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return errors.New(response.Status)
		}
		return b.verify(checksum(response.Body))
	}
}

func (s *site) directPull(ctx context.Context, region string, b build) func() error {
	return func() error {
		file := filepath.Join(s.dir, "pulled.raw")
		if err := s.run(ctx, region, "pull", b.name(), "-o", file, "--no-sync", "--links=always"); err != nil {
			return err
		}
		return errors.Join(b.verify(fileChecksum(file)), os.Remove(file))
	}
}

func (b build) verify(sum uint32, err error) error {
	if err == nil && sum != b.checksum {
		return fmt.Errorf("the bytes are not those of build %d", b.number)
	}
	return err
}

// fill replicates the newest build to a new region, while source is the only one with a running node. It then removes
// the new region.
func (s *site) fill(ctx context.Context, source string, b build) (cost, error) {
	s.fills++
	target := fmt.Sprint("new", s.fills)
	if err := errors.Join(s.cluster.Join(ctx, target, ""), s.awaitStore(ctx, target)); err != nil {
		return cost{}, err
	}
	others := slices.DeleteFunc(slices.Clone(s.regions), func(region string) bool { return region == source })
	for _, region := range others {
		if err := s.cluster.Node(region).Stop(); err != nil {
			return cost{}, err
		}
	}
	c, err := s.cold(ctx, source, 0, func() error {
		return s.run(ctx, control, "replicate", galleryName+"/"+imageName, "--newest", "1", "--add-region", target)
	})
	if err != nil {
		return c, fmt.Errorf("%s: %w", b.name(), err)
	}

	for _, region := range others {
		if err := s.start(ctx, region); err != nil {
			return c, err
		}
	}
	if err := s.cluster.Node(target).Stop(); err != nil {
		return c, err
	}
	err = await(ctx, "the removal of "+target, func() (bool, error) {
		_, err := s.api.RemoveRegion(ctx, target, true)
		if errors.Is(err, gallery.ErrInUse) { // the leader has not noticed the stop
			return false, nil
		}
		return err == nil, err
	})
	if err != nil {
		return c, err
	}
	return c, os.RemoveAll(filepath.Join(s.dir, target))
}
