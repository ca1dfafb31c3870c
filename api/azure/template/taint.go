package template

import (
	"fmt"
	"io"
	"strings"
)

// secret wraps a value of a secure type, or one that derives from such a value. It can stand anywhere in a value, and
// covers the keys and members inside it. An expression that opens a secret yields a secret.
type secret struct{ value any }

// MarshalJSON keeps a secret out of any document that is encoded without Reveal.
func (secret) MarshalJSON() ([]byte, error) { return []byte(`"` + redacted + `"`), nil }

// Format keeps a secret out of messages.
func (secret) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, redacted) }

// public marks an argument of a message that is shown even if the expression has opened a secret.
type public string

func isSecret(value any) bool {
	_, ok := value.(secret)
	return ok
}

func conceal(value any) any {
	if value == nil || isSecret(value) {
		return value
	}
	return secret{value}
}

// unwrap removes the outermost wrapper and does not track that.
func unwrap(value any) any {
	if hidden, ok := value.(secret); ok {
		return hidden.value
	}
	return value
}

// mapMembers returns a copy of an array or an object with each member replaced. Other values stay as they are.
func mapMembers(value any, f func(any) any) any {
	switch v := value.(type) {
	case []any:
		return mapSlice(v, f)
	case Object:
		out := make(Object, len(v))
		for key, member := range v {
			out[key] = f(member)
		}
		return out
	}
	return value
}

func holdsSecret(value any) bool {
	switch v := value.(type) {
	case []any:
		for _, element := range v {
			if holdsSecret(element) {
				return true
			}
		}
	case Object:
		for _, member := range v {
			if holdsSecret(member) {
				return true
			}
		}
	}
	return isSecret(value)
}

// Reveal returns a value with its secrets in plain text.
func Reveal(value any) any {
	if !holdsSecret(value) {
		return value
	}
	return mapMembers(unwrap(value), Reveal)
}

// tracking returns a scope that has opened no secret yet.
func (s scope) tracking() scope {
	s.taint = new(bool)
	return s
}

func (s scope) tainted() bool { return s.taint != nil && *s.taint }

// open unwraps a secret and taints the scope.
func (s scope) open(value any) any {
	if isSecret(value) && s.taint != nil {
		*s.taint = true
	}
	return unwrap(value)
}

// openAll is open for secrets at any depth.
func (s scope) openAll(value any) any {
	if holdsSecret(value) {
		return s.open(secret{Reveal(value)})
	}
	return value
}

// openContainer is open for an array or object whose members go on to other expressions. They stay secret.
func (s scope) openContainer(value any) any {
	if isSecret(value) {
		return mapMembers(s.open(s.measured(value)), conceal)
	}
	return value
}

// Classify marks the parts of a resource's state that this deployment has set from secrets. It also counts the state
// toward the deployment's work. Use Redact to show the result.
func (t *Template) Classify(id string, state Object) (_ Object, err error) {
	defer catch(&err)
	t.root().at("resources").measured(state)
	return t.session.classify(id, state), nil
}

func (s *Session) classify(id string, state Object) Object {
	if body := s.secretBodies[strings.ToLower(id)]; body != nil && state != nil {
		return concealLike(state, body)
	}
	return state
}

// concealLike conceals the members of state at which body has secrets. It conceals arrays whole, because the resource
// may list their elements in another order.
func concealLike(state Object, body any) Object {
	out := make(Object, len(state))
	for key, member := range state {
		written := Get(body, key)
		if object, ok := member.(Object); ok && !isSecret(written) && typeName(written) == "object" {
			member = concealLike(object, written)
		} else if holdsSecret(written) {
			member = conceal(member)
		}
		out[key] = member
	}
	return out
}
