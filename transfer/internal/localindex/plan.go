package localindex

import (
	"slices"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
)

// plan tells how a List is searched with one version of the table. It is immutable.
type plan struct {
	table    *table
	runs     []plannedRun
	direct   []int  // positions of the segments that no run covers, ascending
	leading  int    // number of segments before the first covered one
	inMemory []bool // by position: the segment keeps its tables in memory
}

// plannedRun is a run that covers some segments of a List.
type plannedRun struct {
	*runFile
	positions []int32 // in the List, by the run's segment numbers; -1 for other segments
}

// table returns nil if the list is searched without one.
func (l *List) table() *table {
	if !l.usesTable {
		return nil
	}
	return l.x.table.Load()
}

func (l *List) currentPlan() *plan {
	t := l.table()
	p := l.plan.Load()
	if p == nil || p.table != t {
		p = l.makePlan(t)
		l.plan.Store(p)
		l.request(p)
	}
	return p
}

func (l *List) makePlan(t *table) *plan {
	p := &plan{table: t, inMemory: make([]bool, len(l.segments))}
	var covered map[digest.Digest]cover
	if t != nil {
		covered = t.covered
	}
	for i, s := range l.segments {
		if c, ok := covered[s.id]; ok && p.assign(c, i) {
			continue
		}
		if len(p.direct) == i {
			p.leading++
		}
		p.inMemory[i] = len(p.direct) < maxInMemory
		p.direct = append(p.direct, i)
	}
	return p
}

// assign lets a run stand for the segment at a position. It fails if the List has named that segment before.
func (p *plan) assign(c cover, position int) bool {
	at := slices.IndexFunc(p.runs, func(r plannedRun) bool { return r.runFile == c.run })
	if at < 0 {
		at = len(p.runs)
		p.runs = append(p.runs, plannedRun{c.run, slices.Repeat([]int32{-1}, len(c.run.Segments()))})
	}
	if p.runs[at].positions[c.number] >= 0 {
		return false
	}
	p.runs[at].positions[c.number] = int32(position)
	return true
}

// candidates returns the positions of the segments that may list a chunk, ascending. With an error, it returns the run
// that failed.
func (p *plan) candidates(id chunk.ID, buf []int) ([]int, *runFile, error) {
	for _, r := range p.runs {
		var small [8]int
		numbers, err := r.Lookup(id, small[:0])
		if err != nil {
			return nil, r.runFile, err
		}
		for _, n := range numbers {
			if at := r.positions[n]; at >= 0 {
				buf = append(buf, int(at))
			}
		}
	}
	if len(buf) == 0 {
		return p.direct, nil, nil
	}
	buf = append(buf, p.direct...)
	slices.Sort(buf)
	return buf, nil, nil
}

// request has the table cover the segments that a plan searches directly, if they are too many.
func (l *List) request(p *plan) {
	if p.table == nil {
		return
	}
	x := l.x
	var large, small []*segment
	for _, i := range p.direct {
		if l.refs[i].chunks() > x.policy.smallChunks {
			large = append(large, l.segments[i])
		} else {
			small = append(small, l.segments[i])
		}
	}
	var wanted []*segment
	if len(large) > x.policy.maxLarge || len(p.runs) > 0 { // after a restart, the first read verifies all that are left
		wanted = large
	}
	if len(small) > x.policy.maxSmall {
		wanted = append(wanted, small...)
	}

	x.mu.Lock()
	defer x.mu.Unlock()
	for _, s := range wanted {
		s.wanted = s.users.Load() > 0
	}
	x.startBuilder()
}
