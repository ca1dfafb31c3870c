package main

import (
	"encoding/xml"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"text/template"

	"github.com/google/go-cmp/cmp"

	"loggia/testing/bench/measure"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestPagesShowTheStoredResults(t *testing.T) {
	const root = "../../.."
	files, err := generate(os.DirFS(root))
	must(t, err)
	for path, want := range files {
		got, err := os.ReadFile(filepath.Join(root, path))
		must(t, err)
		if diff := cmp.Diff(want, string(got)); diff != "" {
			t.Errorf("%s is outdated; run make figures (-want +got):\n%s", path, diff)
		}
	}
}

// recorded returns a command that replays what a benchmark records.
func recorded(t *testing.T, benchmark func(*measure.Verdicts)) string {
	file := filepath.Join(t.TempDir(), "samples")
	t.Setenv(measure.SamplesVariable, file)
	benchmark(&measure.Verdicts{})
	return "cat '" + file + "' >$" + measure.SamplesVariable
}

func TestSamplesReachTheStoredResults(t *testing.T) {
	command := recorded(t, func(v *measure.Verdicts) {
		measure.Record("pull: s", 1.234567)
		v.Goal("slow", 3, 2, "s")
		v.Goal("fast", 1, 2, "s")
	})
	r, err := measurement{"test", 2, command}.measure()
	must(t, err)
	dir := t.TempDir()
	file := filepath.Join(dir, resultsPath("test"))
	must(t, r.save(file))
	r, err = load(os.DirFS(dir), "test")
	must(t, err)

	want := map[string]series{"pull: s": {1.2346, 1.2346}, "slow": {3, 3}, "fast": {1, 1}}
	if diff := cmp.Diff(want, r.Samples); diff != "" {
		t.Error(diff)
	}
	if got := r.MissedGoals(); !slices.Equal(got, []string{"slow"}) || len(r.FailedChecks) != 0 {
		t.Errorf("missed goals %q, failed checks %q", got, r.FailedChecks)
	}
	if _, err := r.Of("pull: s"); err == nil {
		t.Error("a median of 2 runs can be published")
	}
	if _, err := r.Once("pull: s"); err == nil {
		t.Error("2 runs can be published as a single one")
	}
	for _, pattern := range []string{"^pull", "^nothing"} {
		if _, err := r.Highest(pattern); err == nil {
			t.Errorf("the peak of %q can be published", pattern)
		}
	}
}

func TestFailedRuns(t *testing.T) {
	overLimit := recorded(t, func(v *measure.Verdicts) { v.AtMost("memory", 300, 256, "MiB") })
	r, err := measurement{"test", 1, overLimit + "; false"}.measure()
	if err != nil || len(r.FailedChecks) != 1 || !slices.Equal(r.Samples["memory"], series{300}) {
		t.Errorf("a run above its limit must be kept and marked: %+v, %v", r, err)
	}
	if got, err := r.Once("memory"); got != 300 || err != nil {
		t.Errorf("the single run gave %v, %v, want 300", got, err)
	}
	missedGoal := recorded(t, func(v *measure.Verdicts) { v.Goal("time", 3, 2, "s") })
	for _, command := range []string{missedGoal + "; false", "true"} {
		if _, err := (measurement{"test", 1, command}).measure(); err == nil {
			t.Errorf("%q gave results", command)
		}
	}
	if err := measureAll([]string{"copies", "dance"}); err == nil || !strings.Contains(err.Error(), "choose from") {
		t.Errorf("an unknown name: %v", err)
	}
}

func TestResultsNameTheProductsCommit(t *testing.T) {
	dir := t.TempDir()
	after := func(script string) (string, error) {
		cmd := exec.Command("sh", "-ec", script)
		cmd.Dir = dir
		cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir}
		must(t, cmd.Run())
		return productCommit(dir)
	}
	const commit = "git add .; git -c user.name=test -c user.email=test@example.com commit -m test"
	first, err := after("git init; mkdir node testing; touch node/a.go; " + commit)
	must(t, err)
	if got, err := after("touch node/a_test.go testing/b.go README.md; " + commit); err != nil || got != first {
		t.Errorf("after a change of tests: %q, %v, want %q", got, err, first)
	}
	if _, err := after("echo >node/a.go"); err == nil {
		t.Error("uncommitted code has a commit")
	}
	if got, err := after(commit); err != nil || got == first {
		t.Errorf("after a change of the product: %q, %v", got, err)
	}
}

