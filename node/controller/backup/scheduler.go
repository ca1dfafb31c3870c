// Package backup writes backups of the cluster state to a directory or a bucket, at an interval and after changes of
// the topology and withdrawals of access.
package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/hostfs"
	"loggia/node/config"
	"loggia/node/raftclient"
)

const (
	pollInterval  = 5 * time.Second // of the cluster state; changes within it share one backup
	retryInterval = time.Minute
	timeout       = 30 * time.Minute
	// stagger delays each further node that has the same destination, so that it finds the backup of the first.
	stagger = 5 * time.Second
)

// Source writes and verifies backups of the cluster state. recovery.BackupSource implements it.
type Source interface {
	Backup(context.Context, io.Writer) error
	Verify(io.Reader) error
}

type Options struct {
	Self    gallery.NodeID
	Config  config.Backups
	TempDir string
	State   raftclient.State
	Source  Source
	Log     *slog.Logger
}

// Scheduler makes one node's backups. It needs no leader.
type Scheduler struct {
	o           Options
	destination destination

	// Only Run uses these.
	verified   verified
	lookedUp   time.Time
	damaged    map[string]bool // by name; these files are neither counted nor deleted
	unreadable bool            // the last backup could not be read back, so writing another would not help

	mu     sync.Mutex
	status gallery.BackupStatus
}

// New returns a scheduler, which does nothing if no destination is configured. It opens no connection.
func New(o Options) (*Scheduler, error) {
	if !o.Config.Enabled() {
		return &Scheduler{}, nil
	}
	d, description, err := open(o.Config, o.TempDir)
	if err != nil {
		return nil, fmt.Errorf("backups.s3: %w", err)
	}
	status := gallery.BackupStatus{Destination: gallery.ErrorText(description), Interval: o.Config.Interval}
	return &Scheduler{o: o, destination: d, status: status, damaged: map[string]bool{}}, nil
}

// Status returns the result of the last attempt.
func (s *Scheduler) Status() gallery.BackupStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

// Run makes backups until ctx ends.
func (s *Scheduler) Run(ctx context.Context) error {
	var next time.Time
	var topology string
	withdrawn := newWithdrawals()
	for s.destination != nil && backoff.Sleep(ctx, min(pollInterval, s.o.Config.Interval)) == nil {
		current := topologyOf(s.o.State.View())
		if !withdrawn.poll(s.o.State.View()) && current == topology && time.Now().Before(next) && !s.newestFailed(ctx) {
			continue
		}
		if backoff.Sleep(ctx, s.delay()) != nil {
			break
		}
		newest, err := s.backUpIfDue(ctx, withdrawn.index)
		if ctx.Err() != nil {
			break
		}
		s.record(newest, err)
		topology, next = current, newest.time.Add(s.o.Config.Interval)
		if left := time.Until(next); err != nil || left <= 0 || left > s.o.Config.Interval {
			next = time.Now().Add(min(retryInterval, s.o.Config.Interval))
		}
	}
	return nil
}

func (s *Scheduler) delay() (d time.Duration) {
	for _, n := range s.o.State.View().Nodes("") {
		if n.ID < s.o.Self && n.Health.Backups.Destination == s.Status().Destination {
			d += stagger
		}
	}
	return min(d, s.o.Config.Interval/2)
}

func (s *Scheduler) record(newest file, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Error = ""
	if err != nil {
		s.o.Log.Error("the scheduled backup failed; retrying", "destination", s.status.Destination, "error", err)
		s.status.Error = gallery.ErrorText(err.Error())
	}
	if !newest.time.IsZero() {
		s.status.Last = newest.time.Unix()
	}
}

// backUpIfDue returns the newest backup in the destination, also with an error. Backups below minIndex are outdated.
func (s *Scheduler) backUpIfDue(ctx context.Context, minIndex uint64) (newest file, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	names, err := s.destination.list(ctx)
	if err != nil {
		return newest, err
	}
	v := s.o.State.View()
	next := file{fmt.Sprintf("%.8s", v.Cluster().ID), time.Now().Truncate(time.Second), v.Index(), topologyOf(v)}
	files := slices.DeleteFunc(filesOf(next.cluster, names), func(f file) bool { return s.damaged[f.name()] })

	for ; len(files) > 0; files = files[:len(files)-1] {
		last := files[len(files)-1]
		if err = s.verify(ctx, last.name()); err == nil || s.unreadable && !errors.Is(err, errDamaged) {
			newest = last
			break
		}
	}
	if len(files) == 0 {
		s.mu.Lock()
		s.status.Last = 0
		s.mu.Unlock()
	}

	fresh := next.time.Sub(newest.time).Abs() < s.o.Config.Interval && newest.topology == next.topology && newest.index >= minIndex
	if fresh || newest.index > next.index { // a node that is behind must not push out newer backups
		s.unreadable = err != nil
		return newest, readBackError(err)
	}

	if err := s.destination.write(ctx, next.name(), func(w io.Writer) error { return s.o.Source.Backup(ctx, w) }); err != nil {
		return newest, err
	}
	if dir, ok := s.destination.(directory); ok {
		if err := hostfs.CheckPrivate(filepath.Join(string(dir), next.name())); err != nil {
			s.o.Log.Warn("the backup holds the cluster's secrets, and is not private", "error", err)
		}
	}

	err = s.verify(ctx, next.name())
	delete(s.damaged, next.name())
	if errors.Is(err, errDamaged) { // each retry would leave another
		return newest, errors.Join(readBackError(err), s.destination.remove(ctx, next.name()))
	}
	s.unreadable = err != nil
	if s.unreadable {
		return next, readBackError(err)
	}

	s.o.Log.Info("wrote a backup", "file", next.name())
	for _, old := range rotationOf(v, s.o.Config.Keep, s.o.Config.Interval).surplus(append(files, next)) {
		err = errors.Join(err, s.destination.remove(ctx, old.name()))
	}
	return next, err
}
