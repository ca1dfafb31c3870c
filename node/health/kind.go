package health

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	v1 "loggia/api/v1"
)

// Kind describes a condition that needs an operator. registry.go declares all of them, and make docs generates the
// table of runbooks and the exclusions of the general alerts from there.
type Kind struct {
	Code     string // unique
	Check    string // the released name in JSON, logs and metrics, which related kinds share
	Severity string
	Meaning  string // a sentence for the manual, without the period
	Runbook  string // a path below docs/
	Alert    string // the alert that covers it; empty for LoggiaFailure or LoggiaProblem
	// Remedy replaces the advice on a page that links to the subject. It is for kinds whose advice names a command.
	Remedy string
	// Follows lists the kinds that can cause this one, the likeliest first.
	Follows []*Kind

	reach    reach         // as a cause
	first    bool          // it is listed before all failures
	logDelay time.Duration // how long it must last before it is logged
	// plural names several problems of the kind. If it is set, a summary replaces all but a few.
	plural string
	rank   int // in the registry
}

// NoAlert is the Alert of a kind that must not raise any.
const NoAlert = "none"

// reach says what a problem must have in common with its cause.
type reach int

const (
	wholeCluster reach = iota
	sameNode
	sameRegion
	sameStore
)

// of returns what a cause and its effects have in common. It is empty if the problem concerns no such thing.
func (r reach) of(p v1.Problem) string {
	switch r {
	case sameNode:
		return p.Node
	case sameRegion:
		return p.Region
	case sameStore:
		return p.Store
	}
	return "cluster"
}

// registry does not change after the package's variables are initialized.
var registry []*Kind

// register adds a kind. The compiler rejects a cycle in Follows as an initialization cycle.
func register(k Kind) *Kind {
	k.rank = len(registry)
	registry = append(registry, &k)
	return &k
}

// Kinds returns all kinds, each after its causes. The caller must not change them.
func Kinds() []*Kind { return slices.Clone(registry) }

// kindOf returns the kind of a problem. For a code that this release does not know, such as one from a newer node, it
// returns a kind without causes, effects or summary.
func kindOf(p v1.Problem) *Kind {
	for _, k := range registry {
		if k.Code == p.Code {
			return k
		}
	}
	return &Kind{rank: len(registry)}
}

// New completes a problem of this kind. Its subject, subscription and resource identify it, so its detail and advice
// may change while it lasts. keys tell apart problems that have all three in common.
func (k *Kind) New(p v1.Problem, keys ...string) v1.Problem {
	p.Code = k.Code
	p.Check = k.Check
	p.Severity = k.Severity
	p.Remedy = k.Remedy
	p.Runbook = "docs/" + k.Runbook
	identity := append([]string{k.Code, p.Subject, p.Subscription, p.Resource}, keys...)
	sum := sha256.Sum256([]byte(strings.Join(identity, "\x00")))
	p.ID = hex.EncodeToString(sum[:8])
	return p
}
