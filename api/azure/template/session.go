package template

import (
	"encoding/json"
	"time"
)

// Limits of one deployment, including its nested deployments.
const (
	MaxSize         = 1 << 20   // bytes of a request: the template and its parameters
	MaxWork         = 128 << 20 // bytes of all values that are computed or read
	MaxDeclarations = 512       // parameters, variables or outputs of one template

	maxDepth      = 64 // of JSON, of values and of one expression
	maxCallDepth  = 512
	maxNesting    = 8 // of deployments
	maxResources  = 800
	maxCopies     = 800
	maxExpression = 24 << 10
	maxRange      = 10_000
	maxValue      = 4 << 20 // bytes of one value
	elementCost   = 16      // what a step or an element counts toward maxValue and MaxWork
)

// Session is the state that a template shares with its nested templates. It is not safe for concurrent use.
type Session struct {
	// Reserve, if set, is told the total work so far, which estimates the memory in use. Its error ends the evaluation.
	Reserve func(bytes int) error

	Caller Caller

	seed      string
	now       time.Time
	work      int
	callDepth int
	resources int
	functions map[string]function
	parsed    map[string]*expression
	warnings  []Warning

	secretBodies map[string]any              // the resource bodies that hold secrets, by lower-case id
	secrets      map[string]bool             // texts to remove from messages; true if equal values are hidden too
	secretParts  map[[secretWindow]byte]bool // in lower case
	secretBytes  int
}

// NewSession returns a session. The arguments determine newGuid() and utcNow(), so a resumed run gets the same values.
func NewSession(seed string, now time.Time) *Session {
	return &Session{
		seed:         seed,
		now:          now.UTC(),
		functions:    builtinFunctions(),
		parsed:       map[string]*expression{},
		secretBodies: map[string]any{},
		secrets:      map[string]bool{},
		secretParts:  map[[secretWindow]byte]bool{},
	}
}

// parsedSizeFactor is what a byte of JSON or of an expression counts toward MaxWork before it is parsed.
const parsedSizeFactor = 32

// Work returns the bytes that were computed or read so far.
func (s *Session) Work() int { return s.work }

type thrown struct{ err error }

func throw(err error) { panic(thrown{err}) }

func catch(err *error) {
	switch r := recover().(type) {
	case nil:
	case thrown:
		*err = r.err
	default:
		panic(r)
	}
}

func (s scope) charge(work int) {
	s.session.work += work
	if s.session.work > MaxWork {
		s.fail("The expressions of the deployment process more than %d MiB. Split it into several deployments.", MaxWork>>20)
	}
	if reserve := s.session.Reserve; reserve != nil {
		if err := reserve(s.session.work); err != nil {
			throw(err)
		}
	}
}

// enter counts a level of recursion. The caller defers the result.
func (s scope) enter() (leave func()) {
	s.charge(elementCost)
	session := s.session
	if session.callDepth == maxCallDepth {
		s.fail("Expressions, functions or types refer to each other more than %d deep.", maxCallDepth)
	}
	session.callDepth++
	return func() { session.callDepth-- }
}

func (s scope) checkSize(size int64) {
	if size > maxValue {
		s.fail("The value is larger than %d MiB.", maxValue>>20)
	}
}

// measured checks and charges the expanded size of a value, which can far exceed its size in memory.
func (s scope) measured(value any) any {
	size := 0
	var walk func(any, int)
	walk = func(value any, depth int) {
		if depth > maxDepth {
			s.fail("The value is nested more than %d deep.", maxDepth)
		}
		switch v := unwrap(value).(type) {
		case string:
			size += len(v)
		case json.Number:
			size += len(v)
		case []any:
			for _, element := range v {
				walk(element, depth+1)
			}
		case Object:
			s.charge(16 * elementCost) // the smallest map
			for key, element := range v {
				size += len(key) + elementCost
				walk(element, depth+1)
			}
		}
		size += elementCost
		s.checkSize(int64(size))
	}

	walk(value, 0)
	s.charge(size)
	return value
}
