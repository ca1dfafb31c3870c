package agent

import (
	"crypto/x509"
	"errors"
	"slices"

	"loggia/api/v1"
)

// syncer is the agent as an uplink.Host: it supplies the reports and wakes the workers.
type syncer struct {
	*agent
	connected bool
	duplicate bool
	unstored  bool   // the last attempt to store the connection failed
	logged    string // the error of the last request
}

func (s *syncer) Report() (v1.AgentSync, <-chan struct{}) {
	report, changed := s.report()
	return v1.AgentSync{Report: report, Unlisted: s.unlistedVersions()}, changed
}

func (s *syncer) Failed(err error) {
	if !s.Once && err.Error() != s.logged {
		s.Log.Warn("cannot report to the cluster; the installed images stay", "error", err)
		if errors.As(err, new(x509.UnknownAuthorityError)) && len(s.learned.CAs) > 0 {
			s.Log.Info("the agent distrusts retired CAs; if you have restored a backup from before a CA rotation, "+
				"stop the agent, set its ca, and delete this file", "file", s.connectionPath())
		}
	}
	s.logged = err.Error()
}

func (s *syncer) Apply(result v1.AgentSyncResult, changed, first bool) {
	if s.logged != "" {
		s.Log.Info("reporting to the cluster again")
	}

	if result.Connection != nil && !result.NoLeader { // a node without a leader may have been removed long ago
		err := s.learn(*result.Connection, first)
		if err != nil && !s.unstored {
			s.Log.Warn("cannot store the cluster's addresses and CAs", "error", err)
		}
		s.unstored = err != nil
	}

	s.mu.Lock()
	s.revoked = slices.Clone(result.Revoked)
	workers := s.workers
	s.mu.Unlock()

	if !s.connected {
		s.Log.Info("connected", "host", result.Host)
	}
	if result.Duplicate && !s.duplicate {
		s.Log.Warn("another agent uses this host's credential; give each machine its own with loggia host add", "host", result.Host)
	}

	s.noteMatches(result)
	s.noteRetry(result.Retry)
	for _, w := range workers {
		if changed || w.disconnected.Load() {
			w.wakeUp()
		}
	}

	s.connected = true
	s.logged = ""
	s.duplicate = result.Duplicate
}
