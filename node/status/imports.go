package status

import (
	"sync"
	"time"

	"loggia/api/peer"
	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
)

// importReportLifetime is how long the last report of a node that does not respond is shown for its imports.
const importReportLifetime = 10 * time.Second

// Import is the progress of an import on this node. It stays in memory, so it causes no Raft entry.
// It is safe for concurrent use, and the methods of a nil Import do nothing.
type Import struct {
	r  *Registry
	id gallery.ImportID

	mu          sync.Mutex
	step        string
	done, total int64  // bytes of the step; a total of 0 is unknown
	meter       meter  // of done
	lastError   string // of the previous attempt, while the step is v1.ImportRetrying
}

// BeginImport adds an import that waits for a slot. The caller must End it.
func (r *Registry) BeginImport(id gallery.ImportID) *Import {
	i := &Import{r: r, id: id, step: v1.ImportQueued}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.imports[id] = i
	return i
}

// End removes the import.
func (i *Import) End() {
	i.r.mu.Lock()
	defer i.r.mu.Unlock()
	delete(i.r.imports, i.id)
}

// Set records that a step has processed done of total bytes. The rate starts again with each step, and with each
// further pass of one.
func (i *Import) Set(step string, done, total int64) {
	if i == nil {
		return
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	now := i.r.clock.Now()
	if step != i.step || done < i.done {
		i.meter = meter{since: now, measured: done}
	}
	i.step = step
	i.lastError = ""
	i.done, i.total = done, total
	i.meter = i.meter.at(now, done)
}

// Retrying records that an attempt has failed, and that another will follow.
func (i *Import) Retrying(cause string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.step = v1.ImportRetrying
	i.lastError = cause
	i.done, i.total = 0, 0
	i.meter = meter{}
}

func (i *Import) live(now time.Time) peer.Live {
	i.mu.Lock()
	defer i.mu.Unlock()
	out := peer.Live{Import: i.id, Step: i.step, Sent: i.done, Total: i.total, Error: i.lastError}
	if i.done > 0 {
		out.Rate = i.meter.seen(now, i.done)
	}
	if out.Rate >= 1 {
		out.ETA = min(float64(out.Left())/out.Rate, maxETA.Seconds())
	}
	return out
}

// liveImports returns the progress of this node's imports.
func (r *Registry) liveImports() (out []peer.Live) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.clock.Now()
	for _, i := range r.imports {
		out = append(out, i.live(now))
	}
	return out
}

// importers returns the nodes that may be importing a disk of these versions. Imports have no lease, so that is every
// live node of a home region.
func (t *Transfers) importers(v *state.View, rows ...*gallery.ImageVersion) (out []gallery.NodeID) {
	listed := map[gallery.RegionName]bool{}
	for _, row := range rows {
		if !row.Importing() || listed[row.Location] {
			continue
		}
		listed[row.Location] = true
		for _, n := range v.Nodes(row.Location) {
			if n.ID == t.Self || t.Nodes.Reaches(n.ID) {
				out = append(out, n.ID)
			}
		}
	}
	return out
}

func importingVersions(v *state.View) (out []*gallery.ImageVersion) {
	for _, region := range v.Regions() {
		out = append(out, v.VersionsImporting(region.Name)...)
	}
	return out
}

// imports describes the pending imports of a version, from the reports that gather has collected.
func (t *Transfers) imports(v *state.View, row *gallery.ImageVersion) (out []v1.ImportStatus) {
	for _, i := range row.Imports {
		if i.Failed() {
			continue
		}
		s := v1.ImportStatus{LUN: i.LUN, Region: string(row.Location), Step: v1.ImportUnreported}
		for _, n := range v.Nodes(row.Location) {
			if l, ok := t.reportedImport(n.ID, i.ID); ok {
				s.Step = l.Step
				s.LastError = l.Error
				s.Done, s.Total = l.Sent, l.Total
				s.Rate = l.Rate
				s.ETA = l.ETA
				break
			}
		}
		out = append(out, s)
	}
	return out
}

func (t *Transfers) reportedImport(node gallery.NodeID, id gallery.ImportID) (peer.Live, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	seen := t.seen[node]
	for _, l := range seen.live {
		if l.Import == id {
			return l, t.Clock.Now().Sub(seen.at) <= importReportLifetime
		}
	}
	return peer.Live{}, false
}
