package gallery

import (
	"fmt"
	"strings"
)

// faults collects validation failures, so that one error can report all of them.
type faults struct {
	kind   Kind
	fields []string
	rules  []string
}

// add records that field (a JSON path) violates a rule.
func (f *faults) add(field, rule string, args ...any) {
	f.fields = append(f.fields, field)
	f.rules = append(f.rules, fmt.Sprintf(rule, args...))
}

// unless records a violation if ok is false.
func (f *faults) unless(ok bool, field, rule string, args ...any) {
	if !ok {
		f.add(field, rule, args...)
	}
}

// err returns nil, or one *Error of f.kind (ErrInvalid by default). Its Field is that of the first violation. Its
// message is the rule, or a list of "field: rule" if there are several.
func (f *faults) err() error {
	if len(f.fields) == 0 {
		return nil
	}
	e := &Error{Kind: ErrInvalid, Field: f.fields[0], Message: f.rules[0]}
	if f.kind != "" {
		e.Kind = f.kind
	}
	if len(f.fields) > 1 {
		all := make([]string, len(f.fields))
		for i := range all {
			all[i] = f.fields[i] + ": " + f.rules[i]
		}
		e.Message = strings.Join(all, "; ")
	}
	return e
}
