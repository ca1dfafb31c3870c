// Command mutation injects one bug at a time and runs the tests that cover the code, which must fail. The bugs are
// listed in bugs.go and applied with the compiler's -overlay flag, so the source files stay unchanged.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

func main() {
	only := flag.String("only", "", "run only the bugs whose name contains this text")
	unbiased := flag.Bool("unbiased", false, "report which bugs the simulation finds without a bias, instead of running their tests")
	seeds := flag.Int("seeds", 10, "with -unbiased: the number of seeds of each simulation")
	part := flag.String("part", "1/1", "run only this share of the bugs, such as 2/3 for the second of three")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	selected := slices.DeleteFunc(bugs, func(b bug) bool { return !strings.Contains(b.name, *only) })
	selected, err := share(selected, *part)
	switch {
	case err != nil:
	case len(selected) == 0:
		err = fmt.Errorf("-only %q: no bug's name contains this text; see testing/mutation/bugs.go", *only)
	case *seeds < 1:
		err = fmt.Errorf("-seeds %d: must be at least 1", *seeds)
	case *unbiased:
		err = reportUnbiased(ctx, selected, *seeds)
	default:
		err = run(ctx, selected)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "planted:", err)
		os.Exit(1)
	}
}

// share returns every nth bug for a part "i/n", so that the slow bugs of one kind spread over all parts.
func share(all []bug, part string) (selected []bug, _ error) {
	var number, parts int
	if _, err := fmt.Sscanf(part, "%d/%d\n", &number, &parts); err != nil || number < 1 || number > parts {
		return nil, fmt.Errorf("-part %q: give a part and the number of parts, such as 2/3", part)
	}
	for i := number - 1; i < len(all); i += parts {
		selected = append(selected, all[i])
	}
	return selected, nil
}

func run(ctx context.Context, selected []bug) error {
	missed := 0
	for _, b := range selected {
		began := time.Now()
		test, err := b.caughtBy(ctx)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		verdict := "caught"
		if test == "" {
			verdict = "MISSED"
			missed++
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
		}
		fmt.Printf("%-7s %-4s %5.1f s  %s (%s)\n", verdict, b.rule, time.Since(began).Seconds(), b.name, strings.TrimSpace(b.pkg+" "+test))
	}
	fmt.Printf("%d bugs planted, %d missed\n", len(selected), missed)
	if missed > 0 {
		return errors.New("not every planted bug was caught")
	}
	return nil
}

// mutatedSource returns the file with the bug applied. The quoted code must occur exactly once, so a change to that
// code requires an update of the bug.
func (b *bug) mutatedSource(root string) ([]byte, error) {
	source, err := os.ReadFile(filepath.Join(root, b.file))
	if err != nil {
		return nil, err
	}
	if n := strings.Count(string(source), b.right); n != 1 {
		return nil, fmt.Errorf("%s holds %q %d times, not once", b.file, b.right, n)
	}
	return []byte(strings.Replace(string(source), b.right, b.wrong, 1)), nil
}

// caughtBy runs the bug's tests with the bug applied, and returns the first that fails, or "" if all pass.
func (b *bug) caughtBy(ctx context.Context) (string, error) {
	var env []string
	if b.violates != "" {
		env = []string{"LOGGIA_SEED=1", "LOGGIA_SEEDS=30", "LOGGIA_STEPS=40", "LOGGIA_OFTEN=" + b.often}
	}
	out, failed, err := b.goTest(ctx, env, "-timeout=10m", "-run", b.tests, "./"+b.pkg)
	switch {
	case err != nil:
		return "", err
	case failed:
		return b.failedTest(out)
	case !ran(out):
		return "", fmt.Errorf("%s has no test %s", b.pkg, b.tests)
	}
	return "", nil
}

// goTest runs go test with the bug applied, until the first failure. It returns the output and whether the run failed.
func (b *bug) goTest(ctx context.Context, env []string, args ...string) (out string, failed bool, _ error) {
	dir, err := os.MkdirTemp("", "planted-")
	if err != nil {
		return "", false, err
	}
	defer os.RemoveAll(dir)
	overlay, err := b.writeOverlay(dir)
	if err != nil {
		return "", false, err
	}
	cmd := exec.CommandContext(ctx, "go", append([]string{"test", "-tags=full", "-vet=off", "-count=1", "-failfast"}, args...)...)
	cmd.Env = append(os.Environ(), "GOFLAGS="+os.Getenv("GOFLAGS")+" -overlay="+overlay) // also for the program that a test builds
	cmd.Env = append(cmd.Env, env...)
	output, err := cmd.CombinedOutput()
	if ctx.Err() != nil {
		return "", false, ctx.Err()
	}
	if errors.As(err, new(*exec.ExitError)) {
		return string(output), true, nil
	}
	return string(output), false, err
}

// writeOverlay writes the mutated source into dir, and returns the file to pass to the compiler's -overlay flag.
func (b *bug) writeOverlay(dir string) (string, error) {
	source, err := b.mutatedSource(".")
	if err != nil {
		return "", err
	}
	right, err := filepath.Abs(b.file)
	if err != nil {
		return "", err
	}
	wrong, overlay := filepath.Join(dir, "broken.go"), filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(wrong, source, 0o600); err != nil {
		return "", err
	}
	text, err := json.Marshal(map[string]map[string]string{"Replace": {right: wrong}})
	if err != nil {
		return "", err
	}
	return overlay, os.WriteFile(overlay, text, 0o600)
}

// failedTest reads the output of a failed run. A build failure or a timeout is an error, since it says nothing about the bug.
func (b *bug) failedTest(out string) (string, error) {
	test := regexp.MustCompile(`--- FAIL: (\S+)`).FindStringSubmatch(out)
	switch {
	case b.violates != "" && !regexp.MustCompile("violated: .*("+b.violates+")").MatchString(out):
		return "", fmt.Errorf("the simulation failed, but not with %q:\n%s", b.violates, out)
	case test != nil:
		return test[1], nil
	case strings.Contains(out, "panic: ") && !strings.Contains(out, "panic: test timed out"):
		return "panic", nil
	}
	return "", fmt.Errorf("no test failed:\n%s", out)
}

// ran reports whether any package had a test to run.
func ran(out string) bool {
	for line := range strings.Lines(out) {
		if strings.HasPrefix(line, "ok") && !strings.Contains(line, "no tests to run") {
			return true
		}
	}
	return false
}
