package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"loggia/testing/bench/measure"
)

// result is one run of a job by a tool.
type result struct {
	Tool    string       `json:"tool"`
	Job     string       `json:"job"`
	Rep     int          `json:"repetition"`
	Cost    measure.Cost `json:"cost"`
	Data    int64        `json:"data"`             // bytes of the image without its holes
	Stored  int64        `json:"stored,omitempty"` // bytes in the store after a publish or replicate
	Objects int64        `json:"objects,omitempty"`
	Written int64        `json:"written,omitempty"` // bytes that the pulled file occupies
}

// seconds is the job's time.
func (r result) seconds() float64 { return r.Cost.Wall.Seconds() }

// rate is the job's speed in MB of the image's data per second, however little of it had to be transferred.
func (r result) rate() float64 { return float64(r.Data) / 1e6 / r.seconds() }

// add imports the results of an earlier run and returns its number of repetitions. Ratios are computed within a
// repetition, so that run may come from another machine.
func (b *bench) add(file string) (done int, err error) {
	if file == "" {
		return 0, nil
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return 0, err
	}
	var old bench
	if err := json.Unmarshal(text, &old); err != nil {
		return 0, fmt.Errorf("%s: %w", file, err)
	}
	if old.Store != b.Store {
		return 0, fmt.Errorf("%s: it is of %s, not of %s", file, old.Store, b.Store)
	}
	for _, r := range old.Results {
		done = max(done, r.Rep+1)
	}
	b.Results, b.Failures = append(b.Results, old.Results...), append(b.Failures, old.Failures...)
	return done, nil
}

// solo is a binary that runs the jobs on a cluster of its own, without other tools between them.
type solo struct{ row, binary string }

// solos returns the two sides of the comparison with the release, in the order of a repetition. They alternate, because
// the order alone changes times by up to 20%.
func (b *bench) solos(rep int) []solo {
	if b.baseline == "" || !b.selected(loggia) {
		return nil
	}
	return measure.InTurn(rep, solo{b.comparedRow(), b.Loggia}, solo{release, b.baseline})
}

// comparedRow names this build's results that are compared with the release. Running between other tools can double a
// job's time, so with those it runs once more.
func (b *bench) comparedRow() string {
	if len(b.tools) > 1 {
		return loggiaAlone
	}
	return loggia
}

