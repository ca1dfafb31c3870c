package main

import (
	"path/filepath"
	"slices"
	"testing"

	"loggia/testing/bench/measure"
)

func TestJobsFollowTheirDependencies(t *testing.T) {
	names := jobNames()
	for i, j := range allJobs {
		for _, n := range j.needs {
			if at := slices.Index(names, n); at < 0 || at >= i {
				t.Errorf("%s needs %s, which stands at %d", j.Name, n, at)
			}
		}
		for _, name := range j.only {
			if !slices.Contains(toolNames(), name) {
				t.Errorf("%s is for %s, which is no tool", j.Name, name)
			}
		}
	}
}

func TestChooseJobs(t *testing.T) {
	got, err := chooseJobs("replicate-v2")
	if err != nil || len(got) != 4 {
		t.Errorf("got %+v, %v, want both publishes and both replications", got, err)
	}
	if _, err := chooseJobs("dance"); err == nil {
		t.Error("chose a job that is not there")
	}
}

func TestRatio(t *testing.T) {
	var b bench
	mine := []result{{Rep: 0, Stored: 10}, {Rep: 1, Stored: 30}}
	other := []result{{Rep: 1, Stored: 10}, {Rep: 0, Stored: 10}, {Rep: 2, Stored: 1}}
	if got := b.ratio(mine, other, func(r result) float64 { return float64(r.Stored) }); got.Min != 1 || got.Max != 3 {
		t.Errorf("got %+v, want 1 to 3", got)
	}
}

// A run can continue from the results of an earlier one.
func TestEarlierRepetitionsCount(t *testing.T) {
	old := bench{Store: "minio", Results: []result{{Tool: "loggia", Job: publish, Rep: 0}, {Tool: "loggia", Job: publish, Rep: 1}}}
	file := filepath.Join(t.TempDir(), "old.json")
	if err := measure.WriteJSON(file, &old); err != nil {
		t.Fatal(err)
	}
	b := bench{Store: "minio"}
	if done, err := b.add(file); err != nil || done != 2 || len(b.of(publish, "loggia")) != 2 {
		t.Errorf("%d, %v: %+v", done, err, b.Results)
	}
	other := bench{Store: "versitygw"}
	if _, err := other.add(file); err == nil {
		t.Error("repetitions on another kind of store were taken in")
	}
}

func TestGrown(t *testing.T) {
	b := bench{Results: []result{
		{Tool: loggia, Job: "publish-v1", Rep: 0, Stored: 7},
		{Tool: loggia, Job: "publish-v1", Rep: 1, Stored: 10},
		{Tool: "mc", Job: "publish-v1", Rep: 1, Stored: 99},
		{Tool: loggia, Job: "replicate-v1", Rep: 1, Stored: 11},
		{Tool: loggia, Job: "publish-rand", Rep: 1, Stored: 30},
		{Tool: loggia, Job: "publish-solid", Rep: 1, Stored: 50},
	}}
	if first, later := b.grown(b.Results[1]), b.grown(b.Results[4]); first != 10 || later != 20 {
		t.Errorf("got %v and %v, want 10 and 20", first, later)
	}
}

func TestBothBuildsAreComparedWithoutOtherTools(t *testing.T) {
	b := bench{Loggia: "new", baseline: "old", Tools: map[string]string{loggia: ""}, tools: []tool{{Name: loggia}, {Name: "mc"}},
		Results: []result{{Tool: loggia, Stored: 20}, {Tool: loggiaAlone, Stored: 11}, {Tool: release, Stored: 10}}}
	own, old := solo{loggiaAlone, "new"}, solo{release, "old"}
	if first, second := b.solos(0), b.solos(1); !slices.Equal(first, []solo{own, old}) || !slices.Equal(second, []solo{old, own}) {
		t.Errorf("the repetitions run %v and %v", first, second)
	}
	b.ofRelease("", "size", func(r result) float64 { return float64(r.Stored) }, measure.Repeated, measure.Megabytes)
	if got := b.All[0].Got; got != 1.1 {
		t.Errorf("the ratio to the release is %v, want 1.1", got)
	}
}
