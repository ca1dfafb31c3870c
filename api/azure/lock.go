package azure

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"loggia/api/azure/fault"
	"loggia/api/resource"
	"loggia/gallery"
)

type lockService interface {
	Locks(ctx context.Context, scope string, below bool) ([]gallery.Lock, error)
	ManagementLock(ctx context.Context, scope, name string) (gallery.Lock, error)
	PutLock(context.Context, gallery.Lock, resource.Write) (gallery.Lock, error)
	RepeatLockDeletion(context.Context) error
	DeleteLock(context.Context, gallery.Lock, resource.Write) error
}

type lockProperties struct {
	Level  gallery.LockLevel `json:"level"`
	Notes  string            `json:"notes,omitempty"`
	Owners []lockOwner       `json:"owners,omitempty"`
}

type lockOwner struct {
	ApplicationID string `json:"applicationId"`
}

func (h *handler) lockRoutes() []route {
	return extensionKind[lockService, gallery.Lock]{
		typ:     gallery.LockType,
		created: http.StatusCreated,
		service: h.o.Services.Resources,
		load:    lockService.ManagementLock,
		save:    lockService.PutLock,
		remove:  lockService.DeleteLock,
		repeat:  lockService.RepeatLockDeletion,
		decode:  decodeLock,
		show:    showLock,
		list:    h.listLocks,
		etag:    func(l gallery.Lock) uint64 { return l.ETag },
	}.routes()
}

func decodeLock(r *request) (gallery.Lock, error) {
	var in struct{ Properties lockProperties }
	err := decodeBody(r, &in)
	l := gallery.Lock{Scope: r.scope, Name: r.vars["name"], Level: in.Properties.Level, Notes: in.Properties.Notes}
	for _, level := range []gallery.LockLevel{gallery.LockCanNotDelete, gallery.LockReadOnly} {
		if strings.EqualFold(string(level), string(l.Level)) {
			l.Level = level
		}
	}
	for _, owner := range in.Properties.Owners {
		l.Owners = append(l.Owners, owner.ApplicationID)
	}
	return l, err
}

func showLock(l gallery.Lock) any {
	p := lockProperties{Level: l.Level, Notes: l.Notes}
	for _, id := range l.Owners {
		p.Owners = append(p.Owners, lockOwner{id})
	}
	return map[string]any{"id": l.ID(), "name": l.Name, "type": gallery.LockType, "properties": p,
		"systemData": map[string]any{"createdBy": l.CreatedBy, "createdAt": stamp(l.Created)}}
}

// listLocks returns the locks above, at and below the scope. atScope() omits those below.
func (h *handler) listLocks(r *request) (answer, error) {
	f, err := parseFilter(r.URL.Query().Get("$filter"))
	if err != nil || slices.ContainsFunc(f, func(t term) bool { return t.method != "atscope" }) {
		return answer{}, fault.At(fault.InvalidFilter, "$filter", "Only atScope() is supported for locks.")
	}
	below := len(f) == 0 && r.scope != gallery.RootScope // other tenants are below the root
	all, err := h.o.Services.Resources.Locks(r.Context(), r.scope, below)
	if err != nil {
		return answer{}, err
	}
	key := func(l gallery.Lock) string { return gallery.FoldScope(l.ID()) }
	return paged(r, all, key, func(l gallery.Lock) (any, error) { return showLock(l), nil })
}
