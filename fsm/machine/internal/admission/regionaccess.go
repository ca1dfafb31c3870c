package admission

import (
	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
)

func regionRestrict(e *apply.Entry, c *command.RegionRestrict) (*apply.None, error) {
	old := e.Region(c.Region)
	if old == nil {
		return nil, apply.NotFound("region", c.Region)
	}
	row := *old
	row.Restricted = c.Restricted
	state.Put(e.Tx, &row)
	return nil, nil
}

func regionAccessPut(e *apply.Entry, c *command.RegionAccessPut) (*gallery.RegionAccess, error) {
	row := c.Access
	region := e.Region(row.Region)
	old := e.RegionAccess(row.Region, row.Subscription)
	switch request := row.State == gallery.RegionAccessPending; {
	case region == nil:
		return nil, apply.NotFound("region", row.Region)
	case e.Subscription(row.Subscription) == nil:
		return nil, apply.NotFound("subscription", row.Subscription)
	case request && old != nil && old.State == gallery.RegionAccessApproved:
		return old, nil
	case request && !region.Restricted:
		return nil, apply.Fail(gallery.ErrNotAllowed, string(row.Region), "the region is not restricted and needs no request")
	}
	row.Updated = e.Now()
	state.Put(e.Tx, &row)
	return &row, nil
}

// CheckRegionAccess refuses new data in a restricted region for which the subscription has no approval.
func CheckRegionAccess(view *state.View, sub gallery.SubscriptionID, name gallery.RegionName) error {
	if region := view.Region(name); region == nil || !region.Restricted {
		return nil
	}
	switch access := view.RegionAccess(name, sub); {
	case access == nil:
		return apply.Fail(gallery.ErrNotAllowed, "", "region %q is restricted; run `loggia region access request %s`", name, name)
	case access.State != gallery.RegionAccessApproved:
		return apply.Fail(gallery.ErrNotAllowed, "",
			"region %q is restricted and the subscription's request is %s; an operator must approve it", name, access.State)
	}
	return nil
}

// PruneRegionAccess deletes the requests of removed regions and subscriptions, so that a reused name inherits none.
func PruneRegionAccess(tx *state.Tx) {
	for _, a := range tx.RegionAccesses() {
		if tx.Region(a.Region) == nil || tx.Subscription(a.Subscription) == nil {
			state.Delete(tx, a)
		}
	}
}
