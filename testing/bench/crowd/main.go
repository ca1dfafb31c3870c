// Command crowd measures one node with MinIO under many readers, beside nginx serving the same file.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"loggia/testing/bench/measure"
	"loggia/testing/harness/clusterlab"
)

var (
	binary    = flag.String("loggia", "bin/loggia", "the binary")
	nginxPath = flag.String("nginx", "nginx", "the nginx binary; empty leaves its rows out")
	out       = flag.String("out", "", "directory for crowd.json")
	selected  = flag.String("rows", ".", "a regular expression that selects from feeds, long-feeds, pulls, long-pulls, agents, cache, outage and stores")
	slowCount = flag.Int("slow", 1000, "slow downloads and slow pulls")
	readers   = flag.Int("readers", 40, "agents, staggered readers, and readers of rate-limited stores")
	imageMiB  = flag.Int64("mib", 256, "size of the large image")
	slowTime  = flag.Duration("time", time.Minute, "how long slow readers read the large image")
)

// result is one crowd on one server.
type result struct {
	Crowd       string  `json:"crowd"`
	Server      string  `json:"server"`
	Readers     int     `json:"readers"`
	Failed      int     `json:"failed"`
	Seconds     float64 `json:"seconds"`
	Bytes       int64   `json:"bytes"` // that the readers have checked
	PeakRSS     int64   `json:"peakRSS"`
	CPUSeconds  float64 `json:"cpuSeconds"`
	OtherTenant float64 `json:"otherTenant,omitempty"` // time of its pull, as a multiple of the usual time
	Copies      float64 `json:"copies,omitempty"`      // of the image that the store or the WAN has carried
}

type report struct {
	Machine  measure.Machine  `json:"machine"`
	Results  []result         `json:"results"`
	Verdicts measure.Verdicts `json:"verdicts"`
}

func main() { clusterlab.Main("crowd", run) }

func run(ctx context.Context) (err error) {
	flag.Parse()
	if min(*slowCount, *readers, int(*imageMiB)) < 1 || *slowTime < 2*arrivalTime {
		return fmt.Errorf("-slow, -readers and -mib must be at least 1, and -time at least %v", 2*arrivalTime)
	}
	wanted, err := regexp.Compile(*selected)
	if err != nil {
		return fmt.Errorf("-rows: %w", err)
	}
	r := &report{Machine: measure.ThisMachine()}
	for _, row := range []struct {
		name string
		run  func(context.Context) error
	}{
		{"feeds", r.slowFeeds}, {"long-feeds", r.longFeeds}, {"pulls", r.slowPulls}, {"long-pulls", r.longPulls},
		{"agents", r.agents}, {"cache", r.cache}, {"outage", r.outage}, {"stores", r.stores},
	} {
		if !wanted.MatchString(row.name) {
			r.Verdicts.Skip(row.name, "not selected")
		} else if rowErr := row.run(ctx); rowErr != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", row.name, rowErr))
		}
	}
	if len(r.Results) == 0 && err == nil {
		return fmt.Errorf("-rows %q: selects no row; see -help", *selected)
	}
	if *out != "" {
		err = errors.Join(err, measure.WriteJSON(filepath.Join(*out, "crowd.json"), r))
	}
	return errors.Join(err, r.print(), r.Verdicts.Print(os.Stdout), r.Verdicts.Err())
}

// add records a result. No reader of Loggia may fail.
func (r *report) add(one result) {
	r.Results = append(r.Results, one)
	fmt.Fprintf(os.Stderr, "%+v\n", one)
	name := one.Server + ", " + one.Crowd
	measure.Record(name+": s", one.Seconds)
	measure.Record(name+": MiB", float64(one.PeakRSS)/(1<<20))
	if one.Server == loggia {
		measure.Record(name+": MB per CPU-s", float64(one.Bytes)/1e6/one.CPUSeconds)
		r.Verdicts.AtMost(one.Crowd+": failed readers", float64(one.Failed), 0, "")
	}
}

func (r *report) print() error {
	optional := func(x float64) string {
		if x == 0 {
			return ""
		}
		return fmt.Sprintf("%.2f", x)
	}
	t := measure.Table{Head: []string{"crowd", "server", "readers", "failed", "s", "MB/s", "peak MiB", "CPU, s", "other tenant", "copies sent"}}
	for _, x := range r.Results {
		t.Row(x.Crowd, x.Server, x.Readers, x.Failed, fmt.Sprintf("%.1f", x.Seconds), measure.MB(int64(x.rate())), measure.MiB(x.PeakRSS),
			fmt.Sprintf("%.1f", x.CPUSeconds), optional(x.OtherTenant), optional(x.Copies))
	}
	return t.Print(os.Stdout)
}

func (x result) rate() float64 { return float64(x.Bytes) / x.Seconds }
