// Package boot starts an untrusted disk in QEMU and decides whether its operating system boots.
//
// QEMU connects to Unix sockets of this process: one for each disk, which is served read-only over NBD, and one each for
// the serial console, the monitor and a copy of the network frames.
package boot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"time"

	"loggia/internal/nbd"
)

// Machine is the hardware that a guest expects.
type Machine struct {
	Arm64, UEFI, SecureBoot bool
	Windows                 bool // gets SATA and an Intel network card, since Windows comes without virtio drivers
	Memory                  int64
}

func (m Machine) String() string {
	architecture, firmware := "x64", "BIOS"
	if m.Arm64 {
		architecture = "Arm64"
	}
	if m.SecureBoot {
		firmware = "UEFI with Secure Boot"
	} else if m.UEFI {
		firmware = "UEFI"
	}
	return architecture + ", " + firmware
}

// Options describes one test.
type Options struct {
	Machine    Machine
	Disks      []nbd.Export // the OS disk, then the data disks
	Timeout    time.Duration
	Expect     *regexp.Regexp // if set, the only sign of a finished boot
	NoNetwork  bool           // the guest needs no address
	Emulate    bool           // do not try KVM
	SerialLog  io.Writer      // optional
	Screenshot string         // path of a PNG file; optional
	Warn       func(string)
}

// Result is the verdict on a guest. Its texts are bounded and free of control characters.
type Result struct {
	Passed  bool     `json:"passed"`
	Address bool     `json:"address"`           // the OS has obtained one
	Sign    string   `json:"sign,omitempty"`    // of a finished boot
	Failure string   `json:"failure,omitempty"` // what ended a failed test
	Summary string   `json:"summary"`           // what was and was not seen
	KVM     bool     `json:"kvm"`
	Seconds float64  `json:"seconds"`
	Serial  []string `json:"serial,omitempty"` // the last lines
}

// errQEMU marks a fault of QEMU, which says nothing about the guest.
var errQEMU = errors.New("QEMU failed")

// Test boots a guest. An error means that there is no verdict. QEMU has ended when Test returns.
func Test(ctx context.Context, o Options) (Result, error) {
	q, err := findQEMU(o.Machine)
	if err != nil {
		return Result{}, err
	}
	q.kvm = !o.Emulate && kvmOpens(o.Machine)
	return q.test(ctx, o)
}

func (q qemu) test(ctx context.Context, o Options) (Result, error) {
	deadline := time.Now().Add(o.Timeout)
	result, err := q.run(ctx, o, deadline)
	if q.kvm && errors.Is(err, errQEMU) { // nested KVM may open and still be unable to run a guest
		o.Warn(fmt.Sprintf("trying emulation, because with KVM, %v", err))
		q.kvm = false
		return q.run(ctx, o, deadline)
	}
	return result, err
}
