// Package backup writes backups of the cluster state to a directory or a bucket, at an interval and after every
// change that a principal makes.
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

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/agefile"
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

// State is the node's cluster state. *machine.Machine implements it.
type State interface {
	View() *state.View
	LastUserChange() uint64
}

type Options struct {
	Self    gallery.NodeID
	Config  config.Backups
	Stores  []config.Store // of this node
	TempDir string
	State   State
	Reads   raftclient.ReadBarrier
	Source  Source
	Log     *slog.Logger
}

// Scheduler makes one node's backups. It needs no leader.
type Scheduler struct {
	o           Options
	destination destination
	recipients  agefile.Recipients // empty for plain backups

	// Only Run uses these.
	verified   verified
	lookedUp   time.Time
	damaged    map[string]bool // by name; these files are neither counted nor deleted
	unreadable bool            // the last backup could not be read back, so writing another would not help

	mu       sync.Mutex
	status   gallery.BackupStatus
	deadline time.Time // of the running access to the destination; zero if there is none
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
	status := gallery.BackupStatus{Destination: gallery.ErrorText(description), Interval: o.Config.Interval, Format: gallery.BackupPlain}
	s := &Scheduler{o: o, destination: d, status: status, damaged: map[string]bool{}}
	if o.Config.Encryption != nil {
		s.status.Format = gallery.BackupEncrypted
		if s.recipients, err = agefile.ParseRecipients(o.Config.Encryption.Recipients); err != nil {
			return nil, fmt.Errorf("backups.encryption.recipients: %w", err)
		}
	}
	return s, nil
}

// Status returns the result of the last attempt.
func (s *Scheduler) Status() gallery.BackupStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	status := s.status
	if !s.deadline.IsZero() && time.Now().After(s.deadline) {
		status.Error = fmt.Sprintf("the destination has not responded for more than %.0f minutes", timeout.Minutes())
	}
	return status
}

// withTimeout limits an access to the destination. Status reports one that ignores the limit, as a hung mount does.
func (s *Scheduler) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	setDeadline := func(t time.Time) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.deadline = t
	}
	setDeadline(time.Now().Add(timeout))
	ctx, cancel := context.WithTimeout(ctx, timeout)
	return ctx, func() {
		cancel()
		setDeadline(time.Time{})
	}
}

