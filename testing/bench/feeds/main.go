// Command feeds measures downloads of a Debian image from a feed, beside Debian's docker-registry.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"loggia/api/v1"
	"loggia/internal/backoff"
	"loggia/testing/bench/measure"
	"loggia/testing/harness/clusterlab"
)

const region = "a"

var (
	binary  = flag.String("loggia", "bin/loggia", "the binary")
	image   = flag.String("image", "", "the disk image")
	clients = flag.String("clients", "", "the directory that scripts/feed-clients.sh prints")
	store   = flag.String("s3", "", "minio or versitygw (default: a filesystem store)")
	rounds  = flag.Int("rounds", 5, "interleaved runs; the median counts")
	pulls   = flag.Int("pulls", 50, "concurrent pulls, of which every second one accepts zstd")
)

func main() { clusterlab.Main("feeds", run) }

func run(ctx context.Context) error {
	if flag.Parse(); *image == "" || *clients == "" || *rounds < 1 || *pulls < 1 {
		return errors.New("give -image and -clients; -rounds and -pulls must be at least 1")
	}
	dir, err := os.MkdirTemp("", "loggia-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	c, err := clusterlab.New(ctx, clusterlab.Options{Loggia: *binary, Dir: dir, Regions: []string{region}, S3: *store})
	if err != nil {
		return err
	}
	defer c.Close()
	feed, stored, err := publish(ctx, c)
	if err != nil {
		return err
	}
	peer, err := startRegistry(ctx, filepath.Join(dir, "registry"))
	if err != nil {
		return err
	}
	defer peer.stop()
	layer, err := peer.copyFrom(ctx, feed.Registry+"/debian:1.0.0", c.CACert())
	if err != nil {
		return err
	}
	file, blob := feed.FilesURL+"/debian/debian-1.0.0.qcow2", c.Address(region)+"/v2/bench/debian/blobs/"+layer
	downloads := []download{
		{name: "file", url: file, ca: c.CACert()}, {name: "file, zstd", url: file, ca: c.CACert(), zstd: true},
		{name: "layer", url: blob, ca: c.CACert()}, {name: "layer, zstd", url: blob, ca: c.CACert(), zstd: true},
		{name: "layer from docker-registry", url: "https://" + peer.address + "/v2/debian/blobs/" + layer, ca: peer.cert},
	}
	var verdicts measure.Verdicts
	if err := compare(ctx, downloads, stored, &verdicts); err != nil {
		return err
	}
	peak, err := crowd(ctx, c, downloads[2:4])
	if err != nil {
		return err
	}
	verdicts.AtMost(fmt.Sprintf("node's memory during %d pulls", *pulls), float64(peak)/(1<<20), 256, "MiB")
	return errors.Join(verdicts.Print(os.Stdout), verdicts.Err())
}

// publish returns a feed that lists the image, and the image's stored bytes.
func publish(ctx context.Context, c *clusterlab.Cluster) (feed v1.Feed, stored int64, err error) {
	for _, args := range [][]string{
		{"publish", *image, "golden/debian/1.0.0"}, {"feed", "create", "bench", "--gallery", "golden", "--anonymous"},
	} {
		if _, err := c.Run(ctx, io.Discard, region, args...); err != nil {
			return feed, 0, err
		}
	}
	for feed.Versions == 0 {
		if err := errors.Join(backoff.Sleep(ctx, 200*time.Millisecond), c.Get(ctx, region, "/v1/feeds/bench", &feed)); err != nil {
			return feed, 0, err
		}
		if feed.Failure != "" {
			return feed, 0, errors.New(feed.Failure)
		}
	}
	usage, err := c.Usage(ctx, region)
	return feed, usage.Bytes, err
}

// compare times the downloads. Each one with zstd follows the same one without.
func compare(ctx context.Context, downloads []download, stored int64, verdicts *measure.Verdicts) error {
	runs := make([][]timing, len(downloads))
	for range *rounds {
		for i, d := range downloads {
			t, err := d.run(ctx, true)
			if err != nil {
				return err
			}
			runs[i] = append(runs[i], t)
		}
	}
	table := measure.Table{Head: []string{"download", "MB", "of stored", "first byte, s", "median, s", "of docker-registry"}}
	seconds := func(i int) float64 { return measure.Over(runs[i], func(t timing) float64 { return t.total }).Median }
	for i, d := range downloads {
		size, first := runs[i][0].bytes, measure.Over(runs[i], func(t timing) float64 { return t.firstByte }).Max
		table.Row(d.name, measure.MB(size), fmt.Sprintf("%.2f", float64(size)/float64(stored)), fmt.Sprintf("%.3f", first),
			fmt.Sprintf("%.2f", seconds(i)), fmt.Sprintf("%.2f", seconds(i)/seconds(len(downloads)-1)))
		if d.zstd {
			verdicts.AtMost(d.name+": bytes of stored bytes", float64(size)/float64(stored), 1.15, "")
			verdicts.AtMost(d.name+": time of that without", seconds(i)/seconds(i-1), 1, "")
		}
		if i < len(downloads)-1 {
			verdicts.AtMost(d.name+": first byte", first, 1, "s")
		}
	}
	return table.Print(os.Stdout)
}

// crowd returns the node's peak memory during concurrent downloads.
func crowd(ctx context.Context, c *clusterlab.Cluster, downloads []download) (int64, error) {
	pid := c.Node(region).PID()
	if err := measure.ResetPeak(pid); err != nil {
		return 0, err
	}
	g, ctx := errgroup.WithContext(ctx)
	for n := range *pulls {
		g.Go(func() error {
			_, err := downloads[n%len(downloads)].run(ctx, false)
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return 0, err
	}
	return measure.PeakRSS(pid)
}
