// Command feeds measures downloads of a Debian image from a feed, beside the last release and Debian's docker-registry.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"loggia/api/v1"
	"loggia/internal/backoff"
	"loggia/testing/bench/measure"
	"loggia/testing/harness/clusterlab"
)

const region = "a"

var (
	binary   = flag.String("loggia", "bin/loggia", "the binary")
	baseline = flag.String("baseline", "", "the binary of the last release; empty: speed is not judged")
	image    = flag.String("image", "", "the disk image")
	clients  = flag.String("clients", "", "the directory that scripts/feed-clients.sh prints")
	store    = flag.String("s3", "", "minio or versitygw (default: a filesystem store)")
	rounds   = flag.Int("rounds", 3, "interleaved runs; the median counts")
	pulls    = flag.Int("pulls", 50, "concurrent pulls, of which every second one accepts zstd")
)

func main() { clusterlab.Main("feeds", run) }

func run(ctx context.Context) error {
	flag.Parse()
	missing := *image == "" || *clients == ""
	if missing || *rounds < 1 || *pulls < 1 {
		return errors.New("give -image and -clients; -rounds and -pulls must be at least 1")
	}
	var verdicts measure.Verdicts
	release, err := verdicts.UseBaseline(*baseline)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "loggia-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	binaries := []string{*binary}
	if release != "" {
		binaries = append(binaries, release)
	}
	builds := make([]build, len(binaries))
	for i := range builds {
		b, home := &builds[i], filepath.Join(dir, fmt.Sprint(i))
		if err := os.Mkdir(home, 0o700); err != nil {
			return err
		}
		if b.Cluster, err = clusterlab.New(ctx, clusterlab.Options{Loggia: binaries[i], Dir: home, Regions: []string{region}, S3: *store}); err != nil {
			return err
		}
		defer b.Close()
		if b.feed, b.stored, err = publish(ctx, b.Cluster); err != nil {
			return err
		}
	}
	peer, err := startRegistry(ctx, filepath.Join(dir, "registry"))
	if err != nil {
		return err
	}
	defer peer.stop()
	digest, err := peer.copyFrom(ctx, builds[0].feed.Registry+"/debian:1.0.0", builds[0].CACert())
	if err != nil {
		return err
	}
	layer, file, err := peer.references(digest)
	if err != nil {
		return err
	}
	downloads := []download{{name: "layer from docker-registry", url: "https://" + peer.address + "/v2/debian/blobs/" + digest,
		ca: peer.cert, server: peer.cmd.Process.Pid, want: layer}}
	var crowds [][]download
	for i, b := range builds {
		prefix := []string{"", "release: "}[i]
		files := b.downloads(prefix+"file", b.feed.FilesURL+"/debian/debian-1.0.0.qcow2", file)
		layers := b.downloads(prefix+"layer", b.Address(region)+"/v2/bench/debian/blobs/"+digest, layer)
		downloads = slices.Concat(downloads, files, layers)
		crowds = append(crowds, layers)
	}
	if err := compare(ctx, downloads, builds[0].stored, &verdicts); err != nil {
		return err
	}
	if err := compareCrowds(ctx, crowds, &verdicts); err != nil {
		return err
	}
	return errors.Join(verdicts.Print(os.Stdout), verdicts.Err())
}

// build is a cluster of one binary, with the image in a feed.
type build struct {
	*clusterlab.Cluster
	feed   v1.Feed
	stored int64
}