// Run makes backups until ctx ends.
func (s *Scheduler) Run(ctx context.Context) error {
	var next time.Time
	var topology string
	changed := newChanges()
	for s.destination != nil && backoff.Sleep(ctx, min(pollInterval, s.o.Config.Interval)) == nil {
		current := topologyOf(s.o.State.View())
		if !changed.poll(s.o.State) && current == topology && time.Now().Before(next) && !s.newestFailed(ctx) {
			continue
		}
		if backoff.Sleep(ctx, s.delay()) != nil {
			break
		}
		newest, err := s.backUpIfDue(ctx, changed.index)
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
	if err == nil {
		s.status.Error = ""
	} else if !errors.Is(err, errMayLag) {
		s.o.Log.Error("the scheduled backup failed; retrying", "destination", s.status.Destination, "error", err)
		s.status.Error = gallery.ErrorText(err.Error())
	}
	if !newest.time.IsZero() {
		s.status.Last = newest.time.Unix()
	}
}

// backUpIfDue returns the newest backup in the destination, also with an error. Backups below minIndex are outdated.
func (s *Scheduler) backUpIfDue(ctx context.Context, minIndex uint64) (newest file, err error) {
	ctx, cancel := s.withTimeout(ctx)
	defer cancel()

	if err := checkPlain(s.o.Config, s.o.Stores, s.o.State.View().Stores("")); err != nil {
		return newest, err
	}
	names, err := s.destination.list(ctx)
	if err != nil {
		return newest, err
	}
	v := s.o.State.View()
	next := file{
		cluster:    fmt.Sprintf("%.8s", v.Cluster().ID),
		time:       time.Now().Truncate(time.Second),
		index:      v.Index(),
		topology:   topologyOf(v),
		recipients: s.recipients.Fingerprint(),
	}
	files := slices.DeleteFunc(filesOf(next.cluster, names), func(f file) bool { return s.damaged[f.name()] })

	for i, f := range slices.Backward(files) {
		// A backup for other keys does not replace this node's, but one that is ahead still stops it.
		if f.recipients != next.recipients && f.index <= next.index {
			continue
		}
		if err = s.verify(ctx, f); err == nil || s.unreadable && !errors.Is(err, errDamaged) {
			newest = f
			break
		}
		files = slices.Delete(files, i, i+1)
	}
	if newest.time.IsZero() {
		s.mu.Lock()
		s.status.Last = 0
		s.mu.Unlock()
	}

	if newest.index > next.index { // a node that is behind must not push out newer backups
		if known, err := s.checkHistory(ctx, files); err != nil {
			return known, err
		}
	}

	fresh := next.time.Sub(newest.time).Abs() < s.o.Config.Interval && newest.topology == next.topology && newest.index >= minIndex
	if fresh || newest.index > next.index {
		s.unreadable = err != nil
		return newest, readBackError(err)
	}

	if next.encrypted() {
		next.checksum, err = s.writeEncrypted(ctx, next)
	} else {
		err = s.writePlain(ctx, next)
	}
	if err != nil {
		return newest, err
	}

	err = s.verify(ctx, next)
	delete(s.damaged, next.name())
	if errors.Is(err, errDamaged) { // each retry would leave another
		return newest, errors.Join(readBackError(err), s.destination.remove(ctx, next.name()))
	}
	s.unreadable = err != nil
	if s.unreadable {
		return next, readBackError(err)
	}

	s.o.Log.Info("wrote a backup", "file", next.name())
	files = append(files, next)
	rotation := rotationOf(v, s.o.Config.Keep, s.o.Config.Interval)
	for _, old := range rotation.surplus(files) {
		if !rotation.inUse(old, next, files) {
			err = errors.Join(err, s.destination.remove(ctx, old.name()))
		}
	}
	return next, err
}

func (s *Scheduler) writePlain(ctx context.Context, f file) error {
	if err := s.destination.write(ctx, f.name(), func(w io.Writer) error { return s.o.Source.Backup(ctx, w) }); err != nil {
		return err
	}
	if dir, ok := s.destination.(directory); ok {
		if err := hostfs.CheckPrivate(filepath.Join(string(dir), f.name())); err != nil {
			s.o.Log.Warn("the backup holds the cluster's secrets, and is not private", "error", err)
		}
	}
	return nil
}

// errMayLag means that a backup is ahead of this node, which cannot ask a leader whether it only lags.
var errMayLag = errors.New("the node may lag behind the cluster")

// checkHistory fails if some of the files are ahead of the whole cluster, so that none of its nodes can have written
// them. The node cannot tell a drill's backups from those of a real successor, so an operator must decide. It also
// returns the newest file that may be the cluster's own.
func (s *Scheduler) checkHistory(ctx context.Context, files []file) (own file, _ error) {
	ctx, cancel := context.WithTimeout(ctx, retryInterval)
	defer cancel()
	newest := files[len(files)-1]
	if _, _, err := s.o.Reads.Barrier(ctx, raftclient.Strong); err != nil {
		return newest, errMayLag
	}
	index := s.o.State.View().Index()
	first := slices.IndexFunc(files, func(f file) bool { return f.index > index })
	if first < 0 {
		return newest, nil
	}
	if first > 0 {
		own = files[first-1]
	}
	return own, fmt.Errorf("%s is ahead of this cluster, so the node writes no backups; if a restore drill wrote it, "+
		"move it and the files with a higher index elsewhere; if not, this cluster's state is outdated", files[first].name())
}
