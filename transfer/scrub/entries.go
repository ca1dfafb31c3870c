package scrub

import (
	"context"
	"errors"
	"fmt"
)

// entries reports each segment that describes a pack wrongly. Those packs are read in full, since only they can supply
// the right entries.
func (c *scrubber) entries(ctx context.Context) error {
	for i, ref := range c.view.Refs() {
		c.reportProgress()
		wrong, err := c.view.WrongEntries(i)
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		if len(wrong) == 0 {
			continue
		}
		for _, p := range wrong {
			if err := c.flag(p, flagNeeded|flagSuspect); err != nil {
				return err
			}
		}
		finding := Finding{
			Kind:   Damaged,
			Key:    c.Repository.Keys.Segment(ref.Epoch, ref.ID),
			Size:   ref.Size,
			Detail: fmt.Sprintf("it describes %d of its packs wrongly, such as %s", len(wrong), wrong[0].ID.Short()),
		}
		if err := c.Found(finding); err != nil {
			return err
		}
	}
	return nil
}
