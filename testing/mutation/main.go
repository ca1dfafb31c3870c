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
	"strings"
	"time"
)

func main() {
	only := flag.String("only", "", "run only the bugs whose name contains this text")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, *only); err != nil {
		fmt.Fprintln(os.Stderr, "planted:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, only string) error {
	missed, tried := 0, 0
	for _, b := range bugs {
		if !strings.Contains(b.name, only) {
			continue
		}
		tried++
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
	fmt.Printf("%d bugs planted, %d missed\n", tried, missed)
	if missed > 0 || tried == 0 {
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
	dir, err := os.MkdirTemp("", "planted-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir)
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
	if err := os.WriteFile(overlay, text, 0o600); err != nil {
		return "", err
	}
	cmd := exec.CommandContext(ctx, "go", "test", "-tags=full", "-vet=off", "-count=1", "-failfast", "-timeout=10m", "-run", b.tests, "./"+b.pkg)
	cmd.Env = append(os.Environ(), "GOFLAGS="+os.Getenv("GOFLAGS")+" -overlay="+overlay) // also for the program that a test builds
	if b.violates != "" {
		cmd.Env = append(cmd.Env, "LOGGIA_SEED=1", "LOGGIA_SEEDS=30", "LOGGIA_STEPS=40", "LOGGIA_OFTEN="+b.often)
	}
	out, err := cmd.CombinedOutput()
	var failed *exec.ExitError
	switch {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case err == nil && !ran(string(out)):
		return "", fmt.Errorf("%s has no test %s", b.pkg, b.tests)
	case err == nil:
		return "", nil
	case !errors.As(err, &failed):
		return "", err
	}
	return b.failedTest(string(out))
}

// failedTest reads the output of a failed run. A build failure or a timeout is an error, since it says nothing about the bug.
func (b *bug) failedTest(out string) (string, error) {
	test := regexp.MustCompile(`--- FAIL: (\S+)`).FindStringSubmatch(out)
	switch {
	case b.violates != "" && !regexp.MustCompile("violated: .*"+regexp.QuoteMeta(b.violates)).MatchString(out):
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
