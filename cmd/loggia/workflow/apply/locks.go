package apply

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"loggia/api/client"
	"loggia/gallery"
)

const locksPath = "/providers/" + gallery.LockType

type armLock struct {
	ID         string `json:"id,omitempty"`
	Name       string `json:"name,omitempty"`
	Properties struct {
		Level  string              `json:"level"`
		Notes  string              `json:"notes,omitempty"`
		Owners []map[string]string `json:"owners,omitempty"`
	} `json:"properties"`
}

func (l armLock) settings() settings { return &Lock{l.Properties.Level, l.Properties.Notes} }

// activeLock is a lock on any scope, also one that the file cannot declare.
type activeLock struct {
	scope, name string
	level       lockLevel
}

func (s *session) readLocks(ctx context.Context, f *File) error {
	locks, err := listAround[armLock](ctx, s, f, kindLock, locksAPI.at(locksPath))
	index := s.attachmentsByID(f, kindLock)
	for _, l := range locks {
		id := strings.TrimSuffix(l.ID, locksPath+"/"+l.Name)
		s.locks = append(s.locks, activeLock{id, l.Name, l.settings().(*Lock).level()})
		if target := index[strings.ToLower(id)].locks; target != nil {
			insert(target, l.Name, l.settings().(*Lock))
		} else {
			s.noteUnattached(f, "lock "+l.Name, id)
		}
	}
	return err
}

// lockLevel orders locks by what they block.
type lockLevel int

const (
	unlocked lockLevel = iota
	noDeletion
	readOnly
)

func (l *Lock) level() lockLevel {
	if l.Level == string(gallery.LockReadOnly) {
		return readOnly
	}
	return noDeletion
}

// plannedLock is a lock before and after a plan.
type plannedLock struct {
	scope, name   string
	before, after lockLevel
	newScope      bool // the plan creates its scope
	// These say whether the plan has such changes below it.
	coversDeletion, coversWrite bool
}

func (l *plannedLock) deletedEarly() bool { return l.after == unlocked && l.coversDeletion }

// stages raises a lock as early as the steps below it allow, and lowers it as late.
func (l *plannedLock) stages(c *Change) (stages []stage) {
	meanwhile := &Lock{Notes: c.settings.(*Lock).Notes} // CanNotDelete
	if l.after < l.before {
		final := stage{phaseRelease, c.settings}
		if c.Action == Delete {
			final.settings = nil
		}
		if l.deletedEarly() {
			final.phase = phaseUnlock
		}
		if l.coversWrite {
			stages = append(stages, stage{phaseRelax, meanwhile})
		}
		return append(stages, final)
	}
	first := phaseLock
	if l.newScope || l.coversDeletion {
		first = phaseProtect
	}
	if l.after == readOnly && l.coversWrite {
		return []stage{{first, meanwhile}, {phaseFreeze, c.settings}}
	}
	return []stage{{first, c.settings}}
}

// lockTable holds locks by the lower-case ids of their scopes.
type lockTable map[string][]*plannedLock

// of finds or adds a lock.
func (t lockTable) of(id, name string) *plannedLock {
	key := strings.ToLower(id)
	i := slices.IndexFunc(t[key], func(l *plannedLock) bool { return strings.EqualFold(l.name, name) })
	if i < 0 {
		i = len(t[key])
		t[key] = append(t[key], &plannedLock{scope: id, name: name})
	}
	return t[key][i]
}

// covering returns the locks on a resource and above it.
func (t lockTable) covering(id string) (locks []*plannedLock) {
	for id = strings.ToLower(id); id != ""; id = id[:max(strings.LastIndex(id, "/"), 0)] {
		locks = append(locks, t[id]...)
	}
	return locks
}

// blocking returns the locks that forbid a write or a deletion before the plan, and those that do after it.
func (t lockTable) blocking(id string, deleting bool) (before, after []*plannedLock) {
	needed := readOnly
	if deleting {
		needed = noDeletion
	}
	for _, l := range t.covering(id) {
		if l.before >= needed {
			before = append(before, l)
		}
		if l.after >= needed && !l.newScope {
			after = append(after, l)
		}
	}
	return before, after
}

// planLocks refuses the changes that are locked both before and after the plan, even if by different locks.
func (s *session) planLocks(changes []*Change) lockTable {
	t := lockTable{}
	created := map[string]bool{}
	for _, stored := range s.locks {
		l := t.of(stored.scope, stored.name)
		l.before, l.after = stored.level, stored.level
	}

	for _, c := range changes {
		if c.Action == Create && (c.kind == kindGroup || c.kind == kindGallery || c.kind == kindImage || c.kind == kindApplication) {
			created[strings.ToLower(s.id(c.scope))] = true
		}
	}
	for _, c := range changes {
		if c.kind == kindLock && c.Action != "" {
			l := t.of(s.id(c.scope), c.name)
			l.after = c.settings.(*Lock).level()
			l.newScope = created[strings.ToLower(l.scope)]
			if c.Action == Delete {
				l.after = unlocked
			}
		}
	}

	for _, c := range changes {
		inTenant := c.kind == kindPrincipal || c.kind == kindMembership || c.kind == kindFederated || c.kind == kindRole
		if c.Action == "" || c.problem != nil || c.kind == kindLock || inTenant {
			continue
		}
		id := s.id(c.scope)
		deleting := c.Action == Delete || c.Action == Replace
		for _, l := range t.covering(id) { // a deletion is a write too: it may have to suspend a policy
			l.coversWrite = true
			l.coversDeletion = l.coversDeletion || deleting
		}

		if before, after := t.blocking(id, deleting); len(before) > 0 && len(after) > 0 {
			l := after[0]
			on, _ := s.scopeOf(l.scope)
			advice := "declare it with level CanNotDelete, or remove it with loggia lock delete"
			if !slices.Contains(before, l) {
				advice = fmt.Sprintf("it takes over from the lock %q, so declare it in a later run", before[0].name)
			} else if deleting {
				advice = "remove it first, with loggia lock delete"
			}
			c.problem = refusef(gallery.ErrLocked, "", "blocked by the lock %q on %s; %s", l.name, on, advice)
		}
	}
	return t
}

func (l *Lock) normalize(at address) error {
	row := gallery.Lock{Name: at.name, Level: gallery.LockCanNotDelete, Notes: l.Notes}
	return row.Validate()
}

func (s *session) lockRequest(at address) client.ARMRequest {
	return locksAPI.at(s.id(at.scope) + locksPath + "/" + at.name)
}

func (*Lock) get(ctx context.Context, s *session, at address) (stored, error) {
	return armGet(ctx, s, s.lockRequest(at), armLock.settings)
}

func (l *Lock) put(ctx context.Context, s *session, c *Change, old stored) error {
	body, _ := old.raw.(armLock) // keeps the owners
	body.Properties.Level = cmp.Or(l.Level, string(gallery.LockCanNotDelete))
	body.Properties.Notes = l.Notes
	return s.armWrite(ctx, http.MethodPut, s.lockRequest(c.address), body, old)
}

func (*Lock) remove(ctx context.Context, s *session, at address, old stored) error {
	return s.armWrite(ctx, http.MethodDelete, s.lockRequest(at), nil, old)
}
