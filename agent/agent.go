// Package agent keeps the images of a host at the versions that their channels name, and reports what the host holds.
//
// Each followed name has a worker, so that a slow platform delays no other. A worker looks up the wanted version and
// the revocations, and then withdraws, installs, checks, switches and prunes. Every step can be repeated. An object is
// in the journal before it is created, and the agent touches no others unless their driver proves them to be its own.
// A name that was removed from the configuration keeps a worker, which only withdraws. One more goroutine holds a long
// poll, which carries the report and wakes the workers.
package agent

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"loggia/agent/driver"
	"loggia/agent/follow"
	"loggia/agent/uplink"
	"loggia/api/client"
	"loggia/api/signing"
	v1 "loggia/api/v1"
	"loggia/internal/admission"
	"loggia/internal/budget"
	"loggia/internal/clierr"
)

// Options configure an agent.
type Options struct {
	Client     *client.Client
	State      string // the directory of the journal and of downloads
	Region     string // in which names are resolved; default: the host's, or that of the client's first address
	Images     []Image
	Downloader Downloader
	Once       bool           // return after one attempt at each image
	Retired    DriverOpener   // optional
	Budget     *budget.Budget // default: that of the process

	Hostname, Version string       // for the report
	Log               *slog.Logger // optional
}

// Downloader writes one verified disk to a file.
type Downloader interface {
	Download(context.Context, Download) error
}

// Image is a followed name and the platform that gets its versions.
type Image struct {
	Gallery, Image, Channel string // Channel may be latest
	Name                    string // as in driver.Env
	DriverName              string
	Driver                  driver.Driver
	// Settings identifies the driver's configuration. When it changes, the wanted version is planned again.
	Settings string
	// Definition is stored in the journal, so that Options.Retired can open the driver after the image was removed.
	Definition string
	Keep       int            // versions to keep, including the current one; 0 keeps all
	Mode       fs.FileMode    // of downloaded files; by default, an encrypted version is private
	Trust      signing.Policy // without keys, no signature is required
	// Check must accept an installed version before it becomes current. It must return when ctx ends. Optional.
	Check  func(context.Context, driver.Release) error
	Window Window
	// Matcher makes the entry a pattern, whose Image is "*". Of the rest, only Gallery, Channel and DriverName then apply.
	Matcher Matcher
}

// Follow returns GALLERY/IMAGE/CHANNEL.
func (i Image) Follow() string { return i.Gallery + "/" + i.Image + "/" + i.Channel }

// Key identifies the image in the journal. The images of an agent need different keys.
func (i Image) Key() string { return strings.ToLower(i.Follow()) + " " + i.DriverName + " " + i.Name }

// WorkDir returns the directory for the driver's temporary files, which Run creates.
func (i Image) WorkDir(state string) string { return filepath.Join(state, "work", shortHash(i.Key())) }

func shortHash(text string) string { return fmt.Sprintf("%.8x", sha256.Sum256([]byte(text))) }

type agent struct {
	Options
	session string
	link    *uplink.Uplink
	locks   admission.Locks // of objects, and of the memory of each image

	// Reserves of Budget, so that an urgent download waits for no ordinary one, and a verification for none at all.
	urgent, verifying *budget.Budget

	matchesNoted chan struct{}
	started      bool // the first exchange is over

	mu       sync.Mutex // guards the rest
	workers  []*worker  // only the goroutine of Run replaces it and patterns, and so reads them without the lock
	patterns []*pattern
	retry    uint64 // the last one requested, which only the syncer writes
	journal  journal
	saved    string // the journal as it is on disk
	reported []v1.ImageReport
	unlisted []v1.RevokedVersion // held versions that the report has no room for
	sequence uint64
	changed  chan struct{}       // closed when the report changes
	revoked  []v1.RevokedVersion // from the last response to a report

	learned, stored connection // what the client uses, and what is on disk
}

// Run reconciles until ctx ends. With Options.Once, it returns the errors of the only attempt.
func Run(ctx context.Context, o Options) error {
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	o.Budget = cmp.Or(o.Budget, budget.OfProcess())
	if _, err := posixZone(); err != nil {
		o.Log.Warn("download windows are in UTC", "error", err)
	}
	if err := os.MkdirAll(o.State, 0o700); err != nil {
		return clierr.Usagef("state: %w", err)
	}
	lock, err := follow.Lock(filepath.Join(o.State, "lock"))
	if errors.Is(err, follow.ErrLocked) {
		return clierr.Usagef("state %s: another loggia agent is using this directory", o.State)
	} else if err != nil {
		return clierr.Usagef("state: %w", err)
	}
	defer lock.Close()
	a := &agent{Options: o, session: rand.Text(), changed: make(chan struct{}), matchesNoted: make(chan struct{}, 1)}
	a.urgent = o.Budget.NewReserve()
	a.verifying = o.Budget.NewReserve()
	a.link = uplink.New(o.Client, &syncer{agent: a}, o.Once)
	if err := a.openJournal(); err != nil {
		return err
	}
	a.loadConnection()
	firstErr := a.link.Send(ctx)
	a.assignWorkers()
	a.started = true

	syncCtx, stopSync := context.WithCancel(ctx)
	var syncing sync.WaitGroup
	syncing.Go(func() { a.link.Run(syncCtx, firstErr) })
	var errs []error
	if o.Once {
		errs = a.runOnce(ctx, firstErr)
	} else {
		a.supervise(ctx)
	}
	stopSync()
	syncing.Wait()
	if !o.Once {
		return nil
	}
	if err := cmp.Or(ctx.Err(), a.link.Send(ctx)); err != nil {
		return err // the workers' errors have the same cause, or are in the log
	}
	if err = errors.Join(errs...); err == nil && !a.link.AwaitStored(ctx) {
		a.Log.Warn("the cluster has received the report but not stored it yet, so it still shows the host's previous state")
	}
	return err
}
