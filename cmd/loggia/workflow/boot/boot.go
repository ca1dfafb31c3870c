// Package boot starts an untrusted disk in QEMU and decides whether its operating system boots.
//
// QEMU connects to Unix sockets of this process: one for each disk, which is served read-only over NBD, and one each for
// the serial console, the monitor, a copy of the network frames, and frames for the guest.
package boot

import (
	"context"
	"io"
	"regexp"
	"time"

	"loggia/internal/nbd"
)

// Options describes one test.
type Options struct {
	Machine          Machine
	Disks            []nbd.Export // the OS disk, then the data disks
	Timeout          time.Duration
	Expect           *regexp.Regexp // if set, the only sign of a finished boot
	RequireSSH       bool           // SSH must respond after the boot has finished
	RequireCloudInit bool           // cloud-init must end without errors
	NoNetwork        bool           // the guest needs no address
	Emulate          bool           // do not try KVM
	SerialLog        io.Writer      // optional
	Screenshot       string         // path of a PNG file; optional
	Warn             func(string)   // for events during the test; see also Result.Warnings
}

// Result is the outcome of a boot test. Its texts are limited in length and free of control characters.
type Result struct {
	Passed      bool     `json:"passed"`
	Address     bool     `json:"address"`           // the OS has obtained one, and still has it
	Sign        string   `json:"sign,omitempty"`    // of a finished boot
	Failure     string   `json:"failure,omitempty"` // what ended a failed test
	Summary     string   `json:"summary"`           // what was and was not seen
	FailedUnits []string `json:"failedUnits,omitempty"`
	Warnings    []string `json:"warnings,omitempty"`
	KVM         bool     `json:"kvm"`
	CPU         string   `json:"cpu"`
	DiskBus     DiskBus  `json:"diskBus"`
	NetworkCard string   `json:"networkCard"`
	MAC         string   `json:"mac"`
	Seconds     float64  `json:"seconds"`
	Serial      []string `json:"serial,omitempty"` // the last lines
}

// Test boots a guest and reports whether its operating system came up. An error means that the test could not decide; a
// guest that fails to boot is reported in the Result. QEMU has exited when Test returns.
func Test(ctx context.Context, o Options) (Result, error) {
	q, err := findQEMU(o.Machine)
	if err != nil {
		return Result{}, err
	}
	q.kvm = !o.Emulate && kvmOpens(o.Machine)
	return q.test(ctx, o)
}
