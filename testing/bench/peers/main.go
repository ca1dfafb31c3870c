// Command peers benchmarks Loggia against other tools and against its last release, and fails on a regression.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"loggia/testing/bench/measure"
	"loggia/testing/harness/clusterlab"
)

func main() {
	b := bench{}
	flag.StringVar(&b.Loggia, "loggia", "bin/loggia", "the binary")
	flag.StringVar(&b.baseline, "baseline", "", "the binary of the last release; empty: speed is not judged")
	flag.StringVar(&b.Images, "images", os.Getenv("LOGGIA_IMAGES"), "directory with v1, v2, v2b, rand and sparse .raw")
	flag.StringVar(&b.Out, "out", "bin/bench/peers", "folder of peers.json")
	flag.StringVar(&b.Store, "store", "minio", "what regions a and b keep objects in: minio, versitygw or filesystem")
	flag.StringVar(&b.Work, "work", "", "folder for stores and outputs, about 40 GiB (default: the one for temporary files)")
	flag.IntVar(&b.Reps, "reps", 4, "repetitions; with an even number, the baseline goes first as often as second")
	flag.BoolVar(&b.small, "small", false, "try the rig with images of some MiB, made for it")
	flag.BoolVar(&b.profiles, "profiles", false, "compare nothing: do each job once with Loggia, and print where processor time, heap and waiting are")
	install := flag.Bool("install", false, "install the peers that the Go module proxy has, and end")
	flag.StringVar(&b.earlier, "earlier", "", "JSON of an earlier run on the same kind of store, whose repetitions count, too: all tools take longer than a machine may be there")
	jobs := flag.String("jobs", "", "comma-separated jobs (default: all); what a job needs is done before it. There are: "+strings.Join(jobNames(), " "))
	names := flag.String("tools", "", "comma-separated tools (default: all). There are: "+strings.Join(toolNames(), " "))
	clusterlab.Main("peers", func(ctx context.Context) error {
		flag.Parse()
		if *install {
			return installTools(ctx, *names)
		}
		return b.run(ctx, *jobs, *names)
	})
}

// bench is one run. Its exported fields go into the JSON.
type bench struct {
	Loggia string `json:"-"`
	Images string `json:"-"`
	Out    string `json:"-"`
	Work   string `json:"-"`
	Store  string `json:"store"`
	Reps   int    `json:"-"`
	Done   int    `json:"repetitions"` // including those of an earlier run

	Machine  measure.Machine   `json:"machine"`
	Tools    map[string]string `json:"tools"`   // versions of the tools that ran
	Missing  map[string]string `json:"missing"` // why the other tools did not run
	Results  []result          `json:"results"`
	Failures []string          `json:"failures"`
	measure.Verdicts

	small    bool
	profiles bool
	baseline string
	earlier  string
	dir      string
	tools    []tool
	jobs     []job
}

func (b *bench) run(ctx context.Context, jobs, names string) (err error) {
	if b.Loggia, err = filepath.Abs(b.Loggia); err != nil {
		return err
	}
	if b.baseline, err = b.UseBaseline(b.baseline); err != nil {
		return err
	}
	if b.jobs, err = chooseJobs(jobs); err != nil {
		return err
	}
	if err := b.chooseTools(ctx, names); err != nil {
		return err
	}
	if b.dir, err = os.MkdirTemp(b.Work, "loggia-peers-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(b.dir)) }()
	if err := b.prepareImages(); err != nil {
		return err
	}
	if b.profiles {
		return b.profile(ctx)
	}
	b.Machine = measure.ThisMachine()
	fmt.Printf("regions a and b on %s; %d repetitions of %d jobs\n", b.Store, b.Reps, len(b.jobs))
	if b.Done, err = b.add(b.earlier); err != nil {
		return err
	}
	for rep := range b.Reps {
		fmt.Printf("\nrepetition %d of %d\n", rep+1, b.Reps)
		if err := b.pairedRepetition(ctx, b.Done); err != nil {
			return errors.Join(err, b.report()) // still report the partial results
		}
		b.Done++
		if err := measure.WriteJSON(b.file(), b); err != nil { // lets -earlier resume a killed run
			return err
		}
	}
	return b.report()
}
