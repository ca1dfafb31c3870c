package backup

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/printable"
	"loggia/node/config"
	"loggia/node/health"
)

// Exposure reports plain backups in a store's bucket or directory, where the store's readers get the cluster's secrets.
// It runs apart from the scheduler, so that a store whose mount hangs delays no backup.
type Exposure struct {
	scheduler *Scheduler
	problem   atomic.Pointer[v1.Problem]

	// Only check uses these.
	encloses map[string]bool // whether a store's directory contains the destination
	listed   time.Time
	plain    int // files in the last listing
}

// NewExposure watches the destination of s.
func NewExposure(s *Scheduler) *Exposure { return &Exposure{scheduler: s, encloses: map[string]bool{}} }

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
	stores := v.Stores("")
	i := slices.IndexFunc(stores, e.holdsDestination)
	if self == nil || i < 0 {
		return nil
	}
	what := "the node writes unencrypted backups into"
	advice := "Set backups.encryption.recipients or another destination, restart the node, and move the old files out of the store."
	if !e.scheduler.recipients.Empty() {
		if e.countPlain(ctx) == 0 {
			return nil
		}
		what = "the node encrypts its backups, but finds " + printable.Count(e.plain, "unencrypted one") + " in"
		advice = "Check an encrypted backup with loggia operator verify-backup --identity. " +
			"Then move or delete the *.backup files, and encrypt on every node that has this destination."
	}
	return new(health.BackupExposed.New(v1.Problem{
		Subject: self.Address,
		Node:    self.Address,
		Region:  string(self.Region),
		Detail:  fmt.Sprintf("%s store %s, whose readers can take the cluster's secrets", what, stores[i].Path()),
		Advice:  advice,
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

// holdsDestination reports whether the backups are in a store's bucket, or below its directory. A path says nothing about
// a store that only other machines serve.
func (e *Exposure) holdsDestination(store *gallery.Store) bool {
	o := e.scheduler.o
	if o.Config.S3 != nil {
		return sameBucket(o.Config.S3, store.Location)
	}
	if store.Kind != gallery.KindFilesystem || !slices.Contains(store.Nodes, o.Self) {
		return false
	}
	inside, known := e.encloses[store.Location]
	if !known {
		var err error
		if inside, err = isBelow(o.Config.Directory, store.Location); err == nil {
			e.encloses[store.Location] = inside
		}
	}
	return inside
}

// sameBucket reports whether a store's location, which is ENDPOINT/BUCKET/PREFIX, is in the bucket of c.
func sameBucket(c *config.S3, location string) bool {
	own, err := url.Parse(c.Endpoint)
	if err != nil {
		return false
	}
	store, err := url.Parse(location)
	if err != nil {
		return false
	}
	bucket, _, _ := strings.Cut(strings.TrimLeft(store.Path, "/"), "/")
	return bucket == c.Bucket && serverOf(store) == serverOf(own)
}

// serverOf returns the host of an endpoint, with its port unless that is the default of HTTP or HTTPS.
func serverOf(endpoint *url.URL) string {
	return strings.TrimSuffix(strings.TrimSuffix(strings.ToLower(endpoint.Host), ":443"), ":80")
}

// isBelow reports whether dir is parent or lies below it, also through symbolic links or a bind mount of parent.
func isBelow(dir, parent string) (bool, error) {
	wanted, err := os.Stat(parent)
	if err != nil {
		return false, err
	}
	if dir, err = filepath.EvalSymlinks(dir); err != nil {
		return false, err
	}
	for ; ; dir = filepath.Dir(dir) {
		info, err := os.Stat(dir)
		if err != nil {
			return false, err
		}
		if same := os.SameFile(info, wanted); same || dir == filepath.Dir(dir) {
			return same, nil
		}
	}
}
