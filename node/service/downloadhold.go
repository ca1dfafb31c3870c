package service

import (
	"context"

	"loggia/fsm/command"
)

// ResumeDownloads releases the hold that a recovery can set.
func (s *Cluster) ResumeDownloads(ctx context.Context) error {
	if s.o.State().CheckDownloads() == nil {
		return nil
	}
	_, err := s.propose(ctx, &command.DownloadHold{})
	return err
}
