//go:build unix

package boot

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode"

	"loggia/internal/nbd"
	"loggia/testing/harness/fakeqemu"
)

func TestMain(m *testing.M) {
	fakeqemu.Main()
	m.Run()
}

func TestVerdicts(t *testing.T) {
	const noSign = "the time ran out; saw an address from DHCP, but no login prompt, SSH, RDP or end of cloud-init"
	lease, expect := fakeqemu.Lease("MSFT 5.0"), Options{Expect: regexp.MustCompile(`^app ready$`)}
	jumbo := append([]byte{0, 1, 0, 0}, make([]byte, 1<<16)...)
	for _, c := range []struct {
		options      Options
		frames       []byte
		serial, want string
	}{
		{Options{}, lease, "\x1b[0m\x1b]104\adebian login: ", "saw an address from DHCP and a login prompt"},
		{Options{}, slices.Concat(jumbo, lease), "a login: [ 9.1] x\n", "saw an address from DHCP and a login prompt"},
		{Options{}, lease, "Cloud-init v. 22.4 finished at Mon\n", "saw an address from DHCP and the end of cloud-init"},
		{Options{}, lease, "Last login: Mon\nStarting login: ok\n" + userData, noSign},
		{Options{}, fakeqemu.Lease("PXEClient:Arch:7"), "a login: ", "the time ran out; saw a login prompt, but no address"},
		{Options{}, lease[:len(lease)-1], "a login: ", "the time ran out; saw a login prompt, but no address"},
		{Options{NoNetwork: true}, nil, "a login: ", "saw a login prompt"},
		{Options{NoNetwork: true}, nil, "", "the time ran out; saw no login prompt"},
		{expect, lease, "app ready\r\n", "saw an address from DHCP and a match of --expect"},
		{expect, lease, "app ready soon\na login: ", "the time ran out; saw an address from DHCP, but no match"},
		{Options{}, lease, "You are in emergency mode.\na login: ", "the guest entered emergency mode; saw an address"},
		{Options{}, nil, "grub rescue> ", "the boot loader found nothing"},
	} {
		e := &evidence{options: c.options}
		watchFrames(bytes.NewReader(c.frames), e)
		for _, b := range []byte(c.serial) {
			_, _ = e.Write([]byte{b})
			e.tick()
		}
		e.tick()
		watchFrames(bytes.NewReader(fakeqemu.ARPReply()), e)
		early := e.tick()
		r, _ := e.conclude()
		if !strings.HasPrefix(r.Summary, c.want) || r.Passed != strings.HasPrefix(c.want, "saw") || early == (r.Failure == timedOut) {
			t.Errorf("%q: early %t, %+v; want %q", c.serial, early, r, c.want)
		}
	}
}

func TestSignsOfTwoBootsDoNotAddUp(t *testing.T) {
	e := &evidence{}
	e.sawLease(guestAddress)
	e.sawARPReply(guestAddress)
	e.sawReset()
	_, _ = e.Write([]byte("a login: "))
	e.sawProbe(serviceSSH, time.Now(), true)
	if r, _ := e.conclude(); r.Passed {
		t.Errorf("%+v", r)
	}
}

func TestSerialLogIsBounded(t *testing.T) {
	var log bytes.Buffer
	e := &evidence{log: &serialLog{w: &log, size: maxSerialLog - 2*maxLine}}
	_, _ = e.Write(bytes.Repeat([]byte("x"), 20*maxLine))
	if log.Len() > 2*maxLine || !strings.Contains(log.String(), "at its limit") {
		t.Errorf("%d bytes were logged", log.Len())
	}
}

func TestTimeoutWhileWaitingForDataIsNoVerdict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for pending := range int64(2) {
			v := &vm{evidence: &evidence{options: Options{Timeout: time.Minute}}}
			v.pendingReads.Store(pending)
			if r, err := v.awaitVerdict(t.Context(), time.Now().Add(time.Minute)); r.Passed || (err != nil) != (pending > 0) {
				t.Errorf("%d pending reads: %+v, %v", pending, r, err)
			}
		}
	})
}

