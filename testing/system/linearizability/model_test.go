package linearizability

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"

	"github.com/anishathalye/porcupine"
)

type verb string

const (
	read  verb = "read"
	write verb = "write"
	swap  verb = "swap" // a write with If-Match
)

type outcome string

const (
	succeeded outcome = "succeeded"
	mismatch  outcome = "mismatch" // 412
	refused   outcome = "refused"  // the server promises that nothing changed
	unknown   outcome = "unknown"
)

// operation is one request. No value is written twice, so a value stands for its ETag.
type operation struct {
	client     int
	key        string
	verb       verb
	value      string // read or written
	expect     string // of a swap
	outcome    outcome
	start, end int64
}

var register = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		byKey := map[string][]porcupine.Operation{}
		for _, op := range history {
			key := op.Input.(operation).key
			byKey[key] = append(byKey[key], op)
		}
		return slices.Collect(maps.Values(byKey))
	},
	Init: func() any { return "" },
	Step: func(state, input, _ any) (bool, any) {
		switch op := input.(operation); {
		case op.verb == read:
			return state == op.value, state
		case op.outcome == mismatch:
			return state != op.expect, state
		default:
			return op.verb == write || state == op.expect, op.value
		}
	},
	DescribeOperation: func(input, _ any) string {
		op := input.(operation)
		return fmt.Sprintf("%s %s %q (expect %q): %s", op.verb, op.key, op.value, op.expect, op.outcome)
	},
}

// checkable converts a history for Porcupine, whose search is exponential in the number of unfinished writes. A write with an
// unknown outcome stays, without an end, if someone read its value. Otherwise it is dropped, along with the only results that
// could depend on it: later mismatches on its key.
func checkable(history []operation) []porcupine.Operation {
	seen := map[string]bool{}
	for _, op := range history {
		if op.verb == read && op.outcome == succeeded {
			seen[op.value] = true
		}
	}
	unseenWrite := func(op operation) bool { return op.verb != read && op.outcome == unknown && !seen[op.value] }
	var out []porcupine.Operation
	for _, op := range history {
		explains := func(w operation) bool { return unseenWrite(w) && w.key == op.key && w.start <= op.end }
		switch {
		case op.outcome == refused, op.verb == read && op.outcome != succeeded, unseenWrite(op):
			continue
		case op.outcome == mismatch && slices.ContainsFunc(history, explains):
			continue
		case op.outcome == unknown:
			op.end = math.MaxInt64 / 2
		}
		out = append(out, porcupine.Operation{ClientId: op.client, Input: op, Call: op.start, Return: op.end})
	}
	return out
}

func TestModelDetectsAnomalies(t *testing.T) {
	get := func(value string) operation { return operation{verb: read, value: value, outcome: succeeded} }
	put := func(value string, o outcome) operation { return operation{verb: write, value: value, outcome: o} }
	cas := func(value string, o outcome) operation {
		return operation{verb: swap, expect: "1", value: value, outcome: o}
	}
	for name, c := range map[string]struct {
		history []operation // sequential, after a write of "1"
		legal   bool
	}{
		"stale read":             {[]operation{put("2", succeeded), get("1")}, false},
		"two swaps win":          {[]operation{cas("2", succeeded), cas("3", succeeded)}, false},
		"refused write applied":  {[]operation{put("2", refused), get("2")}, false},
		"mismatch without cause": {[]operation{cas("2", mismatch)}, false},
		"write applied twice":    {[]operation{put("2", unknown), get("2"), put("3", succeeded), get("2")}, false},
		"unknown write is late":  {[]operation{put("2", unknown), get("1"), get("2")}, true},
		"unknown write unseen":   {[]operation{put("2", unknown), cas("3", mismatch)}, true},
	} {
		history := append([]operation{put("1", succeeded)}, c.history...)
		for i := range history {
			history[i].start, history[i].end = int64(2*i), int64(2*i+1)
		}
		if got := porcupine.CheckOperations(register, checkable(history)); got != c.legal {
			t.Errorf("%s: linearizable = %v, want %v", name, got, c.legal)
		}
	}
}
