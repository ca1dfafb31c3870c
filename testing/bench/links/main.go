// Command links measures transfers over long and slow links, beside s5cmd and the last release.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"loggia/testing/bench/measure"
	"loggia/testing/harness/clusterlab"
)

// link is a network between any two places.
type link struct {
	name     string
	rtt      time.Duration
	rateMbit int
	loss     float64
	mib      int64 // size of an image of random data; 0 selects the Debian image
	busy     bool  // work of the lowest priority runs on every core

	tcpBuffer int // limits each connection, whose rate is then measured too; 0: the kernel's default
}

var links = []link{
	{name: "long", rtt: 200 * time.Millisecond, mib: 1024},
	{name: "cloud", rtt: 40 * time.Millisecond, mib: 1024, tcpBuffer: 7 << 20},
	{name: "lossy", rtt: 40 * time.Millisecond, rateMbit: 20, loss: 0.01, mib: 16},
	{name: "near", mib: 1024},
	{name: "busy", rtt: 200 * time.Millisecond, mib: 1024, busy: true},
	{name: "debian", rtt: 40 * time.Millisecond},
}

// The programs that are compared.
const (
	current = "loggia"
	release = "release"
	s5cmd   = "s5cmd"
)

type bench struct {
	loggia, baseline, s5cmd, out, work string
	debian, compressed                 string // the Debian image, and its zstd file for s5cmd
	reps                               int
	mib                                int64

	others   []string          // further binaries, which are their own names as programs
	binaries map[string]string // by program
	results  []result
}

// result is one run of a job.
type result struct {
	Link    string       `json:"link"`
	Job     string       `json:"job"`
	Program string       `json:"program"`
	Cost    measure.Cost `json:"cost"`
}

func main() {
	var b bench
	flag.StringVar(&b.loggia, "loggia", "bin/loggia", "the binary")
	flag.StringVar(&b.baseline, "baseline", "", "the binary of the last release; empty: speed is not judged")
	flag.StringVar(&b.s5cmd, "s5cmd", "s5cmd", "the binary of s5cmd")
	flag.StringVar(&b.out, "out", "bin/bench/links", "directory for links.json")
	flag.StringVar(&b.work, "work", "/dev/shm", "directory for the image and the buckets, with room for 5 times the image")
	flag.StringVar(&b.debian, "image", "", "the raw Debian image, for the link debian")
	flag.IntVar(&b.reps, "reps", 3, "repetitions")
	flag.Int64Var(&b.mib, "mib", 0, "size of the images of random data; 0: the link's default")
	flag.Func("also", "a further binary, whose times are shown but not judged; repeatable", func(path string) error {
		b.others = append(b.others, path)
		return nil
	})
	names := flag.String("links", "long,cloud,lossy,near,busy,debian", "the links to measure")
	clusterlab.Main("links", func(ctx context.Context) error {
		flag.Parse()
		return b.run(ctx, strings.Split(*names, ","))
	})
}

func (b *bench) run(ctx context.Context, names []string) (err error) {
	if b.reps < 1 || b.mib < 0 {
		return errors.New("-reps must be at least 1, and -mib must not be negative")
	}
	var chosen []link
	for _, name := range names {
		i := slices.IndexFunc(links, func(l link) bool { return l.name == name })
		if i < 0 {
			return fmt.Errorf("-links: no link %q; choose from long, cloud, lossy, near, busy and debian", name)
		}
		chosen = append(chosen, links[i])
	}
	var verdicts measure.Verdicts
	if b.baseline, err = verdicts.UseBaseline(b.baseline); err != nil {
		return err
	}
	programs := []string{current}
	if b.baseline != "" {
		programs = append(programs, release)
	}
	b.binaries = map[string]string{current: b.loggia, release: b.baseline}
	for _, path := range b.others {
		programs = append(programs, path)
		b.binaries[path] = path
	}

	if slices.ContainsFunc(chosen, func(l link) bool { return l.mib == 0 }) {
		b.compressed = filepath.Join(b.work, fmt.Sprintf("loggia-links-%d.zst", os.Getpid()))
		defer os.Remove(b.compressed)
		if err := b.compressDebian(ctx); err != nil {
			return err
		}
	}

	for _, l := range chosen {
		if b.mib > 0 && l.mib > 0 {
			l.mib = b.mib
		}
		for range b.reps {
			for _, program := range programs {
				if err := b.measure(ctx, l, program); err != nil {
					return fmt.Errorf("%s link, %s: %w", l.name, program, err)
				}
			}
			slices.Reverse(programs)
		}
		if err := b.report(l, &verdicts); err != nil {
			return err
		}
	}
	found := map[string]any{"machine": measure.ThisMachine(), "results": b.results, "verdicts": verdicts.All,
		"notJudged": verdicts.NotJudged}
	return errors.Join(verdicts.Print(os.Stdout), measure.WriteJSON(filepath.Join(b.out, "links.json"), found), verdicts.Err())
}
