// Package template implements the ARM template language: its JSON dialect, expressions, parameter types and loops.
// It does no I/O. Package deploy applies the resources that it yields.
//
// A value is nil, bool, int64, json.Number (any other number), string, []any or Object, or one of these
// wrapped as a secret. Values are shared and never modified.
// Inside the package, errors travel as panics; each exported function recovers them.
package template
