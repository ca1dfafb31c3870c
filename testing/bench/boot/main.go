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
	"slices"
	"strings"
	"time"

	"loggia/testing/bench/measure"
	"loggia/testing/harness/clusterlab"
)

const (
	region, hypervisor = "a", "host" // network namespaces
	version            = "bench/debian/1.0.0"
	allMethods         = "local, hinted (NBD with a recorded boot), nbd (without), release, pull and nginx"

	maxShare       = 0.25 // of the stored bytes
	maxHintedBytes = 1.2  // against the release

	// The goals against a local file.
	slowdownGoal       = 1.25 // without a round-trip time
	hintedSlowdownGoal = 1.1
)

// waiting is the time that a hinted boot waits for data. Its floor keeps a few more cache misses from failing the run.
var waiting = measure.Quantity{Unit: "s", Floor: 2}

var (
	loggia   = flag.String("loggia", "bin/loggia", "the binary")
	image    = flag.String("image", "", "raw disk that boots with a BIOS to a serial login (scripts/images.sh - boot)")
	baseline = flag.String("baseline", "", "binary of the last release, whose loggia nbd is the method release; empty: speed is not judged")
	mbit     = flag.Int("mbit", 0, "bandwidth between region and hypervisor; 0 for no limit")
	rtt      = flag.Duration("rtt", 50*time.Millisecond, "round-trip time between region and hypervisor")
	selected = flag.String("methods", "local,hinted,release", "what to compare: "+allMethods)
	rounds   = flag.Int("rounds", 3, "boots per method")
	kvm      = flag.Bool("kvm", true, "use KVM where it works; false always emulates")
	timeout  = flag.Duration("timeout", 15*time.Minute, "limit of each boot")
)

type bench struct {
	*clusterlab.Cluster
	dir      string
	verdicts *measure.Verdicts
}

func main() {
	flag.Parse()
	clusterlab.Main("bench-boot", run)
}

func run(ctx context.Context) (err error) {
	if *rounds < 1 {
		return errors.New("-rounds must be positive")
	}
	b := bench{verdicts: &measure.Verdicts{}}
	if *baseline, err = b.verdicts.UseBaseline(*baseline); err != nil {
		return err
	}
	if *image, err = filepath.Abs(*image); err != nil {
		return err
	}
	if b.dir, err = os.MkdirTemp("", "loggia-boot-"); err != nil {
		return err
	}
	defer os.RemoveAll(b.dir)
	b.Cluster, err = clusterlab.New(ctx, clusterlab.Options{Loggia: *loggia, Dir: b.dir, Regions: []string{region},
		Extra: []string{hypervisor}, Networks: true, RateMbit: *mbit, RTT: *rtt})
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
	fmt.Printf("%.1f MiB stored, -mbit %d, -rtt %s\n\n", float64(stored)/(1<<20), *mbit, *rtt)
	return b.compare(ctx, stored)
}

// compare boots with each method once per round, in reverse order every second round, and prints the medians.
func (b bench) compare(ctx context.Context, stored int64) error {
	methods := strings.Split(*selected, ",")
	if *baseline == "" {
		methods = slices.DeleteFunc(methods, func(name string) bool { return name == "release" })
	}
	if len(methods) == 0 {
		return errors.New("the method release needs -baseline")
	}
	if slices.Contains(methods, "hinted") {
		if _, err := b.measure(ctx, "record"); err != nil {
			return fmt.Errorf("record: %w", err)
		}
	}
	seconds := map[string][]float64{}
	received := map[string][]float64{}
	waited := map[string][]float64{}
	order := slices.Clone(methods)
	for round := range *rounds {
		for _, name := range order {
			r, err := b.measure(ctx, name)
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			fmt.Printf("round %d: %-7s %5.1f s %6.1f MiB  %s\n", round+1, name, r.took.Seconds(), float64(r.received)/(1<<20), r.accelerator)
			seconds[name], received[name] = append(seconds[name], r.took.Seconds()), append(received[name], float64(r.received))
			measure.Record(name+": s", r.took.Seconds())
			measure.Record(name+": MiB", float64(r.received)/(1<<20))
			measure.Record(name+": % of stored", 100*float64(r.received)/float64(stored))
			if r.waited > 0 {
				measure.Record(name+": waiting, s", r.waited.Seconds())
				fmt.Printf("         waited  %5.1f s for the socket and for cache misses\n", r.waited.Seconds())
				waited[name] = append(waited[name], r.waited.Seconds())
			}
		}
		slices.Reverse(order)
	}
	fmt.Println("\nmethod   to login  against local      received  of stored")
	for _, name := range methods {
		slowdown, bytes := "-", median(received[name])
		if local := seconds["local"]; local != nil {
			slowdown = fmt.Sprintf("%.2f", median(seconds[name])/median(local))
		}
		fmt.Printf("%-7s %7.1f s %14s %9.1f MiB %9.1f%%\n", name, median(seconds[name]), slowdown, bytes/(1<<20), 100*bytes/float64(stored))
	}
	fmt.Println()
	b.judge(seconds, received, waited, stored)
	return errors.Join(b.verdicts.Print(os.Stdout), b.verdicts.Err())
}

// judge records the verdicts whose methods ran. The maps hold each method's values by round.
func (b bench) judge(seconds, received, waited map[string][]float64, stored int64) {
	v := b.verdicts
	ran := func(one, other string) bool { return seconds[one] != nil && seconds[other] != nil }
	local := median(seconds["local"])
	if ran("hinted", "local") {
		v.Goal("hinted, of the local time", median(seconds["hinted"])/local, hintedSlowdownGoal, "")
		// Emulated boots vary by more than the goal allows, so the times alone can hide a miss.
		v.Goal("hinted, waiting, of the local time", median(waited["hinted"])/local, hintedSlowdownGoal-1, "")
	}
	if ran("nbd", "local") && *rtt == 0 {
		v.Goal("nbd, of the local time", median(seconds["nbd"])/local, slowdownGoal, "")
	}
	if received["nbd"] != nil {
		v.AtMost("nbd, of the stored bytes", median(received["nbd"])/float64(stored), maxShare, "")
	}
	if ran("hinted", "release") {
		v.OfRelease("hinted: time to login", seconds["hinted"], seconds["release"], measure.Repeated, measure.Seconds)
		v.OfRelease("hinted: waiting", waited["hinted"], waited["release"], measure.Repeated, waiting)
		v.OfRelease("hinted: bytes", received["hinted"], received["release"], maxHintedBytes, measure.Quantity{Unit: "bytes"})
	} else if *baseline != "" {
		v.Skip("speed", "-methods must include both hinted and release")
	}
}

func median(values []float64) float64 { return measure.SpreadOf(values).Median }

func treeSize(dir string) (total int64, err error) {
	err = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode().IsRegular() {
			total += info.Size()
		}
		return err
	})
	return total, err
}
