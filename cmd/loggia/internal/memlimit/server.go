package memlimit

import "loggia/internal/budget"

// perHost is what each host of the cluster adds to a node's default limit. Hosts fill the heap with small objects, which
// every collection must scan.
const perHost = 22 << 10

// Server is the memory budget of a node, in bytes.
type Server struct {
	Base     int64
	Explicit bool // the operator has chosen Base
	Cgroup   int64
	Most     int64 // what the process may reach with spare buffers; 0 allows none
}

// Limits returns two memory limits. limit is the node's budget, and effective is the limit for the Go runtime, which is
// raised to needs if the node needs more than its budget.
//
// Unless the operator has chosen the budget, it grows with the number of hosts, and neither result grows beyond 80% of
// the cgroup's limit. The rest is for the program's code and the sockets, which the cgroup also counts.
func (s Server) Limits(hosts int, needs int64) (limit, effective int64) {
	if s.Explicit {
		return s.Base, max(s.Base, needs)
	}
	ceiling := max(s.Base, s.Cgroup/5*4)
	limit = min(s.Base+int64(hosts)*perHost, ceiling)
	return limit, min(max(limit, needs), ceiling)
}

// Spare returns how many bytes of buffers transfers may use beyond the usual ones. If the operator has chosen the
// limit, the memory for the hosts is subtracted from it first.
func (s Server) Spare(hosts int) int64 {
	if s.Explicit {
		return budget.Spare(s.Most - int64(hosts)*perHost)
	}
	return budget.Spare(s.Most)
}

// WithSpare returns the budget of a node that has allocated held bytes of spare buffers. The budget grows by twice that amount,
// to leave room for garbage, but only as far as Most allows. A budget that the operator has chosen does not grow.
func (s Server) WithSpare(held int64) Server {
	if !s.Explicit {
		s.Base += min(2*held, max(0, s.Most-budget.Usual))
	}
	return s
}

// WithinCgroup lowers a default limit to what a cgroup leaves beside the program's code.
func WithinCgroup(limit, cgroup int64) int64 { return min(limit, max(cgroup-budget.Code, cgroup/2)) }
