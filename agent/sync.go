package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/backoff"
)

const (
	pollWait       = 36 * time.Second // jitter extends it to 45 s
	minPollWait    = 15 * time.Second
	requestTimeout = 20 * time.Second       // added to the wait
	reportDelay    = 100 * time.Millisecond // lets a report include the changes that follow at once
	minPollPeriod  = time.Second
	refusedDelay   = time.Minute // between attempts that only an operator can make succeed
)

var syncPolicy = backoff.Policy{Base: time.Second, Max: 30 * time.Second}

// errReportChanged ends a long poll whose report is outdated.
var errReportChanged = errors.New("the report has changed")

// syncer sends reports and wakes the workers.
type syncer struct {
	*agent
	cursor    string
	duplicate bool
	unstored  bool // the last attempt to store the connection failed
}

// connect is the first exchange. An agent that runs once cannot leave addresses that time out to a later attempt.
func (s *syncer) connect(ctx context.Context) error {
	err := s.exchange(ctx, 0)
	for n := 1; s.Once && n < s.Client.Nodes() && errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil; n++ {
		err = s.exchange(ctx, 0)
	}
	return err
}

// run holds long polls until ctx ends. err is the result of the previous exchange.
func (s *syncer) run(ctx context.Context, err error) {
	retry, longWait, logged := backoff.New(syncPolicy, nil), pollWait, ""
	for pause := time.Duration(0); ; {
		wait := jitter(longWait)
		switch {
		case ctx.Err() != nil:
			return
		case errors.Is(err, errReportChanged):
			pause = reportDelay
		case err != nil:
			if !s.Once && err.Error() != logged {
				s.Log.Warn("cannot report to the cluster; the installed images stay", "error", err)
			}
			logged, wait, pause = err.Error(), 0, retry.Next()
			if !(goal{err: err}).unknown() || errors.Is(err, gallery.ErrUnauthenticated) {
				pause = jitter(refusedDelay)
			}
		case logged != "":
			s.Log.Info("reporting to the cluster again")
			logged = ""
		}
		if backoff.Sleep(ctx, pause) != nil {
			return
		}
		began := time.Now()
		err = s.exchange(ctx, wait)
		took := time.Since(began)
		pause = min(wait, minPollPeriod-took)
		switch {
		case err == nil && wait > 0:
			retry.Reset()
		case err != nil && !errors.Is(err, errReportChanged) && took > minPollWait && took < wait:
			longWait = max(minPollWait, longWait*3/4) // a proxy may limit the duration of requests
		}
	}
}

// exchange sends the report, and waits at most that long for a change.
func (s *syncer) exchange(ctx context.Context, wait time.Duration) error {
	report, changed := s.report()
	request, cancel := context.WithTimeout(ctx, wait+requestTimeout)
	defer cancel()
	if wait == 0 {
		changed = nil
	}
	go func() {
		select {
		case <-changed:
			cancel()
		case <-request.Done():
		}
	}()
	next, address := s.Client.Failover(), s.Client.Address()
	result, err := s.Client.SyncAgent(request, v1.AgentSync{Report: report, Unlisted: s.unlistedVersions(), Cursor: s.cursor,
		WaitSeconds: int(wait / time.Second)})
	switch {
	case err == nil:
		s.apply(result, address == s.Client.Address() && address == s.Client.Addresses()[0])
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(request.Err(), context.Canceled):
		return errReportChanged
	case request.Err() != nil:
		next()
	case errors.Is(err, gallery.ErrNotFound):
		return fmt.Errorf("the cluster does not support host agents; upgrade it, or use loggia pull --follow: %w", err)
	case errors.Is(err, gallery.ErrUnauthenticated):
		return fmt.Errorf("the cluster refuses the token; get a new one with loggia host add or loggia host rotate, "+
			"or upgrade the node if its release has no hosts: %w", err)
	}
	return err
}

// apply acts on a response. first tells whether it came from the file's first address.
func (s *syncer) apply(result v1.AgentSyncResult, first bool) {
	if result.Connection != nil && !result.NoLeader { // a node without a leader may have been removed long ago
		err := s.learn(*result.Connection, first)
		if err != nil && !s.unstored {
			s.Log.Warn("cannot store the cluster's addresses and CAs", "error", err)
		}
		s.unstored = err != nil
	}
	s.mu.Lock()
	s.revoked = result.Revoked
	workers := s.workers
	s.mu.Unlock()
	if s.cursor == "" {
		s.Log.Info("connected", "host", result.Host)
	}
	if result.Duplicate && !s.duplicate {
		s.Log.Warn("another agent uses this host's credential; give each machine its own with loggia host add", "host", result.Host)
	}
	s.noteMatches(result)
	s.noteRetry(result.Retry)
	for _, w := range workers {
		if result.Cursor != s.cursor || w.disconnected.Load() {
			w.wakeUp()
		}
	}
	s.cursor, s.duplicate = result.Cursor, result.Duplicate
}