// downloads returns a plain download and one with zstd.
func (b build) downloads(name, url string, want *reference) []download {
	plain := download{name: name, url: url, ca: b.CACert(), server: b.Node(region).PID(), want: want}
	compressed := plain
	compressed.name, compressed.zstd = name+", zstd", true
	return []download{plain, compressed}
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

// withCPU runs a job and adds the CPU time of the server, and that of curl and the checks.
func withCPU(server int, job func() (timing, error)) (timing, error) {
	before, err := measure.CPU(server)
	clientBefore := clientCPU()
	t, jobErr := job()
	after, afterErr := measure.CPU(server)
	t.serverCPU, t.clientCPU = (after - before).Seconds(), (clientCPU() - clientBefore).Seconds()
	return t, errors.Join(err, jobErr, afterErr)
}

// clientCPU returns the CPU time of this process and of its children that have ended.
func clientCPU() (sum time.Duration) {
	for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
		var u syscall.Rusage
		_ = syscall.Getrusage(who, &u) // fails only for invalid arguments
		sum += time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	return sum
}

// compare times the downloads, in the opposite order in every second round. The first is docker-registry's.
func compare(ctx context.Context, downloads []download, stored int64, verdicts *measure.Verdicts) error {
	runs, order := map[string][]timing{}, slices.Clone(downloads)
	for range *rounds {
		for _, d := range order {
			t, err := withCPU(d.server, func() (timing, error) { return d.run(ctx, true) })
			if err != nil {
				return err
			}
			runs[d.name] = append(runs[d.name], t)
			measure.Record(d.name+": s", t.total)
			measure.Record(d.name+": CPU-s", t.serverCPU)
			measure.Record(d.name+": MB", float64(t.bytes)/1e6)
			measure.Record(d.name+": first byte, ms", 1000*t.firstByte)
		}
		slices.Reverse(order)
	}
	seconds := func(name string) float64 {
		return measure.Over(runs[name], func(t timing) float64 { return t.total }).Median
	}
	cpu := func(name string) float64 {
		return measure.Over(runs[name], func(t timing) float64 { return t.serverCPU }).Median
	}
	registry := seconds(downloads[0].name)
	table := measure.Table{Head: []string{"download", "MB sent", "first byte, s", "median, s", "MB/s of the file", "of docker-registry",
		"server CPU, s", "client CPU, s"}}
	for _, d := range downloads {
		size, first := runs[d.name][0].bytes, measure.Over(runs[d.name], func(t timing) float64 { return t.firstByte }).Max
		table.Row(d.name, measure.MB(size), fmt.Sprintf("%.3f", first), fmt.Sprintf("%.2f", seconds(d.name)),
			fmt.Sprintf("%.0f", float64(d.want.content.Size())/1e6/seconds(d.name)), fmt.Sprintf("%.2f", seconds(d.name)/registry),
			fmt.Sprintf("%.2f", cpu(d.name)),
			fmt.Sprintf("%.2f", measure.Over(runs[d.name], func(t timing) float64 { return t.clientCPU }).Median))
		if d.server != downloads[1].server {
			continue
		}
		verdicts.Goal(d.name+": first byte", first, 1, "s")
		if d.zstd {
			verdicts.AtMost(d.name+": bytes of stored bytes", float64(size)/float64(stored), 1.15, "")
			verdicts.Goal(d.name+": time of that without", seconds(d.name)/seconds(strings.TrimSuffix(d.name, ", zstd")), 1, "")
		} else {
			verdicts.Goal(d.name+": time of docker-registry's", seconds(d.name)/registry, 1, "")
		}
		compareWithRelease(d.name, runs[d.name], runs["release: "+d.name], verdicts)
	}
	return table.Print(os.Stdout)
}

func compareWithRelease(name string, runs, old []timing, verdicts *measure.Verdicts) {
	check := func(what string, factor float64, q measure.Quantity, number func(timing) float64) {
		verdicts.OfRelease(name+": "+what, measure.Values(runs, number), measure.Values(old, number), factor, q)
	}
	check("first byte", measure.Repeated, measure.Seconds, func(t timing) float64 { return t.firstByte })
	check("time", measure.Repeated, measure.Seconds, func(t timing) float64 { return t.total })
	check("node's CPU time", measure.Steady, measure.Seconds, func(t timing) float64 { return t.serverCPU })
	check("bytes", measure.SameBytes, measure.Megabytes, func(t timing) float64 { return float64(t.bytes) / 1e6 })
}

// compareCrowds runs concurrent downloads once for each build, the current one first.
func compareCrowds(ctx context.Context, crowds [][]download, verdicts *measure.Verdicts) error {
	name := fmt.Sprintf("%d downloads", *pulls)
	table := measure.Table{Head: []string{name, "s", "MB/s of the files", "server CPU, s", "client CPU, s", "peak MiB"}}
	var current float64
	for i, downloads := range crowds {
		pid := downloads[0].server
		if err := measure.ResetPeak(pid); err != nil {
			return err
		}
		t, err := withCPU(pid, func() (timing, error) { return crowd(ctx, downloads) })
		peak, peakErr := measure.PeakRSS(pid)
		if err := errors.Join(err, peakErr); err != nil {
			return err
		}
		table.Row(downloads[0].name, fmt.Sprintf("%.1f", t.total),
			fmt.Sprintf("%.0f", float64(int64(*pulls)*downloads[0].want.content.Size())/1e6/t.total),
			fmt.Sprintf("%.1f", t.serverCPU), fmt.Sprintf("%.1f", t.clientCPU), measure.MiB(peak))
		if i == 0 {
			current = t.total
			verdicts.AtMost(name+": node's memory", float64(peak)/(1<<20), 256, "MiB")
		} else {
			verdicts.OfRelease(name+": time", []float64{current}, []float64{t.total}, measure.Steady, measure.Seconds)
		}
	}
	fmt.Println()
	return table.Print(os.Stdout)
}

func crowd(ctx context.Context, downloads []download) (timing, error) {
	began := time.Now()
	g, ctx := errgroup.WithContext(ctx)
	for n := range *pulls {
		g.Go(func() error {
			_, err := downloads[n%len(downloads)].run(ctx, false)
			return err
		})
	}
	err := g.Wait()
	return timing{total: time.Since(began).Seconds()}, err
}