func TestOnlyAResponseCounts(t *testing.T) {
	services, err := forwardedServices()
	if err != nil {
		t.Fatal(err)
	}
	for response, from := range map[string]string{"": "", "HTTP/1.1": "", rdpRequest: "", "SSH-2.0-x": "SSH", "\x03\x00\x00\x13\x0e\xd0": "RDP"} {
		for _, s := range services {
			l, err := net.Listen("tcp4", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			s.address = l.Addr().String()
			go func() {
				if conn, err := l.Accept(); err == nil {
					_, _ = io.CopyN(io.Discard, conn, int64(len(s.request)))
					_, _ = io.WriteString(conn, response)
					conn.Close()
				}
			}()
			if got := s.responds(t.Context()); got != (s.name == from) {
				t.Errorf("%s counts %q: %t", s.name, response, got)
			}
			l.Close()
		}
	}
}

type unreadable struct{ nbd.Export }

func (unreadable) ReadCached([]byte, int64) bool             { return false }
func (unreadable) Read(context.Context, []byte, int64) error { return errors.New("bad chunk") }

func TestRun(t *testing.T) {
	const offAfterRestart = "the guest powered off; saw no address from DHCP and no login prompt, SSH, RDP or end of cloud-init " +
		"since the last restart"
	q := qemu{program: filepath.Join(fakeqemu.Install(t), "qemu-system-x86_64"), kvm: true}
	guest := func(steps ...string) nbd.Export { return LocalDisk{bytes.NewReader(fakeqemu.Disk(steps...))} }
	for want, disk := range map[string]nbd.Export{
		"saw an address from DHCP and a login prompt":      guest("crash -accel kvm", "dhcp", "print a login: "),
		"saw an address from DHCP and a response from SSH": guest("crash -accel kvm", "dhcp", "ssh"),
		"the guest powered off":                            guest("event SHUTDOWN", "event STOP"),
		offAfterRestart:                                    guest("event RESET", "event SHUTDOWN", "event STOP"),
		"error: QEMU failed: crashed":                      guest("crash"),
		"error: QEMU failed: it paused":                    guest("event STOP"),
		"error: QEMU cannot store":                         guest("event BLOCK_IO_ERROR", "event STOP"),
		"error: read a disk at byte 0: bad chunk":          unreadable{guest()},
	} {
		screen := filepath.Join(t.TempDir(), "screen")
		r, err := q.test(t.Context(), Options{Disks: []nbd.Export{disk}, Timeout: 5 * time.Minute, Screenshot: screen, Warn: func(string) {}})
		if err != nil {
			r.Summary = "error: " + err.Error()
		} else if _, err := os.Stat(screen); err != nil {
			t.Error(err)
		}
		if !strings.HasPrefix(r.Summary, want) || r.Passed != strings.HasPrefix(want, "saw") || r.Passed && r.KVM {
			t.Errorf("got %+v, want %q", r, want)
		}
	}
}

func TestFirmware(t *testing.T) {
	dir := filepath.Join(fakeqemu.Install(t), "../share/qemu/firmware")
	for _, m := range []Machine{{}, {SecureBoot: true}, {Arm64: true}} {
		f, err := findFirmware(m, dir)
		if err != nil || f.Targets[0].Architecture != m.target().architecture || (len(f.Features) > 0) != m.SecureBoot {
			t.Errorf("%+v: %+v, %v", m, f, err)
		}
	}
	if _, err := findFirmware(Machine{UEFI: true}, t.TempDir()); err == nil || !strings.Contains(err.Error(), "package ovmf") {
		t.Errorf("without firmware: %v", err)
	}
}

func FuzzFrames(f *testing.F) {
	f.Add(fakeqemu.Lease("PXEClient"))
	f.Add(fakeqemu.ARPReply())
	f.Fuzz(func(_ *testing.T, frames []byte) { watchFrames(bytes.NewReader(frames), &evidence{}) })
}

func FuzzSerial(f *testing.F) {
	f.Add([]byte("\x1b]0;title\a\x9b\u009b\b\x1b\r\n" + strings.Repeat("a\n", 20)))
	f.Fuzz(func(t *testing.T, serial []byte) {
		e := &evidence{}
		_, _ = e.Write(serial)
		if r, _ := e.conclude(); r.Passed || len(r.Serial) > tailLines || strings.ContainsFunc(strings.Join(r.Serial, ""), unicode.IsControl) {
			t.Errorf("%+v", r)
		}
	})
}
