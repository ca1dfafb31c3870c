package measure

import (
	"errors"
	"fmt"
	"io"
	"math"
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
}

// Verdicts are those of one run, in order.
type Verdicts struct {
	All []Verdict `json:"verdicts"`
}

// AtMost records a measurement that must not exceed its goal. NaN means not measured, and fails.
func (v *Verdicts) AtMost(name string, got, goal float64, unit string) {
	v.add(Verdict{Name: name, Got: got, Goal: goal, Unit: unit, Most: true, Met: got <= goal})
}

// AtLeast records a measurement that must reach its goal.
func (v *Verdicts) AtLeast(name string, got, goal float64, unit string) {
	v.add(Verdict{Name: name, Got: got, Goal: goal, Unit: unit, Met: got >= goal})
}

// Explain adds a note to the last verdict, for the case that its goal was missed.
func (v *Verdicts) Explain(note string) { v.All[len(v.All)-1].Note = note }

// add records a verdict. JSON has no NaN, so a missing measurement is stored as -1 and fails.
func (v *Verdicts) add(one Verdict) {
	if math.IsNaN(one.Got) || math.IsInf(one.Got, 0) {
		one.Got, one.Met = -1, false
	}
	v.All = append(v.All, one)
}

func (v Verdict) String() string {
	word := map[bool]string{true: "at most", false: "at least"}[v.Most]
	unit := v.Unit
	if unit != "" {
		unit = " " + unit
	}
	switch {
	case v.Got < 0:
		return fmt.Sprintf("not measured: %s (%s %.4g%s)", v.Name, word, v.Goal, unit)
	case v.Met:
		return fmt.Sprintf("met:     %s: %.4g%s (%s %.4g)", v.Name, v.Got, unit, word, v.Goal)
	}
	note := v.Note
	if note != "" {
		note = "; " + note
	}
	return fmt.Sprintf("NOT MET: %s: %.4g%s (%s %.4g, missed by %.1f %%)%s", v.Name, v.Got, unit, word, v.Goal, 100*math.Abs(v.Got-v.Goal)/v.Goal, note)
}

// Print writes one line per verdict.
func (v *Verdicts) Print(out io.Writer) error {
	for _, one := range v.All {
		if _, err := fmt.Fprintln(out, one); err != nil {
			return err
		}
	}
	return nil
}

// Err returns an error that lists the missed goals, or nil.
func (v *Verdicts) Err() error {
	var errs []error
	for _, one := range v.All {
		if !one.Met {
			errs = append(errs, errors.New(one.String()))
		}
	}
	return errors.Join(errs...)
}
