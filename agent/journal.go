package agent

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"loggia/agent/driver"
	"loggia/agent/follow"
	"loggia/diskformat"
	"loggia/internal/atomicfile"
	"loggia/internal/clierr"
)

const journalFormat = 1

// journal is all that the agent remembers. It outlives the entries of the configuration.
type journal struct {
	Format   int                      `json:"format"`
	Machine  string                   `json:"machine"`
	Switches uint64                   `json:"switches"` // counts them, since the clock may jump
	Images   map[string]follow.Memory `json:"images"`   // by GALLERY/IMAGE in lower case
	Entries  map[string]*entry        `json:"entries"`  // by Image.Key
	Objects  []*object                `json:"objects"`  // oldest first
	// FirstState is the state directory in which the journal was created. The names of downloads keep depending on it.
	FirstState string `json:"firstState,omitempty"`

	Matches map[string][]string `json:"matches,omitempty"` // as in v1.AgentSyncResult, and not validated
	Retry   uint64              `json:"retry,omitempty"`   // as in v1.AgentReport
}

// entry is the state of one followed name.
type entry struct {
	Driver     string         `json:"driver"`
	Definition string         `json:"definition,omitempty"` // as in Image
	Current    string         `json:"current,omitempty"`    // an object's ID
	Offered    follow.Release `json:"offered,omitzero"`     // its part of the image's memory
	StagingDir string         `json:"stagingDir"`
	Downloads  []diskFile     `json:"downloads,omitempty"` // complete ones, oldest first
	Spare      *spare         `json:"spare,omitempty"`

	Refused bool `json:"refused,omitempty"` // Error is from a pass whose lookup failed
	Retired bool `json:"retired,omitempty"`
	// Replacing is set from the revocation of the current version until the wanted one is current.
	Replacing bool `json:"replacing,omitempty"`
	// History has the releases that a rollback can return to, and ends with the last current one.
	History []follow.Release `json:"history,omitempty"`

	// As in v1.ImageReport.
	Target        string    `json:"target,omitempty"`
	Window        string    `json:"window,omitempty"`
	Error         string    `json:"error,omitempty"`
	LastError     string    `json:"lastError,omitempty"`
	ErrorTime     time.Time `json:"errorTime,omitzero"`
	ErrorCode     string    `json:"errorCode,omitempty"`
	TargetContent string    `json:"targetContent,omitempty"`
}

// object is something that the agent has created on a platform, or was about to. Driver and ID identify it.
// Its Image is a key of journal.Images.
type object struct {
	driver.Object
	Driver  string         `json:"driver"`
	Release follow.Release `json:"release"`
	Disks   []diskFile     `json:"disks"` // with a path if the object is local files
	Uses    map[string]use `json:"uses"`  // by Image.Key

	Complete    bool      `json:"complete,omitempty"` // when it was last inspected
	AbsentSince time.Time `json:"absentSince,omitzero"`
	Damaged     bool      `json:"damaged,omitempty"` // a file does not match its root
	Revoked     bool      `json:"revoked,omitempty"`
	Withdrawn   bool      `json:"withdrawn,omitempty"`
}

// use is what one followed name knows about an object.
type use struct {
	Settings string `json:"settings"`           // under which it planned the object
	Checked  bool   `json:"checked,omitempty"`  // it passed the check, or has been current
	Passed   bool   `json:"passed,omitempty"`   // it passed the check
	Switched uint64 `json:"switched,omitempty"` // journal.Switches when it last became current
	// RolledBack is set if a lower version has become current since then. Such a version is no fallback.
	RolledBack bool `json:"rolledBack,omitempty"`
}

// diskFile is a local copy of a disk.
type diskFile struct {
	LUN    int               `json:"lun"`
	Root   string            `json:"root"`
	Path   string            `json:"path,omitempty"`
	Format diskformat.Format `json:"format"`
	Stamp  string            `json:"stamp,omitempty"` // of a download, when it was verified
}

func (a *agent) journalPath() string { return filepath.Join(a.State, "journal.json") }

// parseJournal decodes a journal. It never replaces a corrupt one, because not every driver can find its objects again.
func parseJournal(text []byte) (j journal, err error) {
	switch err = json.Unmarshal(text, &j); {
	case j.Format > journalFormat:
		return j, fmt.Errorf("has format %d, which needs a later release of Loggia", j.Format)
	case err != nil || j.Format != journalFormat || j.Images == nil || j.Entries == nil ||
		slices.Contains(slices.Collect(maps.Values(j.Entries)), nil) ||
		slices.ContainsFunc(j.Objects, func(o *object) bool { return o == nil || o.Uses == nil || len(o.Disks) == 0 }):
		return j, errors.New("is corrupt; restore it, or delete it so that the agent looks for its images on the platform")
	}
	return j, nil
}

