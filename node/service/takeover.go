package service

import (
	"context"

	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
)

// DismissLaterChanges gives up the changes that a recovery has lost and that the catalogs of the given stores still
// record. It does not read the stores, so it also works if one of them is unavailable.
func (s *Cluster) DismissLaterChanges(ctx context.Context, in v1.DismissRequest) error {
	if len(in.Stores) == 0 {
		return &gallery.Error{Kind: gallery.ErrInvalid, Field: "stores", Message: "required; name the ids of the stores"}
	}
	c := &command.EvidenceDismiss{}
	for _, id := range in.Stores {
		if s.o.State.View().Store(gallery.StoreID(id)) == nil {
			return errorf(gallery.ErrNotFound, "no store has the id %.40q", id)
		}
		c.Stores = append(c.Stores, gallery.StoreID(id))
	}
	_, err := s.propose(ctx, c)
	return err
}
