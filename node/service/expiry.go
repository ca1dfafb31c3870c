package service

import (
	"context"
	"time"

	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
)

// maxCallerSkew is how far the leader's clock may be from that of the operator who confirms it.
const maxCallerSkew = 5 * time.Minute

// HoldExpiry stops retention and all other deletions by age.
func (s *Cluster) HoldExpiry(ctx context.Context, in v1.HoldExpiryRequest) error {
	if in.Reason == "" {
		return errorf(gallery.ErrInvalid, "reason: must say why expiry is held")
	}
	_, err := s.propose(ctx, &command.ExpiryHold{Reason: gallery.HoldOperator, Detail: in.Reason})
	return err
}

// ResumeExpiry releases the hold and sets cluster time to this node's clock. It runs on the leader.
func (s *Cluster) ResumeExpiry(ctx context.Context, in v1.ResumeExpiryRequest) error {
	now := time.Now().UTC()
	if in.Now.IsZero() {
		return errorf(gallery.ErrInvalid, "now: must be the caller's current time")
	}
	if now.Sub(in.Now).Abs() > maxCallerSkew {
		return errorf(gallery.ErrNotAllowed, "the leader's clock says %s and yours says %s; fix the one that is wrong, then try again",
			now.Format(time.RFC3339), in.Now.UTC().Format(time.RFC3339))
	}
	_, err := s.propose(ctx, &command.ExpiryResume{Time: now})
	return err
}
