//go:build full

package simulation

import (
	"context"
	"slices"
	"time"

	v1 "loggia/api/v1"
)

func init() {
	register(operation{"start a fault", 8, (*sim).startMishap})
}

// runningMishap is a fault that begins and ends in the background, so it hits operations at any point.
type runningMishap struct {
	victim *machine
	done   chan struct{}
}

func (s *sim) startMishap() {
	s.awaitCalm()
	m, victim, n := pick(s, mishaps), pick(s, s.nodes), s.rand.IntN(100)
	delay, lasts := time.Duration(s.rand.IntN(1500))*time.Millisecond, time.Duration(1+s.rand.IntN(30))*time.Second
	if m.name == storeLoss {
		return // that is an operation of its own, because it changes the model
	}
	done := make(chan struct{})
	s.mishap = &runningMishap{victim, done}
	go func() {
		defer close(done)
		<-time.After(delay)
		s.note("FAULT: %s %s for %v", victim.name, m.name, lasts)
		m.begin(s.cluster, victim, n)
		<-time.After(lasts)
		m.end(s.cluster, victim, n)
		<-time.After(5 * time.Second) // requests that the fault held back arrive
		s.note("the fault is over")
	}()
}

// partition separates a node from the other nodes, but not from its clients. heal repairs the whole network.
func (s *sim) partition(m *machine) (heal func()) {
	s.note("FAULT: %s is partitioned from the other nodes", m.name)
	for _, other := range s.nodes {
		if other != m {
			s.net.Cut(m.ip, other.ip)
			s.net.Cut(other.ip, m.ip)
		}
	}
	return func() {
		s.note("the partition is over")
		s.net.HealAll()
		s.awaitNodes()
	}
}

// disturbed reports whether a fault may affect the next request.
func (s *sim) disturbed() bool {
	if s.mishap != nil {
		select {
		case <-s.mishap.done:
			s.awaitCalm()
		default:
		}
	}
	return s.mishap != nil
}

// awaitCalm returns when no fault is in effect and every node is ready.
func (s *sim) awaitCalm() {
	if s.mishap == nil {
		return
	}
	<-s.mishap.done
	s.mishap = nil
	if s.t.Failed() {
		s.t.FailNow()
	}
	s.awaitNodes()
}

// awaitNodes waits until every node is ready and in contact with the leader.
func (s *sim) awaitNodes() {
	s.disconnect()
	for _, m := range s.nodes {
		s.eventually(agreed, s.operator, m, "rejoin the cluster", func(ctx context.Context, c *session) error {
			s.checkRunning(m)
			if err := m.Ready(); err != nil {
				return err
			}
			status, err := c.QueryStatus(ctx, v1.StatusQuery{Versions: v1.VersionsNone})
			if err == nil && (status.StateAge > 0 || !slices.ContainsFunc(status.Members, func(m v1.Member) bool { return m.Leader })) {
				return errNoLeader
			}
			return err
		})
	}
}
