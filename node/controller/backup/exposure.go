package backup

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	v1 "loggia/api/v1"
	"loggia/internal/backoff"
	"loggia/internal/printable"
	"loggia/node/health"
)

// Exposure reports plain backups that are left in a store's bucket or directory, where the store's readers get the
// cluster's secrets.
type Exposure struct {
	scheduler *Scheduler
	problem   atomic.Pointer[v1.Problem]

	// Only check uses these.
	listed time.Time
	plain  int // files in the last listing
}

// NewExposure watches the destination of s.
func NewExposure(s *Scheduler) *Exposure { return &Exposure{scheduler: s} }

// Problems implements health.Source.
func (e *Exposure) Problems() []v1.Problem {
	if p := e.problem.Load(); p != nil {
		return []v1.Problem{*p}
	}
	return nil
}

// Run checks until ctx ends. It does not wait for a check that hangs in a file system.
func (e *Exposure) Run(ctx context.Context) error {
	for e.scheduler.destination != nil && backoff.Sleep(ctx, pollInterval) == nil {
		result := make(chan *v1.Problem, 1)
		go func() { result <- e.check(ctx) }()
		select {
		case p := <-result:
			e.problem.Store(p)
		case <-ctx.Done():
		}
	}
	return nil
}

func (e *Exposure) check(ctx context.Context) *v1.Problem {
	v := e.scheduler.o.State.View()
	self := v.Node(e.scheduler.o.Self)
	store := enclosingStore(e.scheduler.o.Config, e.scheduler.o.Stores, v.Stores(""))
	if self == nil || store == "" || e.countPlain(ctx) == 0 {
		return nil
	}
	return new(health.BackupExposed.New(v1.Problem{
		Subject: self.Address,
		Node:    self.Address,
		Region:  string(self.Region),
		Detail: fmt.Sprintf("the node finds %s in %s, whose readers can take the cluster's secrets",
			printable.Count(e.plain, "unencrypted backup"), store),
		Advice: "Set backups.encryption.recipients or another destination on every node that has this one. " +
			"Check a new backup with loggia operator verify-backup, then move or delete the *.backup files.",
	}))
}

// countPlain returns the number of plain backups, of any cluster. While the listing fails, the last number stays.
func (e *Exposure) countPlain(ctx context.Context) int {
	if lookUp, _ := e.scheduler.intervals(); time.Since(e.listed) < lookUp {
		return e.plain
	}
	e.listed = time.Now()
	ctx, cancel := context.WithTimeout(ctx, retryInterval)
	defer cancel()
	if names, err := e.scheduler.destination.list(ctx); err == nil {
		e.plain = len(slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".backup") }))
	}
	return e.plain
}
