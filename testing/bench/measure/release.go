package measure

import (
	"fmt"
	"math"
	"os/exec"
	"path/filepath"
	"slices"
)

// Factors by which a measurement may exceed that of the last release.
const (
	SameBytes = 1.02
	Steady    = 1.10 // for measurements that vary little, such as the time on a slow link
	Repeated  = 1.25 // for other medians of alternating runs
	Once      = 1.50 // for a single run of each binary, between which the machine's speed drifts
)

// Quantity is a kind of measurement. A value below the floor counts as the floor, because its ratio is mostly noise.
type Quantity struct {
	Unit  string  `json:"unit"`
	Floor float64 `json:"floor"`
}

// The quantities that most benchmarks compare.
var (
	Seconds   = Quantity{Unit: "s", Floor: 0.5} // elapsed or CPU time
	Mebibytes = Quantity{Unit: "MiB", Floor: 64}
	Megabytes = Quantity{Unit: "MB"}
)

// Compared holds the medians behind a ratio to the last release.
type Compared struct {
	Current float64 `json:"current"`
	Release float64 `json:"release"`
	Quantity
}

func (c Compared) String() string {
	text := fmt.Sprintf("this build %.4g %s, the release %.4g", c.Current, c.Unit, c.Release)
	if min(c.Current, c.Release) < c.Floor {
		text += fmt.Sprintf(", floor %.4g", c.Floor)
	}
	return text
}

// UseBaseline checks the value of -baseline, and returns the binary's absolute path. If the value is empty, the report
// says that speed was not judged, and OfRelease records nothing.
func (v *Verdicts) UseBaseline(binary string) (string, error) {
	if binary == "" {
		v.noBaseline = true
		v.Skip("speed, and all other ratios to the release", "this run has no -baseline")
		return "", nil
	}
	path, err := filepath.Abs(binary)
	if err != nil {
		return "", err
	}
	if _, err := exec.LookPath(path); err != nil {
		return "", fmt.Errorf("-baseline: %w; name the binary of the last release, or pass -baseline= to run without one", err)
	}
	return path, nil
}

// OfRelease records the median ratio of a cost to that of the last release, which must not exceed the factor. The two
// lists hold one value for each repetition. Unless they are equally long and all values are positive, the check fails
// as not measured.
func (v *Verdicts) OfRelease(name string, current, release []float64, factor float64, q Quantity) {
	if v.noBaseline {
		return
	}
	name += " relative to the release"
	if len(current) != len(release) || !measured(current) || !measured(release) {
		v.AtMost(name, math.NaN(), factor, "")
		return
	}
	ratios := make([]float64, len(current))
	for i := range ratios {
		ratios[i] = max(current[i], q.Floor) / max(release[i], q.Floor)
	}
	v.AtMost(name, SpreadOf(ratios).Median, factor, "")
	v.last().Compared = &Compared{Current: SpreadOf(current).Median, Release: SpreadOf(release).Median, Quantity: q}
}

// OnceOfRelease is OfRelease for a single run of each binary.
func (v *Verdicts) OnceOfRelease(name string, current, release float64, q Quantity) {
	v.OfRelease(name, []float64{current}, []float64{release}, Once, q)
}

func measured(values []float64) bool {
	missing := func(value float64) bool { return value <= 0 || math.IsNaN(value) || math.IsInf(value, 0) }
	return len(values) > 0 && !slices.ContainsFunc(values, missing)
}

// InTurn returns the items in the order of one repetition, which is reversed in every second one.
func InTurn[T any](repetition int, items ...T) []T {
	order := slices.Clone(items)
	if repetition%2 == 1 {
		slices.Reverse(order)
	}
	return order
}
