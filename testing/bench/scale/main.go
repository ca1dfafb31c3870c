// Command scale measures how reads scale with replicas, with many readers, and when zones fail.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"loggia/api/client"
	"loggia/testing/bench/measure"
	"loggia/testing/harness/clusterlab"
	"loggia/testing/harness/s3servers"
	"loggia/transfer/pull"
)

const readersPerReplica = 20

// paths names the two ways to read, by whether presigned URLs are used.
var paths = map[bool]string{false: "through the node", true: "by presigned URL"}

type options struct {
	loggia, server, only string
	size, bandwidth      int64
	crowd                int
}

func main() {
	var o options
	flag.StringVar(&o.loggia, "loggia", "bin/loggia", "binary to measure")
	flag.StringVar(&o.server, "store", string(s3servers.VersityGW), "S3 server")
	flag.StringVar(&o.only, "only", "", "run one part: replicas, zones or crowd")
	flag.Int64Var(&o.size, "size", 2<<20, "bytes in each version")
	flag.Int64Var(&o.bandwidth, "bandwidth", 2<<20, "bytes per second of each store")
	flag.IntVar(&o.crowd, "crowd", 1000, "readers in the crowd part")
	flag.Parse()
	clusterlab.Main("scale", func(ctx context.Context) error { return run(ctx, o) })
}

func run(ctx context.Context, o options) error {
	parts := map[string]func(*region, context.Context, *measure.Verdicts) error{
		"replicas": (*region).measureReplicas, "crowd": (*region).measureCrowd, "zones": (*region).measureZones}
	if o.only != "" && parts[o.only] == nil {
		return fmt.Errorf("-only %q: must be replicas, zones or crowd", o.only)
	}
	if min(o.size, o.bandwidth, int64(o.crowd)) < 1 {
		return fmt.Errorf("-size %d, -bandwidth %d, -crowd %d: must be positive", o.size, o.bandwidth, o.crowd)
	}
	dir, err := os.MkdirTemp("", "loggia-scale-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	r := &region{options: o, dir: dir}
	s3, err := s3servers.StartProcess(ctx, s3servers.Kind(o.server), dir, "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer s3.Stop()
	if err := r.configure(ctx, s3); err != nil {
		return err
	}
	defer r.stop()
	var verdicts measure.Verdicts
	var failed error
	for _, name := range []string{"replicas", "crowd", "zones"} {
		if o.only == "" || o.only == name {
			if err := parts[name](r, ctx, &verdicts); err != nil {
				failed = errors.Join(failed, fmt.Errorf("%s: %w", name, err)) // the other parts still count
			}
		}
	}
	return errors.Join(failed, verdicts.Print(os.Stdout), verdicts.Err())
}

// pullTogether runs verified pulls, each with its own connections, and returns their durations in seconds, sorted.
func (r *region) pullTogether(ctx context.Context, v version, readers int, direct bool) ([]float64, error) {
	seconds := make([]float64, readers)
	g, ctx := errgroup.WithContext(ctx)
	start := time.Now()
	for i := range readers {
		c, err := client.New(r.access)
		if err != nil {
			return nil, err
		}
		defer c.Close() // the node keeps every connection until the last pull ends
		g.Go(func() error {
			disk := c.Disk("g", "i", v.name, -1)
			// A small version takes one request, so more workers would only cost this process memory.
			o := pull.Options{Root: v.root, Out: r.path(fmt.Sprint("out", i)), NoSync: true, Workers: 1,
				InFlight: int(min(4, 1+r.size>>24))}
			defer os.Remove(o.Out)
			if direct {
				links := disk.Direct()
				defer links.Close()
				o.Direct = links
			}
			_, err := pull.Run(ctx, disk, o)
			seconds[i] = time.Since(start).Seconds()
			return err
		})
	}
	err := g.Wait()
	slices.Sort(seconds)
	return seconds, err
}

func (r *region) measureReplicas(ctx context.Context, verdicts *measure.Verdicts) error {
	if err := r.restart(ctx, "--memory-read-cache", "0"); err != nil {
		return err
	}
	baseline := map[bool]float64{}
	for _, replicas := range []int{1, 2, 4, 8} {
		v, err := r.publish(ctx, fmt.Sprint(replicas))
		if err != nil {
			return err
		}
		for _, direct := range []bool{false, true} {
			r.limit(rate.Limit(r.bandwidth))
			readers := replicas * readersPerReplica
			seconds, err := r.pullTogether(ctx, v, readers, direct)
			if err != nil {
				return err
			}
			name, median, slowest := fmt.Sprintf("%d replicas %s", replicas, paths[direct]), seconds[readers/2], seconds[readers-1]
			fmt.Printf("%s: %.2f MiB/s, median %.1f s, slowest %.1f s; MiB from each store:", name,
				float64(readers)*float64(r.size)/slowest/(1<<20), median, slowest)
			for _, p := range r.stores {
				fmt.Print(" ", measure.MiB(p.sent.Load()))
			}
			fmt.Println()
			if replicas == 1 {
				baseline[direct] = slowest
			} else {
				verdicts.AtLeast(name+", of linear", baseline[direct]/slowest, 0.9, "")
			}
			verdicts.AtMost(name+", slowest to median", slowest/median, 1.5, "")
		}
	}
	return nil
}

func (r *region) measureCrowd(ctx context.Context, verdicts *measure.Verdicts) error {
	if err := r.restart(ctx); err != nil {
		return err
	}
	v, err := r.publish(ctx, "3")
	if err != nil {
		return err
	}
	r.limit(rate.Inf)
	if _, err := r.pullTogether(ctx, v, r.crowd, false); err != nil {
		return err
	}
	fmt.Printf("%d readers %s: no errors\n", r.crowd, paths[false])
	peak, err := measure.PeakRSS(r.node.Process.Pid)
	if err != nil {
		return err
	}
	verdicts.AtMost(fmt.Sprint(r.crowd, " readers, node memory"), float64(peak)/(1<<20), 256, "MiB")
	verdicts.AtMost(fmt.Sprint(r.crowd, " readers, copies sent by stores"), float64(r.sent())/float64(r.size), 2, "")
	return nil
}

// measureZones kills zone 1 and freezes zone 2 once a quarter of the data has been sent. The added time is what
// exceeds the time that zone 3 needs for the rest.
func (r *region) measureZones(ctx context.Context, verdicts *measure.Verdicts) error {
	const readers = 40
	for _, direct := range []bool{false, true} {
		if err := r.restart(ctx, "--memory-read-cache", "0"); err != nil {
			return err
		}
		v, err := r.publish(ctx, "1=Standard_ZRS")
		if err != nil {
			return err
		}
		bandwidth := 4 * r.bandwidth
		r.limit(rate.Limit(bandwidth))
		done := make(chan error, 1)
		go func() {
			_, err := r.pullTogether(ctx, v, readers, direct)
			done <- err
		}()
		for r.sent() < readers*r.size/4 && len(done) == 0 {
			time.Sleep(10 * time.Millisecond)
		}
		for i, p := range r.stores {
			p.killed.Store(i%3 == 0)
			p.frozen.Store(i%3 == 1)
		}
		failedAt, rest := time.Now(), readers*r.size-r.sent()
		if err := <-done; err != nil {
			return err
		}
		added := max(0, time.Since(failedAt).Seconds()-float64(rest)/float64(bandwidth))
		name := fmt.Sprintf("%d pulls %s, a zone killed and one frozen", readers, paths[direct])
		fmt.Printf("%s: no errors\n", name)
		verdicts.AtMost(name+", time added", added, 2, "s")
		r.limit(rate.Inf)
	}
	return nil
}
