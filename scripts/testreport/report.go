package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// event is a line of `go test -json` (see `go doc test2json`) or of the build before it.
type event struct {
	Action      string
	Package     string
	Test        string
	ImportPath  string // of a build
	Output      string
	Elapsed     float64 // seconds
	FailedBuild string
}

// key names a test, or with an empty test its package.
type key struct{ pkg, test string }

// report counts tests, including subtests.
type report struct {
	w                       io.Writer
	output                  map[key]excerpt // of running tests
	failedIn                map[string]int  // failed tests of each running package
	bad                     []string        // names of failures and skips, in order
	ended                   []event         // the last event of each top-level test
	results                 map[key]results // over all runs of each test
	passed, failed, skipped int
}

func newReport(w io.Writer) *report {
	return &report{w: w, output: map[key]excerpt{}, failedIn: map[string]int{}, results: map[key]results{}}
}

// good reports whether at least one test ran and all passed.
func (r *report) good() bool { return r.passed > 0 && r.failed == 0 && r.skipped == 0 }

// read processes events until the input ends. Other lines are printed unchanged.
func (r *report) read(in *bufio.Reader) error {
	for {
		line, err := in.ReadBytes('\n')
		if len(line) > 0 {
			var e event
			if json.Unmarshal(line, &e) == nil && e.Action != "" {
				r.event(e)
			} else {
				r.print("%s\n", strings.TrimRight(string(line), "\n"))
			}
		}
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

func (r *report) event(e event) {
	k := key{e.Package, e.Test}
	switch e.Action {
	case "output":
		output := r.output[k]
		output.add(e.Output)
		r.output[k] = output
	case "build-output":
		r.print("%s", e.Output)
	case "pass", "fail", "skip":
		if e.Test == "" {
			r.packageDone(k, e)
		} else {
			r.testDone(k, e)
		}
		delete(r.output, k)
	}
}

func (r *report) testDone(k key, e event) {
	if !strings.Contains(e.Test, "/") {
		r.ended = append(r.ended, e)
	}
	r.count(k, e.Action == "pass")
	switch e.Action {
	case "pass":
		r.passed++
		return
	case "fail":
		r.failed++
		r.failedIn[k.pkg]++
	case "skip":
		r.skipped++
	}
	r.bad = append(r.bad, fmt.Sprintf("%s %s %s", e.Action, k.pkg, k.test))
	r.print("%s", r.output[k])
}

// packageDone prints a package's result. A package that failed without a failed test (a build error, a panic outside a
// test, or a timeout) counts as one failure.
func (r *report) packageDone(k key, e event) {
	if e.Action == "skip" {
		return // it has no tests
	}
	crashed := e.Action == "fail" && r.failedIn[k.pkg] == 0
	delete(r.failedIn, k.pkg)
	r.count(k, !crashed)
	if crashed {
		r.failed++
		r.bad = append(r.bad, "fail "+k.pkg)
		for other, output := range r.output { // tests that were still running
			if other.pkg == k.pkg && other.test != "" {
				r.print("%s", output)
				if output.cause != "" {
					r.bad = append(r.bad, fmt.Sprintf("fail %s %s: %s", k.pkg, other.test, output.cause))
				}
			}
		}
		r.print("%s", r.output[k])
	}
	maps.DeleteFunc(r.output, func(other key, _ excerpt) bool { return other.pkg == k.pkg && other.test != "" }) // for a later run
	took := fmt.Sprintf("%.1fs", e.Elapsed)
	if strings.Contains(r.output[k].String(), "\t(cached)") {
		took = "(cached)"
	}
	r.print("%-4s %s %s\n", e.Action, k.pkg, took)
}

// times returns a line for each top-level test, the slowest first. A cached test has the time of its last run.
func (r *report) times() (lines []byte) {
	slices.SortStableFunc(r.ended, func(a, b event) int { return cmp.Compare(b.Elapsed, a.Elapsed) })
	for _, e := range r.ended {
		lines = fmt.Appendf(lines, "%7.2f %s %s\n", e.Elapsed, e.Package, e.Test)
	}
	return lines
}

// finish prints the totals.
func (r *report) finish() {
	slices.Sort(r.bad)
	for _, line := range append(slices.Compact(r.bad), r.unstable()...) {
		r.print("%s\n", line)
	}
	if r.passed+r.failed+r.skipped == 0 {
		r.print("no test ran\n")
	}
	r.print("%d passed, %d failed, %d skipped\n", r.passed, r.failed, r.skipped)
}

func (r *report) print(format string, args ...any) { fmt.Fprintf(r.w, format, args...) }
