// Command updates measures the bytes and the CPU time of one update on each path that it can take, beside rsync and casync.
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

	"loggia/testing/bench/measure"
	"loggia/testing/harness/clusterlab"
)

type options struct {
	loggia, images, s3 string
	mib                int64
	jobs               []job
}

func main() { clusterlab.Main("updates", run) }

func run(ctx context.Context) error {
	var o options
	flag.StringVar(&o.loggia, "loggia", "bin/loggia", "the binary")
	flag.StringVar(&o.images, "images", os.Getenv("LOGGIA_IMAGES"), "directory with v1.raw and v2b.raw; it also keeps casync's stores")
	flag.StringVar(&o.s3, "s3", "", "the S3 server of each region: minio or versitygw; empty: filesystem stores")
	flag.Int64Var(&o.mib, "mib", 8192, "MiB of data in the disk of the update 'small'")
	updateNames := flag.String("updates", "debian,small", "debian: an in-place upgrade; small: 6 KB in a synthetic disk")
	jobNames := flag.String("jobs", strings.Join(namesOf(allJobs), ","), "the jobs to run")
	out := flag.String("out", "bin/bench/updates", "directory of updates.json")
	flag.Parse()
	if o.mib < minMiB {
		return fmt.Errorf("-mib %d: must be at least %d", o.mib, minMiB)
	}
	updates, updatesErr := choose("-updates", *updateNames, o.updates())
	var jobsErr, loggiaErr error
	o.jobs, jobsErr = choose("-jobs", *jobNames, allJobs)
	o.loggia, loggiaErr = filepath.Abs(o.loggia)
	if err := errors.Join(updatesErr, jobsErr, loggiaErr); err != nil {
		return err
	}

	r := report{Machine: measure.ThisMachine()}
	var errs []error
	for _, u := range updates {
		found := results{Update: u.name, Costs: map[string]cost{}}
		if err := withSite(ctx, o, u, func(s *site) error { return s.runJobs(ctx, &found) }); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", u.name, err))
			break
		}
		r.add(found)
	}
	return errors.Join(append(errs, r.print(os.Stdout), measure.WriteJSON(filepath.Join(*out, "updates.json"), r), r.Err())...)
}

func namesOf[T fmt.Stringer](items []T) (names []string) {
	for _, item := range items {
		names = append(names, item.String())
	}
	return names
}

// choose returns the items that a comma-separated list names, in their own order.
func choose[T fmt.Stringer](flagName, list string, all []T) ([]T, error) {
	names := strings.Split(list, ",")
	for _, name := range names {
		if !slices.Contains(namesOf(all), name) {
			return nil, fmt.Errorf("%s: %q: must be one of %s", flagName, name, strings.Join(namesOf(all), ", "))
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(item T) bool { return !slices.Contains(names, item.String()) }), nil
}
