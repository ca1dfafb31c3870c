package boot

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"loggia/agent/driver"
	"loggia/internal/nbd"
	"loggia/internal/printable"
)

const (
	tickInterval      = 250 * time.Millisecond
	screenshotTimeout = 10 * time.Second
)

// vm is one run of QEMU.
type vm struct {
	dir          string // of the sockets
	tasks        sync.WaitGroup
	abort        context.CancelCauseFunc // ends the run without a verdict
	evidence     *evidence
	pendingReads atomic.Int64
	started      chan net.Conn // receives the monitor when the guest runs
	screenshots  chan string   // receives QEMU's error message, or ""
}

// run starts QEMU once, and collects what it sees in e.
func (q qemu) run(ctx context.Context, t *test, e *evidence) (Result, error) {
	o := t.Options
	deadline := t.deadline
	dir, err := os.MkdirTemp("", "loggia-boot-")
	if err != nil {
		return Result{}, fmt.Errorf("%w; set TMPDIR to a writable directory", err)
	}
	defer os.RemoveAll(dir)
	ctx, abort := context.WithCancelCause(ctx)
	v := &vm{dir: dir, abort: abort, evidence: e, started: make(chan net.Conn, 1), screenshots: make(chan string, 1)}
	defer v.tasks.Wait()
	defer abort(nil)

	disks := o.Disks
	if !o.Machine.Windows {
		disks = append(slices.Clip(disks), seedDisk())
	}
	if err := v.listen(ctx, disks); err != nil {
		return Result{}, fmt.Errorf("%w; set TMPDIR to a short path that can hold Unix sockets", err)
	}
	services, err := forwardedServices()
	if err != nil {
		return Result{}, err
	}
	v.tasks.Go(func() {
		runner := driver.Runner{Timeout: o.Timeout + time.Minute} // it kills QEMU even if this process is killed
		err := runner.RunForStatus(ctx, q.program, q.arguments(o.Machine, dir, len(disks), services)...)
		reason := "something else ended it"
		if failed, ok := errors.AsType[*driver.CommandError](err); ok {
			reason = printable.Line(cmp.Or(failed.Stderr, failed.Err.Error()))
		}
		abort(fmt.Errorf("%w: %s", errQEMU, reason))
	})

	var monitor net.Conn
	select {
	case monitor = <-v.started:
	case <-time.After(time.Until(deadline)):
		return Result{}, fmt.Errorf("%w: it did not start within %s; raise --timeout", errQEMU, o.Timeout)
	case <-ctx.Done():
		return Result{}, context.Cause(ctx)
	}
	_ = os.RemoveAll(dir) // QEMU has connected, so remove the sockets now in case this process is killed
	for _, s := range services {
		v.tasks.Go(func() { s.await(ctx, v.evidence) })
	}
	began := time.Now()
	result, err := v.awaitVerdict(ctx, deadline)
	result.KVM, result.Seconds = q.kvm, time.Since(began).Round(100*time.Millisecond).Seconds()
	result.DiskBus = o.Machine.DiskBus
	result.NetworkCard = o.Machine.NetworkCard
	result.CPU = cmp.Or(o.Machine.CPU, "host")
	result.MAC = o.Machine.MAC.String()
	doubt := e.doubt(result, q.kvm)
	if doubt != nil && q.kvm { // the caller falls back to an emulated run, which takes the screenshot
		return Result{}, doubt
	}
	if o.Screenshot != "" && ctx.Err() == nil {
		t.output.Lock()
		defer t.output.Unlock()
		if problem := v.saveScreenshot(ctx, monitor, o.Screenshot); problem != "" {
			o.Warn("no screenshot was saved: " + printable.Line(problem))
		}
	}
	if doubt != nil {
		return Result{}, doubt
	}
	return result, err
}

