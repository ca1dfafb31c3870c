package measure

import (
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
)

// Verdict compares one measurement with its goal.
type Verdict struct {
	Name string  `json:"name"`
	Got  float64 `json:"got"`
	Goal float64 `json:"goal"`
	Unit string  `json:"unit,omitempty"`
	Most bool    `json:"atMost"` // Goal is a maximum; otherwise a minimum
	Met  bool    `json:"met"`
	Note string  `json:"note,omitempty"` // explains a missed goal

	Advisory bool      `json:"advisory,omitempty"` // it does not decide whether the run fails
	Compared *Compared `json:"compared,omitempty"` // set if Got is a ratio to the last release
}

// Verdicts are those of one run, in order.
type Verdicts struct {
	All       []Verdict `json:"verdicts"`
	NotJudged []string  `json:"notJudged,omitempty"` // what was left out, and why

	noBaseline bool
}

// AtMost records a measurement that must not exceed its goal on any machine. NaN means not measured, and fails.
func (v *Verdicts) AtMost(name string, got, goal float64, unit string) {
	v.add(Verdict{Name: name, Got: got, Goal: goal, Unit: unit, Most: true, Met: got <= goal})
}

// AtLeast records a measurement that must reach its goal.
func (v *Verdicts) AtLeast(name string, got, goal float64, unit string) {
	v.add(Verdict{Name: name, Got: got, Goal: goal, Unit: unit, Met: got >= goal})
}

// Goal records a measurement that depends on the machine. Its maximum is reported as met or missed, and never fails
// the run.
func (v *Verdicts) Goal(name string, got, goal float64, unit string) {
	v.add(Verdict{Name: name, Got: got, Goal: goal, Unit: unit, Most: true, Met: got <= goal, Advisory: true})
}

// Skip records that something was not judged.
func (v *Verdicts) Skip(what, why string) { v.NotJudged = append(v.NotJudged, what+": "+why) }

// Explain adds a note to the last verdict, for the case that its goal was missed.
func (v *Verdicts) Explain(note string) { v.last().Note = note }

func (v *Verdicts) last() *Verdict { return &v.All[len(v.All)-1] }

// add records a verdict. JSON has no NaN, so a missing measurement is stored as -1 and fails.
func (v *Verdicts) add(one Verdict) {
	if math.IsNaN(one.Got) || math.IsInf(one.Got, 0) {
		one.Got, one.Met = -1, false
	}
	v.All = append(v.All, one)
	record(Sample{Name: one.Name, Value: one.Got, Verdict: &one})
}

func (v Verdict) String() string {
	word := map[bool]string{true: "at most", false: "at least"}[v.Most]
	unit := v.Unit
	if unit != "" {
		unit = " " + unit
	}
	met, missed := "met:    ", "NOT MET:"
	missing := "not measured:"
	if v.Advisory {
		met, missed = "goal met:", "goal missed:"
		missing = "goal not measured:"
	}
	var note string
	if v.Compared != nil {
		note = "; " + v.Compared.String()
	}
	switch {
	case v.Got < 0:
		return fmt.Sprintf("%s %s (%s %.4g%s)", missing, v.Name, word, v.Goal, unit)
	case v.Met:
		return fmt.Sprintf("%s %s: %.4g%s (%s %.4g)%s", met, v.Name, v.Got, unit, word, v.Goal, note)
	}
	if v.Note != "" {
		note += "; " + v.Note
	}
	excess := 100 * math.Abs(v.Got-v.Goal) / v.Goal
	return fmt.Sprintf("%s %s: %.4g%s (%s %.4g, missed by %.1f %%)%s", missed, v.Name, v.Got, unit, word, v.Goal, excess, note)
}

// Print writes one line per verdict, with the advisory ones first, and then what was not judged.
func (v *Verdicts) Print(out io.Writer) error {
	var goals, checks strings.Builder
	for _, one := range v.All {
		if one.Advisory {
			fmt.Fprintln(&goals, one)
		} else {
			fmt.Fprintln(&checks, one)
		}
	}
	for _, skipped := range v.NotJudged {
		fmt.Fprintln(&checks, "NOT JUDGED:", skipped)
	}
	_, err := io.WriteString(out, goals.String()+checks.String())
	return err
}

// Err returns an error that lists the failed checks, or nil.
func (v *Verdicts) Err() error {
	var errs []error
	for _, one := range v.All {
		if !one.Met && !one.Advisory {
			errs = append(errs, errors.New(one.String()))
		}
	}
	return errors.Join(errs...)
}