func TestEachMachineIsNamedOnce(t *testing.T) {
	small, large := measure.Machine{CPUs: 2, Model: "A"}, measure.Machine{CPUs: 8, Model: "B"}
	all := stored{"a": {Machine: small}, "b": {Machine: large}, "c": {Machine: small}}
	if got, want := all.Machines(), "2 cores (A) or 8 cores (B)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestNumbers(t *testing.T) {
	for n, want := range map[number]string{0: "0", 0.84: "0.8", 9.94: "9.9", 9.96: "10", 999.6: "1,000", 4007.2: "4,007"} {
		if n.String() != want {
			t.Errorf("%f prints as %v, want %s", n, n, want)
		}
	}
	if got, err := (series{2, 3, 20}).Over(series{1, 3, 10}); err != nil || got != 2 {
		t.Errorf("the median of the ratios is %v, %v, want 2", got, err)
	}
	if _, err := (series{1, 2}).Over(series{1}); err == nil {
		t.Error("unequal runs were paired")
	}
}

// evenResults has every job of the tables of copies and links, with the value 1.
func evenResults() stored {
	r := &results{Samples: map[string]series{}}
	all := stored{"copies": r, "upgrade": r, "long-links": r, "short-links": r}
	for _, job := range all.CopyJobs() {
		for _, tool := range []string{"loggia", "zstd-pipe", "mc"} {
			r.Samples[tool+", "+job.Name+": s"] = series{1, 1, 1}
			r.Samples[tool+", "+job.Name+": MB"] = series{1, 1, 1}
		}
	}
	for _, l := range all.Links() {
		for _, job := range measure.LinkJobs {
			r.Samples[l.Name+", loggia, "+job.Name+": s"] = series{1, 1, 1}
			r.Samples[l.Name+", s5cmd, "+job.Peer+": s"] = series{1, 1, 1}
		}
	}
	return all
}

func TestAnyJobCanBeTheWorst(t *testing.T) {
	for name := range evenResults()["copies"].Samples {
		if !strings.Contains(name, "loggia") || !strings.HasSuffix(name, ": s") {
			continue
		}
		all := evenResults()
		all["copies"].Samples[name] = series{3, 3, 3}
		if worst, err := all.Worst(); err != nil || worst.Ratio != 3 {
			t.Errorf("%s is slow, but the worst job is %v, %v", name, worst, err)
		}
	}
}

func TestBarsAreProportional(t *testing.T) {
	all := evenResults()
	copies := all["copies"]
	copies.Samples["mc, publish-v1: s"] = series{3, 3, 90}
	copies.Samples["loggia, replicate-v2b: MB"] = series{0.1, 0.1, 0.1}
	text, err := drawChart(all)
	must(t, err)
	var svg struct {
		Labels []string `xml:"g>text"`
		Bars   []struct {
			Width float64 `xml:"width,attr"`
		} `xml:"g>rect"`
	}
	must(t, xml.Unmarshal([]byte(text), &svg))
	if len(svg.Bars) != 10 || svg.Bars[0].Width != 2*svg.Bars[1].Width || svg.Bars[8].Width != 10*svg.Bars[9].Width {
		t.Errorf("the bars are %v", svg.Bars)
	}
	if svg.Labels[1] != "4.0 s" || svg.Labels[11] != "0.1 MB" {
		t.Errorf("the labels are %q", svg.Labels)
	}
	delete(copies.Samples, "zstd-pipe, publish-v1: s")
	if _, err := drawChart(all); err == nil {
		t.Error("a chart was drawn without the pipe")
	}
}

func TestOnlyBlocksAreReplaced(t *testing.T) {
	templates := template.Must(template.New("a").Parse("new"))
	start := blockStart + "a -->"
	got, err := fillBlocks("before"+start+"old"+blockEnd+"after", templates, nil)
	if want := "before" + start + "\n\nnew\n\n" + blockEnd + "after"; err != nil || got != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
	for _, page := range []string{start + "prose" + start + blockEnd, blockStart + "unknown -->" + blockEnd} {
		if _, err := fillBlocks(page, templates, nil); err == nil {
			t.Errorf("%q was accepted", page)
		}
	}
}
