package service

import (
	"context"

	"loggia/fsm/command"
	"loggia/fsm/state"
)

// ResumeDownloads releases the hold that a recovery can set.
func (s *Cluster) ResumeDownloads(ctx context.Context) error {
	if state.CheckDownloads(s.o.State.View()) == nil {
		return nil
	}
	_, err := s.propose(ctx, &command.DownloadHold{})
	return err
}