// pairedRepetition runs one repetition of all tools and, with -baseline, one of each binary by itself.
func (b *bench) pairedRepetition(ctx context.Context, rep int) error {
	solos := b.solos(rep)
	if len(solos) == 0 || len(b.tools) > 1 {
		if err := b.repetition(ctx, rep); err != nil {
			return err
		}
	}
	for _, s := range solos {
		if err := b.soloRepetition(ctx, rep, s); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) soloRepetition(ctx context.Context, rep int, s solo) error {
	fmt.Printf("%s: %s\n", s.row, s.binary)
	alone := *b
	alone.Loggia = s.binary
	alone.Results = nil
	alone.Failures = nil
	alone.tools = slices.DeleteFunc(slices.Clone(b.tools), func(t tool) bool { return t.Name != loggia })
	err := alone.repetition(ctx, rep)
	for _, r := range alone.Results {
		r.Tool = s.row
		b.Results = append(b.Results, r)
	}
	for _, failure := range alone.Failures {
		b.Failures = append(b.Failures, s.row+": "+failure)
	}
	return err
}

// repetition runs every job for every tool on a fresh site.
func (b *bench) repetition(ctx context.Context, rep int) (err error) {
	s, err := b.site(ctx, rep)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	out := map[string]bool{} // tools that failed
	for _, t := range b.tools {
		if err := s.fresh(ctx, t); err != nil {
			b.fail(t, "begin", rep, err)
			out[t.Name] = true
		}
	}
	for at, j := range b.jobs {
		for i := range b.tools {
			t := b.tools[(i+rep)%len(b.tools)]
			if out[t.Name] || !t.runsJob(j) {
				continue
			}
			r, err := s.do(ctx, t, j, rep)
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if err != nil {
				b.fail(t, j.Name, rep, err)
				out[t.Name] = true
				continue
			}
			b.Results = append(b.Results, r)
			fmt.Printf("  %-16s %-13s %7.2f s  %6.2f CPU  %8s MB  RSS %4s / %s MiB  (others: %.2f CPU)\n", j.Name, t.Name, r.seconds(), r.Cost.AllCPU().Seconds(),
				measure.MB(r.Cost.WireBytes()), measure.MiB(r.Cost.RSS), measure.MiB(nodeRSS(r)), r.Cost.Foreign.Seconds())
			if t.whole && !t.needs(j.image, b.jobs[at+1:]) {
				if err := s.empty(ctx, t); err != nil {
					b.fail(t, "remove", rep, err)
					out[t.Name] = true
				}
			}
		}
	}
	return nil
}

func (b *bench) fail(t tool, job string, rep int, err error) {
	text := fmt.Sprintf("%s, %s, repetition %d: %v", t.Name, job, rep+1, err)
	b.Failures = append(b.Failures, text)
	fmt.Println("  FAILED: " + text)
}

// runsJob reports whether a tool runs a job.
func (t tool) runsJob(j job) bool {
	_, knows := t.steps[j.step]
	return knows && !(t.whole && j.delta) && (len(j.only) == 0 || slices.Contains(j.only, t.Name))
}

// needs reports whether a tool runs any job with an image.
func (t tool) needs(image string, jobs []job) bool {
	return slices.ContainsFunc(jobs, func(j job) bool { return j.image == image && t.runsJob(j) })
}

// ready prepares the machine for a job and returns the job's command.
func (s *site) ready(ctx context.Context, t tool, j job) (*exec.Cmd, error) {
	where := client
	if j.step == replicate {
		where = regionA
	}
	image, out := s.b.image(j.image), s.out(t, j.image)
	vars := []string{"IMAGE=" + image, "NAME=" + j.image, "NUMBER=" + j.number, "OUT=" + out}
	inputs := []string{image}
	if j.seed != "" {
		vars, inputs = append(vars, "SEED="+s.b.image(j.seed)), append(inputs, s.b.image(j.seed))
	}
	return s.script(t, where, t.steps[j.step], vars...), settle(ctx, t.whole, inputs...)
}

// do runs one job and checks its result.
func (s *site) do(ctx context.Context, t tool, j job, rep int) (result, error) {
	r := result{Tool: t.Name, Job: j.Name, Rep: rep}
	cmd, err := s.ready(ctx, t, j)
	if err != nil {
		return r, err
	}
	if r.Data, err = measure.Allocated(s.b.image(j.image)); err != nil {
		return r, err
	}
	if r.Cost, err = s.probe(t).Run(ctx, cmd); err != nil {
		return r, err
	}
	switch j.step {
	case publish:
		r.Stored, r.Objects, err = s.stored(t, regionA)
	case replicate:
		r.Stored, r.Objects, err = s.stored(t, regionB)
	default:
		r.Written, err = s.compare(ctx, t, s.b.image(j.image), rep)
	}
	return r, err
}

// compare verifies the pulled file against the image in the first repetition, and removes the file.
func (s *site) compare(ctx context.Context, t tool, image string, rep int) (int64, error) {
	dir := filepath.Join(s.work(t), "out")
	var file string
	err := filepath.WalkDir(dir, func(path string, e os.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() && filepath.Base(path) == filepath.Base(image) {
			file = path
		}
		return err
	})
	if err == nil && file == "" {
		err = errors.New("it wrote no file")
	}
	if err != nil {
		return 0, err
	}
	n, err := measure.Allocated(file)
	if err == nil && rep == 0 {
		if out, e := exec.CommandContext(ctx, "cmp", file, image).CombinedOutput(); e != nil {
			err = fmt.Errorf("what was pulled differs: %s", out)
		}
	}
	return n, errors.Join(err, os.RemoveAll(dir), os.Mkdir(dir, 0o700))
}

// probe watches the servers that work for a tool, and the three links.
func (s *site) probe(t tool) measure.Probe {
	p := measure.Probe{Servers: map[string]int{}, Wire: s.wire}
	for _, r := range []string{regionA, regionB} {
		if s3 := s.c.S3(r); s3 != nil {
			p.Servers["s3-"+r] = s3.PID
		}
		if t.Name == loggia || t.Name == loggiaNoSync {
			p.Servers["node-"+r] = s.c.Node(r).PID()
		}
	}
	return p
}

// wire returns each link's traffic, summed over both directions.
func (s *site) wire() (map[string]int64, error) {
	all := map[string]int64{}
	for _, pair := range [][2]string{{client, regionA}, {client, regionB}, {regionA, regionB}} {
		t, err := s.c.Lab.Between(pair[0], pair[1])
		if err != nil {
			return nil, err
		}
		all[pair[0]+"-"+pair[1]] = t.Sent + t.Received
	}
	return all, nil
}

// nodeRSS returns the highest peak memory of a Loggia node, in bytes.
func nodeRSS(r result) int64 {
	return r.Cost.ServerRSS(func(name string) bool { return name == "node-"+regionA || name == "node-"+regionB })
}
