// Command boot measures the time and traffic from nothing on the hypervisor to a Debian login prompt.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"loggia/testing/harness/clusterlab"
)

const (
	region, hypervisor = "a", "host" // network namespaces
	version            = "bench/debian/1.0.0"

	maxShare    = 0.25 // of the stored bytes
	maxSlowdown = 1.25 // against a local file
)

var (
	loggia   = flag.String("loggia", "bin/loggia", "the binary")
	image    = flag.String("image", "", "raw disk that boots with a BIOS to a serial login (scripts/images.sh - boot)")
	mbit     = flag.Int("mbit", 100, "bandwidth between region and hypervisor")
	selected = flag.String("methods", "local,nbd,pull,nginx", "what to compare; local must come first")
	kvm      = flag.Bool("kvm", true, "use KVM where it works; false always emulates")
	timeout  = flag.Duration("timeout", 15*time.Minute, "limit of each boot")
)

type bench struct {
	*clusterlab.Cluster
	dir string
}

func main() {
	flag.Parse()
	clusterlab.Main("bench-boot", run)
}

func run(ctx context.Context) (err error) {
	var b bench
	if *image, err = filepath.Abs(*image); err != nil {
		return err
	}
	if b.dir, err = os.MkdirTemp("", "loggia-boot-"); err != nil {
		return err
	}
	defer os.RemoveAll(b.dir)
	b.Cluster, err = clusterlab.New(ctx, clusterlab.Options{Loggia: *loggia, Dir: b.dir, Regions: []string{region},
		Extra: []string{hypervisor}, Networks: true, RateMbit: *mbit})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.Close()) }()
	if _, err := b.Run(ctx, io.Discard, region, "publish", *image, version); err != nil {
		return err
	}
	stored, err := treeSize(filepath.Join(b.dir, region, "store"))
	if err != nil {
		return err
	}
	fmt.Printf("%.1f MiB stored, %d Mbit/s\n\n", float64(stored)/(1<<20), *mbit)
	return b.compare(ctx, stored)
}

func (b bench) compare(ctx context.Context, stored int64) (failed error) {
	fmt.Println("method  to login  against local      received  of stored  accelerator")
	var local time.Duration
	for name := range strings.SplitSeq(*selected, ",") {
		r, err := b.measure(ctx, name)
		if err != nil {
			fmt.Printf("%-6s failed\n", name)
			failed = errors.Join(failed, fmt.Errorf("%s: %w", name, err))
			continue
		}
		took, received := r.took, r.received
		if name == "local" {
			local = took
		}
		share, slowdown := float64(received)/float64(stored), "-"
		if local > 0 {
			slowdown = fmt.Sprintf("%.2f", took.Seconds()/local.Seconds())
		}
		fmt.Printf("%-6s %7.1f s %14s %9.1f MiB %9.1f%%  %s\n", name, took.Seconds(), slowdown, float64(received)/(1<<20),
			100*share, r.accelerator)
		if name == "nbd" && (share >= maxShare || local > 0 && took.Seconds() > maxSlowdown*local.Seconds()) {
			failed = errors.Join(failed,
				fmt.Errorf("nbd must fetch under %.0f%% and take at most %.2f times as long as local", 100*maxShare, maxSlowdown))
		}
	}
	return failed
}

func treeSize(dir string) (total int64, err error) {
	err = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode().IsRegular() {
			total += info.Size()
		}
		return err
	})
	return total, err
}
