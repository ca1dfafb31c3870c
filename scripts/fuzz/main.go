// Command fuzz runs fuzz targets of the repository one after the other, a subset that changes daily.
//
//	fuzz [-time 10s] [-build 10s] [-total 6m] [-seed 20250131]
//
// The seed, by default the UTC date, determines the order of the targets. Each day starts after the targets planned for
// the day before, so that all targets run eventually. The three times determine only the number of targets: if builds take
// longer than -build, the run takes longer than -total. The exit code is 1 if a target failed or was not fuzzed, and a
// failing input is in the usual `go test -fuzz` directory.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"regexp"
	"strconv"
	"time"
)

func main() {
	each := flag.Duration("time", 10*time.Second, "time of a target")
	total := flag.Duration("total", 6*time.Minute, "planned time of all targets together")
	build := flag.Duration("build", 10*time.Second, "of total, what building a target takes")
	seed := flag.String("seed", "", "date (YYYYMMDD) that chooses the targets; default: today, or LOGGIA_SEED")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, *each, *build, *total, *seed); err != nil {
		fmt.Fprintln(os.Stderr, "fuzz:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, each, build, total time.Duration, seed string) error {
	if each <= 0 || build < 0 || total < each+build {
		return fmt.Errorf("total %s is less than one target's %s", total, each+build)
	}
	if seed == "" {
		seed = os.Getenv("LOGGIA_SEED")
	}
	if seed == "" {
		seed = time.Now().UTC().Format("20060102")
	}
	all, err := find(".")
	if err != nil || len(all) == 0 {
		return errors.Join(err, fmt.Errorf("found %d targets", len(all)))
	}
	day, err := dayOf(seed)
	if err != nil {
		return err
	}
	turn := choose(all, int(total/(each+build)), day)
	fmt.Printf("covered: %d of %d targets for %s each, seed %s\n", len(turn), len(all), each, seed)
	var errs []error
	for _, t := range turn {
		if err := t.run(ctx, each); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", t, err))
		}
	}
	return errors.Join(errs...)
}

// dayOf converts a seed to a day number. A seed that is not a date is used as a number.
func dayOf(seed string) (int, error) {
	if date, err := time.Parse("20060102", seed); err == nil && date.Unix() >= 0 {
		return int(date.Unix() / (24 * 60 * 60)), nil
	}
	n, err := strconv.ParseUint(seed, 0, 32)
	if err != nil {
		return 0, fmt.Errorf("seed %q: want a date (YYYYMMDD) or a number", seed)
	}
	return int(n), nil
}

func (t target) run(ctx context.Context, each time.Duration) error {
	fmt.Printf("%s\n", t)
	// By default, minimizing an interesting input takes a minute.
	cmd := exec.CommandContext(ctx, "go", "test", "-tags=full", "-vet=off", "-run=^$", "-fuzz=^"+t.name+"$",
		"-fuzztime="+each.String(), "-fuzzminimizetime=10x", t.pkg)
	out, err := cmd.CombinedOutput()
	if err == nil || onlyTimedOut(out) {
		err = checkFuzzed(out)
	}
	if err != nil {
		fmt.Printf("%s", out)
	}
	return err
}

// checkFuzzed fails if a run tried no new input. go test also passes if the target is skipped, is not in the build, or
// spends its time on the inputs that it already has.
func checkFuzzed(out []byte) error {
	if !bytes.Contains(out, []byte(", execs: ")) { // printed once the known inputs are done
		return errors.New("no new input was tried; check that the target runs, or raise -time")
	}
	return nil
}

// onlyTimedOut reports whether a target failed only because its time ended. Before Go 1.27, the coordinator sometimes reports
// the -fuzztime deadline as a failure (go.dev/issue/75804). A real finding always names its input file.
func onlyTimedOut(out []byte) bool {
	return deadline.Match(out) && !bytes.Contains(out, []byte("Failing input")) && !bytes.Contains(out, []byte("panic:"))
}

// deadline is the only failure message of such a run.
var deadline = regexp.MustCompile(`(?m)^--- FAIL: Fuzz\w+ \([\d.]+s\)\n    context deadline exceeded\nFAIL$`)
