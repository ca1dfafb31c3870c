// Command memory measures the peak memory of the command and of the nodes over disks of very different sizes, with ten
// times the data of the other benchmarks, with concurrent replications, and with one full disk in a bucket.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"loggia/testing/bench/measure"
	"loggia/testing/harness/clusterlab"
)

func main() {
	b := bench{}
	flag.StringVar(&b.Loggia, "loggia", "bin/loggia", "the binary")
	flag.StringVar(&b.Out, "out", "bin/bench/memory", "folder of memory.json")
	flag.StringVar(&b.Work, "work", "", "folder for disks and stores, 8 GiB or 3.8 GB per copy (default: the one for temporary files)")
	flag.IntVar(&b.DataMiB, "data", 1024, "data on each disk, spread evenly over it, which does not compress")
	flag.IntVar(&b.Transfers, "transfers", 10, "pulls at once in the job that shares a node's buffers")
	flag.Uint64Var(&b.Seed, "seed", 1, "of the disks' bytes")
	flag.StringVar(&b.Images, "images", os.Getenv("LOGGIA_IMAGES"), "directory with v1.raw and v2.raw")
	flag.StringVar(&b.Baseline, "baseline", "", "another binary, such as the last release, that also runs the row data")
	flag.IntVar(&b.Copies, "copies", 10, "copies of the Debian image (1.2 GB of data each) on the disks of the row data")
	flag.IntVar(&b.Replications, "replications", 8, "replications that the row concurrent requests at once")
	flag.IntVar(&b.ReplicationMB, "mb", 3000, "data of each of these replications")
	flag.Float64Var(&b.FullGB, "gb", 40, "data of the disk in the row full, which needs half of that as space")
	flag.StringVar(&b.S3, "s3", "minio", "S3 server of the row full: minio, conda-minio or versitygw")
	rows := flag.String("rows", "sizes,cores,data,concurrent",
		"rows to run: sizes (-sizes), cores, data (-copies), concurrent (-replications), full (-gb)")
	sizes := flag.String("sizes", "1,4,20,1024", "of the disks, in GiB")
	manifest := flag.Bool("manifest", false, "compare two manifests of a full disk of 1 TiB in this process, print what that took, and end")
	clusterlab.Main("memory", func(ctx context.Context) error {
		flag.Parse()
		if *manifest {
			found, err := compareManifests(ctx)
			return errors.Join(err, json.NewEncoder(os.Stdout).Encode(found))
		}
		b.rows = strings.Split(*rows, ",")
		unknown := func(row string) bool {
			return !slices.Contains([]string{"sizes", "cores", "data", "concurrent", "full"}, row)
		}
		if slices.ContainsFunc(b.rows, unknown) {
			return fmt.Errorf("-rows %q: must be a list of sizes, cores, data, concurrent and full", *rows)
		}
		if b.Replications < 1 || b.ReplicationMB < 1 {
			return fmt.Errorf("-replications %d, -mb %d: must be positive", b.Replications, b.ReplicationMB)
		}
		if !(b.FullGB > 0) {
			return fmt.Errorf("-gb %g: must be positive", b.FullGB)
		}
		if b.Copies < 1 || b.Copies > 255 {
			return fmt.Errorf("-copies %d: must be from 1 to 255", b.Copies)
		}
		for _, s := range strings.Split(*sizes, ",") {
			var gib int64
			if _, err := fmt.Sscan(s, &gib); err != nil || gib < 1 {
				return fmt.Errorf("-sizes: %q: want whole GiB", s)
			}
			b.Sizes = append(b.Sizes, gib)
		}
		return b.run(ctx)
	})
}

// bench is one run. Its exported fields go into the JSON.
type bench struct {
	Loggia    string  `json:"-"`
	Out       string  `json:"-"`
	Work      string  `json:"-"`
	Images    string  `json:"-"`
	Baseline  string  `json:"-"`
	Copies    int     `json:"copies"`
	DataMiB   int     `json:"dataMiB"`
	Transfers int     `json:"transfers"`
	Seed      uint64  `json:"seed"`
	Sizes     []int64 `json:"sizesGiB"`

	Replications  int `json:"replications"`
	ReplicationMB int `json:"replicationMB"`

	FullGB float64 `json:"fullGB"`
	S3     string  `json:"s3"`

	Machine    measure.Machine     `json:"machine"`
	Results    []result            `json:"results"`
	Manifest   *manifestResult     `json:"manifest"`
	Cores      map[string][]result `json:"cores"` // by limit
	Large      []largeResult       `json:"data"`
	Concurrent *measure.Cost       `json:"concurrent"`
	Full       []largeResult       `json:"full"`
	measure.Verdicts

	rows []string
	dir  string
	c    *clusterlab.Cluster
}

func (b *bench) run(ctx context.Context) (err error) {
	if b.Loggia, err = filepath.Abs(b.Loggia); err != nil {
		return err
	}
	if b.dir, err = os.MkdirTemp(b.Work, "loggia-memory-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(b.dir)) }()
	b.Machine = measure.ThisMachine()
	if slices.Contains(b.rows, "sizes") {
		err = b.runSizes(ctx)
	}
	if err == nil && slices.Contains(b.rows, "cores") {
		err = b.runCores(ctx)
	}
	if err == nil && slices.Contains(b.rows, "data") {
		err = b.runData(ctx)
	}
	if err == nil && slices.Contains(b.rows, "concurrent") {
		err = b.runConcurrent(ctx)
	}
	if err == nil && slices.Contains(b.rows, "full") {
		err = b.runFull(ctx)
	}
	return errors.Join(err, b.report()) // partial results are reported too
}

func (b *bench) runData(ctx context.Context) error {
	fmt.Printf("peak memory (VmHWM, reset before each job) with %d copies of the Debian image\n", b.Copies)
	if err := b.large(ctx, current, b.Loggia); err != nil || b.Baseline == "" {
		return err
	}
	baseline, err := filepath.Abs(b.Baseline)
	if err != nil {
		return err
	}
	return b.large(ctx, released, baseline)
}

func (b *bench) runSizes(ctx context.Context) error {
	fmt.Printf("peak memory (VmHWM, reset before each job) over disks of %v GiB with %d MiB of data each\n", b.Sizes, b.DataMiB)
	if err := b.manifests(ctx); err != nil {
		return err
	}
	for _, gib := range slices.Sorted(slices.Values(b.Sizes)) {
		if err := b.disk(ctx, gib); err != nil {
			return fmt.Errorf("disk of %d GiB: %w", gib, err)
		}
	}
	return nil
}
