package apply

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"loggia/api/client"
	"loggia/gallery"
	"loggia/gallery/rbac"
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
	readOnly    bool
}

func (s *session) readLocks(ctx context.Context, f *File) error {
	locks, err := listAround[armLock](ctx, s, f, kindLock, locksAPI.at(locksPath))
	index := s.attachmentsByID(f, kindLock)
	for _, l := range locks {
		id := strings.TrimSuffix(l.ID, locksPath+"/"+l.Name)
		s.locks = append(s.locks, activeLock{id, l.Name, l.Properties.Level == string(gallery.LockReadOnly)})
		if target := index[strings.ToLower(id)].locks; target != nil {
			insert(target, l.Name, l.settings().(*Lock))
		} else {
			s.noteUnattached(f, "lock "+l.Name, id)
		}
	}
	return err
}

// liftsLock reports whether the change of a lock lets more writes through.
func (c *Change) liftsLock() bool {
	return c.Action == Delete || c.Action == Update && c.changes("level") && c.settings.(*Lock).Level == ""
}

// checkLocks refuses the changes that a lock would block, after the plan has lifted what it lifts.
func (s *session) checkLocks(changes []*Change) {
	for _, c := range changes {
		if c.kind != kindLock || !c.liftsLock() {
			continue
		}
		isThis := func(l activeLock) bool {
			return strings.EqualFold(l.scope, s.id(c.scope)) && strings.EqualFold(l.name, c.name)
		}
		if s.locks = slices.DeleteFunc(s.locks, isThis); c.Action == Update {
			s.locks = append(s.locks, activeLock{s.id(c.scope), c.name, false})
		}
	}
	for _, c := range changes {
		inTenant := c.kind == kindPrincipal || c.kind == kindMembership || c.kind == kindFederated || c.kind == kindRole
		if c.Action == "" || c.problem != nil || c.kind == kindLock || inTenant {
			continue
		}
		id, deleting := s.id(c.scope), c.Action == Delete || c.Action == Replace
		for _, l := range s.locks {
			if !rbac.Covers(l.scope, id) || !l.readOnly && !deleting {
				continue
			}
			on, _ := s.scopeOf(l.scope)
			advice := "declare it with level CanNotDelete, or remove it with loggia lock delete"
			if deleting {
				advice = "remove it first, with loggia lock delete"
			}
			c.problem = refusef(gallery.ErrLocked, "", "blocked by the lock %q on %s; %s", l.name, on, advice)
		}
	}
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
	body.Properties.Level, body.Properties.Notes = cmp.Or(l.Level, string(gallery.LockCanNotDelete)), l.Notes
	return s.armWrite(ctx, http.MethodPut, s.lockRequest(c.address), body, old)
}

func (*Lock) remove(ctx context.Context, s *session, at address, old stored) error {
	return s.armWrite(ctx, http.MethodDelete, s.lockRequest(at), nil, old)
}
