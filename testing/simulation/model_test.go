//go:build full

package simulation

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"loggia/testing/harness/seeded"
)

// property is a promise to users. A failure names the one that was broken.
type property string

const (
	identical  property = "acknowledged versions pull identically"
	protected  property = "nothing protected disappears"
	private    property = "nobody reads what they may not"
	logged     property = "every download has an event"
	truthful   property = "status is healthy only if pulls work"
	agreed     property = "nodes agree"
	documented property = "requests succeed or are refused as documented"
)

// operation is one thing that a tenant, the operator or bad luck does.
type operation struct {
	name   string
	weight int        // relative frequency
	run    func(*sim) // returns at once if the model has nothing for it to work on
}

// operations is filled by the op_*_test.go files.
var operations []operation

func register(ops ...operation) { operations = append(operations, ops...) }

// fact is something that the cluster has acknowledged. Facts are values: replace one to change it.
type fact interface {
	// check compares the fact with a cluster that has no fault.
	check(*sim)
}

// model is the reference model: facts by resource id.
type model map[string]fact

// sim is one seed's cluster, users and model.
type sim struct {
	*cluster
	rand     *rand.Rand
	model    model
	operator *user
	tenants  []*tenant
	serial   int

	sessions map[sessionKey]*session
	mishap   *runningMishap
	unlogged []download
}

// TestModel runs random operations and faults against the reference model. LOGGIA_SEED is the first seed,
// LOGGIA_SEEDS the number of seeds and LOGGIA_STEPS the number of operations in each. LOGGIA_OFTEN is a regular
// expression: every third operation is then one whose name matches it.
func TestModel(t *testing.T) {
	first, steps := seeded.Seed(t), setting(t, "LOGGIA_STEPS", 100)
	for i := range setting(t, "LOGGIA_SEEDS", 4) {
		seed := first + uint64(i)
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Logf("to repeat: LOGGIA_SEED=%d LOGGIA_SEEDS=1 LOGGIA_STEPS=%d go test -tags full -run TestModel ./testing/simulation",
				seed, steps)
			synctest.Test(t, func(t *testing.T) { simulate(t, seed, steps) })
		})
	}
}

func setting(t *testing.T, name string, fallback int) int {
	if os.Getenv(name) == "" {
		return fallback
	}
	n, err := strconv.Atoi(os.Getenv(name))
	if err != nil || n < 1 {
		t.Fatalf("%s=%s: must be a positive number", name, os.Getenv(name))
	}
	return n
}

// topologies are a sole node, and three voters with a standby.
var topologies = [][]string{{"a1"}, nodes, nodes}

func simulate(t *testing.T, seed uint64, steps int) {
	s := &sim{rand: rand.New(rand.NewPCG(seed, 1)), model: model{}, sessions: map[sessionKey]*session{}}
	names := pick(s, topologies)
	s.cluster = foundWith(t, seed, withDiskCaches(seed), names...)
	defer s.disconnect()
	defer s.awaitCalm()
	s.note("nodes %v", names)
	s.createTenants()
	for step := 0; step < steps && !t.Failed(); step++ {
		op := s.nextOperation()
		s.note("%d. %s", step+1, op.name)
		op.run(s)
		s.checkEvents()
		s.checkReadyHosts()
		<-time.After(time.Duration(s.rand.IntN(500)) * time.Millisecond)
	}
	s.note("final audit")
	s.collectGarbage()
	s.audit()
	s.awaitEvents()
}

func (s *sim) nextOperation() operation {
	if only := os.Getenv("LOGGIA_OFTEN"); only != "" && s.oneIn(3) {
		return pick(s, slices.DeleteFunc(slices.Clone(operations), func(op operation) bool { return !regexp.MustCompile(only).MatchString(op.name) }))
	}
	total := 0
	for _, op := range operations {
		total += op.weight
	}
	n := s.rand.IntN(total)
	for _, op := range operations {
		if n -= op.weight; n < 0 {
			return op
		}
	}
	panic("unreachable")
}

// audit waits for the end of the current fault and checks the whole model.
func (s *sim) audit() {
	s.awaitCalm()
	s.checkNodesAgree()
	s.checkStatus()
	for _, f := range all[fact](s) {
		f.check(s)
	}
	s.checkCatalogs()
}

func (s *sim) violate(p property, format string, args ...any) {
	s.t.Helper()
	s.t.Fatalf("violated: %s: %s", p, fmt.Sprintf(format, args...))
}

// name returns a resource name that no tenant has used.
func (s *sim) name(prefix string) string {
	s.serial++
	return prefix + strconv.Itoa(s.serial)
}

func (s *sim) oneIn(n int) bool { return s.rand.IntN(n) == 0 }

func pick[T any](s *sim, from []T) T { return from[s.rand.IntN(len(from))] }

// all returns the facts of type F that pass every filter, ordered by id.
func all[F fact](s *sim, filters ...func(F) bool) (out []F) {
	for _, id := range slices.Sorted(maps.Keys(s.model)) {
		f, ok := s.model[id].(F)
		if ok && !slices.ContainsFunc(filters, func(keep func(F) bool) bool { return !keep(f) }) {
			out = append(out, f)
		}
	}
	return out
}

// some returns a random fact of type F that passes every filter.
func some[F fact](s *sim, filters ...func(F) bool) (f F, ok bool) {
	if candidates := all(s, filters...); len(candidates) > 0 {
		return pick(s, candidates), true
	}
	return f, false
}

// with makes an operation that works on a random fact.
func with[F fact](run func(*sim, F), filters ...func(F) bool) func(*sim) {
	return func(s *sim) {
		if f, ok := some(s, filters...); ok {
			run(s, f)
		}
	}
}

// revise replaces each fact of type F by the result of change.
func revise[F fact](s *sim, change func(F) F) {
	for id, f := range s.model {
		if f, ok := f.(F); ok {
			s.model[id] = change(f)
		}
	}
}