// openJournal loads the journal and creates the workers.
func (a *agent) openJournal() error {
	text, err := os.ReadFile(a.journalPath())
	if errors.Is(err, fs.ErrNotExist) {
		a.journal = journal{Format: journalFormat, Machine: rand.Text(), Images: map[string]follow.Memory{}, Entries: map[string]*entry{}}
	} else if err != nil {
		return clierr.Usagef("state: %w", err)
	} else if a.journal, err = parseJournal(text); err != nil {
		return fmt.Errorf("%s %w", a.journalPath(), err)
	}
	a.saved = string(text)
	a.journal.FirstState = cmp.Or(a.journal.FirstState, a.State)
	for _, o := range a.journal.Objects {
		o.Roots = strings.Fields(o.Release.Roots) // release 0.4.0 did not store them
	}
	a.retry = a.journal.Retry
	a.assignWorkers()
	a.update(func() {
		for _, w := range a.workers {
			if w.retired { // not while the agent runs, since a node that is behind may have omitted the name
				a.setStagingDir(w.key, "")
			}
		}
	})
	return nil
}

// setStagingDir deletes an entry's downloads if they are in another directory. The caller holds the lock.
func (a *agent) setStagingDir(key, dir string) {
	e := a.journal.Entries[key]
	if e.StagingDir != dir && e.StagingDir != "" {
		removeDownloads(e.StagingDir, a.downloadPrefix(key), func(string) bool { return false })
		e.Downloads = nil
		e.Spare = nil
	}
	e.StagingDir = dir
}

// worker returns the worker of an entry, or nil.
func (a *agent) worker(key string) *worker {
	for _, w := range a.workers {
		if w.key == key {
			return w
		}
	}
	return nil
}

// commit changes the journal, publishes the report and saves the journal. The change stays in memory if saving fails.
func (a *agent) commit(change func()) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	change()
	a.publishReport()
	text, err := json.MarshalIndent(a.journal, "", " ")
	if err != nil || string(text) == a.saved {
		return err
	}
	if err := atomicfile.Write(a.journalPath(), text, 0o600); err != nil {
		return fmt.Errorf("save the journal: %w", err)
	}
	a.saved = string(text)
	return nil
}

// update is commit for a change that need not be durable before the next step, which may be the one that frees the
// disk. The end of a pass reports a journal that cannot be saved.
func (a *agent) update(change func()) { _ = a.commit(change) }

// find returns an object, or nil. The caller holds the lock.
func (j *journal) find(driverName, id string) *object {
	for _, o := range j.Objects {
		if o.Driver == driverName && o.ID == id {
			return o
		}
	}
	return nil
}

// held is a copy of an object, as one followed name sees it.
type held struct {
	object
	use
	current          bool
	currentElsewhere bool // for another name, which can switch away from it
	usedElsewhere    bool // by another configured name
	neededElsewhere  bool // that, or it is the current one of a name that was removed
}

// view copies an object. The caller holds the lock.
func (w *worker) view(o *object) held {
	h := held{object: *o, use: o.Uses[w.key], current: w.entry.Current == o.ID}
	h.Uses = nil
	for key := range o.Uses {
		if e := w.agent.journal.Entries[key]; key != w.key && e != nil {
			other := w.agent.worker(key)
			h.currentElsewhere = h.currentElsewhere || other != nil && other.hasDriver() && e.Current == o.ID
			h.usedElsewhere = h.usedElsewhere || other != nil && !other.retired
			h.neededElsewhere = h.neededElsewhere || h.usedElsewhere || e.Current == o.ID
		}
	}
	return h
}

// viewAll returns the name's objects, most valuable first: the current one, those that have been current, those that
// never were, and revoked ones. The caller holds the lock.
func (w *worker) viewAll() (all []held) {
	for _, o := range slices.Backward(w.agent.journal.Objects) {
		if _, used := o.Uses[w.key]; used {
			all = append(all, w.view(o))
		}
	}
	slices.SortStableFunc(all, func(a, b held) int {
		return cmp.Or(trueFirst(a.current, b.current), trueFirst(!a.Revoked, !b.Revoked), cmp.Compare(b.Switched, a.Switched))
	})
	return all
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// objects is viewAll for callers without the lock. It returns those that match.
func (w *worker) objects(match func(held) bool) []held {
	w.agent.mu.Lock()
	defer w.agent.mu.Unlock()
	return slices.DeleteFunc(w.viewAll(), func(h held) bool { return !match(h) })
}

// object returns the object with this ID, whichever names use it.
func (w *worker) object(id string) (held, bool) {
	w.agent.mu.Lock()
	defer w.agent.mu.Unlock()
	if o := w.agent.journal.find(w.DriverName, id); o != nil {
		return w.view(o), true
	}
	return held{}, false
}

// updateObject changes an object, if the journal still has it.
func (w *worker) updateObject(id string, change func(*object)) {
	w.agent.update(func() {
		if o := w.agent.journal.find(w.DriverName, id); o != nil {
			change(o)
		}
	})
}

// forget drops an object that is absent. A current one stays until the switch, which has to know what it replaces.
func (w *worker) forget(id string) {
	j := &w.agent.journal
	w.updateObject(id, func(o *object) {
		o.Complete = false
		o.AbsentSince = cmp.Or(o.AbsentSince, time.Now())
		if h := w.view(o); !h.current && !h.currentElsewhere {
			j.Objects = slices.DeleteFunc(j.Objects, func(other *object) bool { return other == o })
		}
	})
}
