package apply

import (
	"strings"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

func GroupDeleting(g *gallery.ResourceGroup) error {
	return Fail(gallery.ErrDeleting, g.Ref.String(), "the resource group is being deleted")
}

// EnsureGroup returns the resource group for a new resource. It fails if the group is missing or being deleted. The
// default group is created on first use.
func EnsureGroup(e *Entry, ref gallery.GroupRef, at gallery.RegionName, resource string) (*gallery.ResourceGroup, error) {
	if g := e.Group(ref); g != nil && g.Deleting {
		return nil, GroupDeleting(g)
	} else if g != nil {
		return g, nil
	}
	if !ref.IsDefault() {
		return nil, NoGroup(ref, resource)
	}
	CreateGroup(e, ref, at)
	return e.Group(ref), nil
}

func NoGroup(ref gallery.GroupRef, resource string) error {
	return &gallery.Error{
		Kind:     gallery.ErrNoGroup,
		Resource: resource,
		Field:    "resourceGroup",
		Message:  "no resource group " + ref.String(),
	}
}

// CheckGroupNotDeleting rejects a write into a resource group that is being deleted.
func CheckGroupNotDeleting(view *state.View, ref gallery.GroupRef) error {
	if g := view.Group(ref); g != nil && g.Deleting {
		return GroupDeleting(g)
	}
	return nil
}

// CountDeletion counts one deleted row. It returns false if the command has already reached its limit.
func CountDeletion(out *command.GroupDeleted) bool {
	if out.Count == command.MaxGroupSweep {
		return false
	}
	out.Count++
	return true
}

// SubscriptionOf returns the subscription that contains a scope.
func SubscriptionOf(scope string) (gallery.SubscriptionID, bool) {
	rest, ok := strings.CutPrefix(gallery.FoldScope(scope), "/subscriptions/")
	if !ok {
		return "", false
	}
	id, _, _ := strings.Cut(rest, "/")
	return gallery.SubscriptionID(id), true
}

func CreateGroup(e *Entry, ref gallery.GroupRef, at gallery.RegionName) {
	state.Put(e.Tx, &gallery.ResourceGroup{
		Ref:       ref,
		Location:  at,
		ETag:      e.Index(),
		Created:   e.Now(),
		Updated:   e.Now(),
		CreatedBy: e.Principal,
		UpdatedBy: e.Principal,
	})
}
