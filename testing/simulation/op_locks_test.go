//go:build full

package simulation

import (
	"net/http"
	"path"
	"strings"

	"loggia/gallery"
)

func init() {
	register(
		operation{"lock a version", 3, with(func(s *sim, v version) { s.lock(v.owner, v.id) }, version.live)},
		operation{"lock a gallery", 1, with(func(s *sim, g galleryState) { s.lock(g.owner, g.id()) })},
		operation{"unlock", 4, with((*sim).unlock)},
	)
}

type lock struct {
	owner        *tenant
	scope, level string
}

func (l lock) id() string { return l.scope + "/providers/Microsoft.Authorization/locks/lock" }

func (l lock) check(s *sim) {
	s.eventually(protected, l.owner.user, s.nodeIn(), "read "+l.id(), arm(http.MethodGet, l.id(), locksAPI, nil))
}

func (s *sim) lock(t *tenant, scope string) {
	s.putLock(lock{t, scope, pick(s, []string{"CanNotDelete", "ReadOnly"})})
}

func (s *sim) putLock(l lock) {
	s.must(l.owner.user, "lock "+path.Base(l.scope)+" as "+l.level,
		arm(http.MethodPut, l.id(), locksAPI, object{"properties": object{"level": l.level}}))
	s.model[l.id()] = l
}

func (s *sim) unlock(l lock) {
	s.must(l.owner.user, "unlock "+path.Base(l.scope), arm(http.MethodDelete, l.id(), locksAPI, nil))
	delete(s.model, l.id())
}

func below(id, scope string) bool { return strings.HasPrefix(id+"/", scope+"/") }

// writeLocks predicts the refusal of a change to a resource.
func (s *sim) writeLocks(id string) refusals {
	locks := all(s, func(l lock) bool { return l.level == "ReadOnly" && below(id, l.scope) })
	return refusals{}.when(len(locks) > 0, gallery.ErrLocked)
}

// deleteLocks predicts the refusal of a deletion.
func (s *sim) deleteLocks(id string) refusals {
	locks := all(s, func(l lock) bool { return below(id, l.scope) || below(l.scope, id) })
	return refusals{}.when(len(locks) > 0, gallery.ErrLocked)
}
