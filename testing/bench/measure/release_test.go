package measure

import (
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func printed(t *testing.T, v *Verdicts) string {
	t.Helper()
	var out strings.Builder
	if err := v.Print(&out); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestRatioToTheReleaseDecides(t *testing.T) {
	const met, missed, missing = "met:", "NOT MET:", "not measured:"
	for name, c := range map[string]struct {
		current, release []float64
		want             string
	}{
		"equal":                      {[]float64{8}, []float64{8}, met},
		"faster":                     {[]float64{2}, []float64{8}, met},
		"at the tolerance":           {[]float64{10}, []float64{8}, met},
		"slower":                     {[]float64{10.1}, []float64{8}, missed},
		"one outlier":                {[]float64{8, 30, 8}, []float64{8, 8, 8}, met},
		"slower in most repetitions": {[]float64{11, 8, 11}, []float64{8, 8, 8}, missed},
		"drift within one pair":      {[]float64{8, 16, 16}, []float64{8, 8, 16}, met},
		"below the floor":            {[]float64{0.4}, []float64{0.01}, met},
		"from below the floor":       {[]float64{0.7}, []float64{0.01}, missed},
		"release did not run":        {[]float64{8}, nil, missing},
		"release lacks a repetition": {[]float64{8, 8}, []float64{8}, missing},
		"release has no result":      {[]float64{0.1}, []float64{0}, missing},
		"release failed once":        {[]float64{8, 8, 8}, []float64{8, math.NaN(), 8}, missing},
		"release never ended":        {[]float64{8}, []float64{math.Inf(1)}, missing},
		"this build has no result":   {[]float64{0}, []float64{8}, missing},
		"neither ran":                {nil, nil, missing},
	} {
		t.Run(name, func(t *testing.T) {
			var v Verdicts
			v.OfRelease("time", c.current, c.release, Repeated, Seconds)
			if got := printed(t, &v); !strings.HasPrefix(got, c.want) {
				t.Errorf("printed %q, want %q", got, c.want)
			}
			if err := v.Err(); (err == nil) != (c.want == met) {
				t.Errorf("the run's error is %v", err)
			}
			if err := WriteJSON(filepath.Join(t.TempDir(), "v.json"), v); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestMissedGoalIsPrintedAndDoesNotFail(t *testing.T) {
	var v Verdicts
	v.Goal("idle", 9, 10, "%")
	v.Goal("move", 3, 2, "ms")
	v.Goal("restic", math.NaN(), 1, "")
	if err := v.Err(); err != nil {
		t.Error(err)
	}
	got := printed(t, &v)
	for _, want := range []string{"goal met: idle", "goal missed: move: 3 ms (at most 2,", "goal not measured: restic"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in:\n%s", want, got)
		}
	}
}

func TestWithoutBaselineOnlyLimitsAreJudged(t *testing.T) {
	var v Verdicts
	if path, err := v.UseBaseline(""); path != "" || err != nil {
		t.Fatal(path, err)
	}
	v.OnceOfRelease("time", 8, 0, Seconds)
	if got := printed(t, &v); !strings.HasPrefix(got, "NOT JUDGED: speed") || v.Err() != nil {
		t.Errorf("printed %q, and the run's error is %v", got, v.Err())
	}
	v.AtMost("failed requests", 1, 0, "")
	if v.Err() == nil {
		t.Error("a broken limit passed")
	}
}

func TestBaselineMustBeAProgram(t *testing.T) {
	var v Verdicts
	for _, bad := range []string{filepath.Join(t.TempDir(), "absent"), t.TempDir()} {
		if _, err := v.UseBaseline(bad); err == nil {
			t.Errorf("accepted %s", bad)
		}
	}
	if path, err := v.UseBaseline(os.Args[0]); err != nil || !filepath.IsAbs(path) {
		t.Error(path, err)
	}
}

func TestBinariesTakeTurns(t *testing.T) {
	var got []string
	for repetition := range 3 {
		got = append(got, InTurn(repetition, "new", "old")...)
	}
	if want := []string{"new", "old", "old", "new", "new", "old"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
