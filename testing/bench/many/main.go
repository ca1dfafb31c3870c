// Command many publishes thousands of small versions, many at once, and says whether that stays as quick as it was.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/testing/harness/clusterlab"
	"loggia/transfer/buffer"
	"loggia/transfer/publish"
	"loggia/transfer/serve/servetest"
)

func main() {
	b := bench{}
	flag.StringVar(&b.loggia, "loggia", "bin/loggia", "the binary")
	flag.StringVar(&b.work, "work", "", "folder for the stores (default: the one for temporary files)")
	flag.IntVar(&b.versions, "versions", 3000, "so many")
	flag.IntVar(&b.atOnce, "at-once", 16, "publishers")
	regions := flag.String("regions", "a,b", "where each version is wanted")
	clusterlab.Main("many", func(ctx context.Context) error {
		flag.Parse()
		b.regions = strings.Split(*regions, ",")
		return b.run(ctx)
	})
}

const (
	step   = 250 // versions to a line
	images = 50
	size   = 256 << 10 // guest bytes
)

type bench struct {
	loggia, work     string
	versions, atOnce int
	regions          []string

	cluster *clusterlab.Cluster
	client  *client.Client
	pool    *buffer.Pool
	dir     string
}

func (b *bench) run(ctx context.Context) (err error) {
	if b.loggia, err = filepath.Abs(b.loggia); err != nil {
		return err
	}
	if b.dir, err = os.MkdirTemp(b.work, "loggia-many-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(b.dir)) }()
	if b.cluster, err = clusterlab.New(ctx, clusterlab.Options{Loggia: b.loggia, Dir: b.dir, Regions: b.regions, LogLevel: "warn"}); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.cluster.Close()) }()
	if b.client, err = client.New(client.Options{Addresses: []string{b.cluster.Address(b.regions[0])}, Token: b.cluster.Token(), CACert: b.cluster.CACert()}); err != nil {
		return err
	}
	defer b.client.Close()
	if err := b.prepare(ctx); err != nil {
		return err
	}
	b.pool = buffer.New(1 << 30)
	fmt.Println("VERSIONS  PER SECOND  MEDIAN  99 %  STATUS  COPIES BEHIND  PEAK MiB")
	var rates []float64
	for from := 0; from < b.versions; from += step {
		rate, err := b.step(ctx, from)
		if err != nil {
			return err
		}
		rates = append(rates, rate)
	}
	part := max(1, len(rates)/4)
	fmt.Printf("the last quarter was published at %.2f times the rate of the first\n", mean(rates[len(rates)-part:])/mean(rates[:part]))
	return nil
}

func mean(all []float64) (sum float64) {
	for _, x := range all {
		sum += x
	}
	return sum / float64(len(all))
}

// prepare makes what is published into.
func (b *bench) prepare(ctx context.Context) error {
	if _, err := b.client.PutGallery(ctx, v1.Gallery{Name: "g", Location: b.regions[0]}, client.Precondition{}); err != nil {
		return err
	}
	for i := range images {
		image := v1.Image{Gallery: "g", Name: name(i), OSType: "Linux", OSState: "Generalized", HyperVGeneration: "V2", Architecture: "x64", Publisher: "p", Offer: "o", SKU: name(i)}
		if _, err := b.client.PutImage(ctx, image, client.Precondition{}); err != nil {
			return err
		}
	}
	return nil
}

func name(i int) string    { return fmt.Sprint("i", i%images) }
func version(i int) string { return fmt.Sprintf("1.0.%d", i/images) }

// step publishes the next versions, tells how that went, and returns how many it were in a second.
func (b *bench) step(ctx context.Context, from int) (float64, error) {
	took, began := make([]time.Duration, step), time.Now()
	g, inner := errgroup.WithContext(ctx)
	g.SetLimit(b.atOnce)
	for n := range step {
		g.Go(func() error {
			began := time.Now()
			if err := b.publish(inner, from+n); err != nil {
				return fmt.Errorf("version %d: %w", from+n, err)
			}
			took[n] = time.Since(began)
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return 0, err
	}
	rate := step / time.Since(began).Seconds()
	slices.Sort(took)
	began = time.Now()
	if _, err := b.client.Status(ctx); err != nil {
		return 0, err
	}
	status := time.Since(began)
	behind, err := b.copied(ctx, from+step-1)
	if err != nil {
		return 0, err
	}
	var peak []int64
	for _, r := range b.regions {
		n, err := b.cluster.Node(r).PeakRSS()
		if err != nil {
			return 0, err
		}
		peak = append(peak, n>>20)
	}
	fmt.Printf("%8d  %10.1f  %6s  %5s  %6s  %13s  %v\n", from+step, rate, short(took[step/2]), short(took[step*99/100]), short(status), short(behind), peak)
	return rate, nil
}

func short(d time.Duration) string { return d.Round(time.Millisecond).String() }

// publish makes a version of a new disk.
func (b *bench) publish(ctx context.Context, n int) error {
	d, id := servetest.NewDisk(rand.New(rand.NewPCG(uint64(n), 1)), size), uuid.NewString()
	ask := func(_ context.Context, fresh bool) (v1.UploadRequest, error) {
		if fresh {
			id = uuid.NewString()
		}
		return v1.UploadRequest{ID: id, Size: d.Size()}, nil
	}
	u, _, err := b.client.PublishDisk(ctx, ask, d, publish.Options{Pool: b.pool, Workers: 1, TempDir: b.dir}, func(string) {})
	if err != nil {
		return err
	}
	v := v1.Version{Gallery: "g", Image: name(n), Name: version(n), Location: b.regions[0], Disks: []v1.Disk{{LUN: gallery.LUNOS, Disk: u.Disk}}}
	for _, r := range b.regions {
		v.TargetRegions = append(v.TargetRegions, v1.TargetRegion{Name: r})
	}
	_, err = b.client.PutVersion(ctx, v, client.Precondition{})
	return err
}

// copied waits until the newest version is in all regions.
func (b *bench) copied(ctx context.Context, n int) (time.Duration, error) {
	for began := time.Now(); ; {
		st, err := b.client.VersionStatus(ctx, "g", name(n), version(n))
		if err != nil || st.State == "Completed" {
			return time.Since(began), err
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}
