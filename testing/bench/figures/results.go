package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"

	"loggia/testing/bench/measure"
)

// minRuns is the least number of samples behind a published figure.
const minRuns = 3

// results are the stored samples of one measurement.
type results struct {
	Command      string             `json:"command"`
	Commit       string             `json:"commit"`
	Date         string             `json:"date"`
	Machine      measure.Machine    `json:"machine"`
	FailedChecks []string           `json:"failedChecks,omitempty"`
	Goals        map[string]float64 `json:"goals,omitempty"` // maximums, by the name of their samples
	Samples      map[string]series  `json:"samples"`
}

func resultsPath(name string) string { return "testing/bench/figures/results/" + name + ".json" }

func load(repository fs.FS, name string) (*results, error) {
	text, err := fs.ReadFile(repository, resultsPath(name))
	if err != nil {
		return nil, err
	}
	var r results
	if err := json.Unmarshal(text, &r); err != nil {
		return nil, fmt.Errorf("%s: %w", resultsPath(name), err)
	}
	return &r, nil
}

var numberList = regexp.MustCompile(`\[\n[\s\d.,e+-]+\]`)

// save writes each series on one line, so that a diff shows which figures changed.
func (r *results) save(path string) error {
	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	text = numberList.ReplaceAllFunc(text, func(list []byte) []byte { return bytes.Join(bytes.Fields(list), []byte(" ")) })
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, append(text, '\n'), 0o644)
}

func (r *results) add(s measure.Sample) {
	if v := s.Verdict; v != nil {
		if !v.Met && !v.Advisory {
			r.FailedChecks = append(r.FailedChecks, v.String())
		}
		if v.Got < 0 { // not measured
			return
		}
		if v.Advisory {
			if r.Goals == nil {
				r.Goals = map[string]float64{}
			}
			r.Goals[s.Name] = v.Goal
		}
	}
	rounded, _ := strconv.ParseFloat(fmt.Sprintf("%.5g", s.Value), 64) // a formatted number always parses
	r.Samples[s.Name] = append(r.Samples[s.Name], rounded)
}

func readSamples(path string) (samples []measure.Sample, err error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for line := range bytes.Lines(text) {
		var s measure.Sample
		if err := json.Unmarshal(line, &s); err != nil {
			return nil, err
		}
		samples = append(samples, s)
	}
	return samples, err
}

// Of returns the samples of a figure, whose name it formats. It fails if there are too few to publish.
func (r *results) Of(format string, args ...any) (series, error) {
	name := fmt.Sprintf(format, args...)
	if n := len(r.Samples[name]); n < minRuns {
		return nil, fmt.Errorf("%q has %d samples from %s, and needs %d", name, n, r.Command, minRuns)
	}
	return r.Samples[name], nil
}

// Once returns the sample of a figure whose measurement is too long to repeat. The page must call it a single run.
func (r *results) Once(format string, args ...any) (number, error) {
	name := fmt.Sprintf(format, args...)
	if n := len(r.Samples[name]); n != 1 {
		return 0, fmt.Errorf("%q has %d samples from %s, and needs exactly 1", name, n, r.Command)
	}
	return number(r.Samples[name][0]), nil
}

// Highest returns the highest sample of all figures whose names match a regular expression.
func (r *results) Highest(pattern string) (number, error) {
	matcher, err := regexp.Compile(pattern)
	if err != nil {
		return 0, err
	}
	var all series
	for name := range r.Samples {
		if !matcher.MatchString(name) {
			continue
		}
		s, err := r.Of("%s", name)
		if err != nil {
			return 0, err
		}
		all = append(all, s...)
	}
	if len(all) == 0 {
		return 0, fmt.Errorf("no figure from %s matches %q", r.Command, pattern)
	}
	return number(slices.Max(all)), nil
}

// MissedGoals names the goals that the medians exceed.
func (r *results) MissedGoals() (names []string) {
	for name, goal := range r.Goals {
		if float64(r.Samples[name].Median()) > goal {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