// listen serves all sockets until ctx ends.
func (v *vm) listen(ctx context.Context, disks []nbd.Export) error {
	for i, disk := range disks {
		l, err := net.Listen("unix", filepath.Join(v.dir, diskSocket(i)))
		if err != nil {
			return err
		}
		v.tasks.Go(func() { nbd.Serve(ctx, l, watchedDisk{disk, v}, slog.New(slog.DiscardHandler)) })
	}
	for name, serve := range map[string]func(net.Conn){
		"serial":  func(c net.Conn) { _, _ = io.Copy(v.evidence, c) },
		"frames":  func(c net.Conn) { watchFrames(c, v.evidence) },
		"inject":  func(c net.Conn) { askForLease(ctx, c, v.evidence) },
		"monitor": v.watchMonitor,
	} {
		l, err := net.Listen("unix", filepath.Join(v.dir, name))
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, func() { l.Close() })
		v.tasks.Go(func() {
			if conn, err := l.Accept(); err == nil {
				context.AfterFunc(ctx, func() { conn.Close() })
				serve(conn)
			}
		})
	}
	return nil
}

// awaitVerdict waits until the evidence decides the test or the deadline passes. A timeout counts as a failed boot only
// if the guest was not held up by slow disk reads; otherwise it is returned as an error.
func (v *vm) awaitVerdict(ctx context.Context, deadline time.Time) (Result, error) {
	const longStall = 10 * time.Second
	var waited, stalled time.Duration // time spent waiting for disk reads: in total, and in the current stall
	for ticks := time.Tick(tickInterval); ctx.Err() == nil && time.Now().Before(deadline) && !v.evidence.tick(); <-ticks {
		if v.pendingReads.Load() > 0 {
			waited = waited + tickInterval
			stalled = stalled + tickInterval
		} else {
			stalled = 0
		}
	}
	result, err := v.evidence.conclude()
	if err == nil && result.ranOutOfTime() && (stalled >= longStall || waited > v.evidence.options.Timeout/2) {
		err = fmt.Errorf("the time ran out after the guest had waited %s for disk data; "+
			"check the source with loggia doctor, or raise --timeout", waited)
	}
	if err = cmp.Or(context.Cause(ctx), err); err != nil {
		return Result{}, err
	}
	return result, nil
}

// watchMonitor starts the guest and follows the events of QMP, QEMU's machine protocol.
func (v *vm) watchMonitor(conn net.Conn) {
	poweredOff := false
	for messages := json.NewDecoder(conn); ; {
		var m struct {
			QMP       json.RawMessage
			Event, ID string
			Data      struct{ Guest bool }
			Error     struct{ Desc string }
		}
		switch err := messages.Decode(&m); {
		case err != nil: // QEMU has ended, and its exit status says why
			return
		case m.QMP != nil:
			fmt.Fprintln(conn, `{"execute":"qmp_capabilities"} {"execute":"cont","id":"start"}`)
		case m.ID == "screenshot":
			v.screenshots <- m.Error.Desc
		case m.Error.Desc != "":
			v.abort(fmt.Errorf("%w: %s", errQEMU, printable.Line(m.Error.Desc)))
		case m.ID == "start":
			v.started <- conn
		case m.Event == "RESET":
			v.evidence.sawReset()
		case m.Event == "SHUTDOWN" && m.Data.Guest:
			poweredOff = true
			v.evidence.sawPowerOff()
		case m.Event == "BLOCK_IO_ERROR":
			v.abort(errors.New("QEMU cannot store what the guest writes; free space in /var/tmp, or set TMPDIR"))
		case m.Event == "STOP" && !poweredOff:
			v.abort(fmt.Errorf("%w: it paused the guest after an internal error", errQEMU))
		}
	}
}

// saveScreenshot has QEMU write a PNG of the guest's screen to path. It returns the reason for a failure, or "".
func (v *vm) saveScreenshot(ctx context.Context, monitor io.Writer, path string) string {
	if err := json.NewEncoder(monitor).Encode(map[string]any{"execute": "screendump", "id": "screenshot",
		"arguments": map[string]string{"filename": path, "format": "png"}}); err != nil {
		return err.Error()
	}
	select {
	case problem := <-v.screenshots:
		return problem
	case <-ctx.Done():
	case <-time.After(screenshotTimeout):
	}
	return "QEMU did not respond"
}
