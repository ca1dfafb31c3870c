// Package remedy lets a message carry the settings and steps that it advises as values, so that a command can name its
// flags and the Go SDK its options.
package remedy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Words say how a front end names terms. A missing term has the words of the command line.
type Words map[Term]string

// Phrase is a text that depends on the front end.
type Phrase interface {
	In(Words) string
}

// Term is a setting or a step. Its value is what the command line calls it. Pass it to Errorf, clierr.Usagef or a
// progress.Log as the argument of a %s.
type Term string

func (t Term) In(w Words) string { return cmp.Or(w[t], string(t)) }

// With fills in a term that has formatting verbs.
func (t Term) With(values ...any) Phrase { return filledTerm{t, values} }

type filledTerm struct {
	term   Term
	values []any
}

func (f filledTerm) In(w Words) string { return fmt.Sprintf(f.term.In(w), f.values...) }

func (f filledTerm) String() string { return f.In(nil) }

// Message is an error that keeps its arguments. Error uses the words of the command line.
type Message struct {
	formatted error
	format    string
	args      []any
}

// Errorf is fmt.Errorf for a message with terms among its arguments.
func Errorf(format string, args ...any) error { return Newf(format, args...) }

// Newf is Errorf for a message that becomes a part of another error.
func Newf(format string, args ...any) *Message {
	return &Message{fmt.Errorf(format, args...), format, args}
}

func (m *Message) Error() string { return m.formatted.Error() }

func (m *Message) Unwrap() error { return m.formatted }

func (m *Message) In(w Words) string { return w.Sprintf(m.format, m.args...) }

// Carry marks an error of another type whose text ends with advice, or has only fixed text after it.
func Carry(err error, advice Phrase) error { return &carrier{err, advice} }

type carrier struct {
	error
	advice Phrase
}

func (c *carrier) Unwrap() error { return c.error }

func (c *carrier) In(w Words) string { return splice(c.Error(), c.advice.In(nil), c.advice.In(w)) }

// Carried returns the term that Carry has attached to err, or "".
func Carried(err error) Term {
	c, ok := errors.AsType[*carrier](err)
	if !ok {
		return ""
	}
	term, _ := c.advice.(Term)
	return term
}

// Sprintf formats a message, and puts the phrases and errors among args into these words.
func (w Words) Sprintf(format string, args ...any) string {
	worded := slices.Clone(args)
	for i, arg := range args {
		switch arg := arg.(type) {
		case error:
			worded[i] = errors.New(w.Text(arg))
		case Phrase:
			worded[i] = arg.In(w)
		}
	}
	return fmt.Errorf(format, worded...).Error()
}

// Text returns the message of err in these words. What other errors have wrapped around a phrase stays as it is.
func (w Words) Text(err error) string {
	var causes []error
	switch err := err.(type) {
	case Phrase:
		return err.In(w)
	case interface{ Unwrap() error }:
		causes = append(causes, err.Unwrap())
	case interface{ Unwrap() []error }:
		causes = err.Unwrap()
	}
	text := err.Error()
	for _, cause := range causes {
		if cause != nil {
			text = splice(text, cause.Error(), w.Text(cause))
		}
	}
	return text
}

// splice replaces the part that text was built from. A wrapper puts its own words first, so the last match counts.
func splice(text, part, worded string) string {
	at := strings.LastIndex(text, part)
	if at < 0 {
		return text
	}
	return text[:at] + worded + text[at+len(part):]
}
