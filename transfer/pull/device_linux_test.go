//go:build devices

package pull

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"

	"loggia/diskformat"
)

// loop returns a loop device with the given contents, which exists until the test or its process ends. It needs root.
func loop(t *testing.T, b []byte) string {
	t.Helper()
	control, err := os.Open("/dev/loop-control")
	if err != nil {
		t.Fatalf("loop devices, for which root is needed: %v", err)
	}
	defer control.Close()
	name := filepath.Join(t.TempDir(), "behind")
	if err := os.WriteFile(name, b, 0o600); err != nil {
		t.Fatal(err)
	}
	behind, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer behind.Close()
	for {
		n, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
		if err != nil {
			t.Fatalf("a free loop device: %v", err)
		}
		dev, err := os.OpenFile("/dev/loop"+strconv.Itoa(n), os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		// The kernel detaches the device when its last descriptor is closed.
		err = unix.IoctlLoopConfigure(int(dev.Fd()), &unix.LoopConfig{Fd: uint32(behind.Fd()), Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR}})
		if err == nil {
			t.Cleanup(func() { _ = dev.Close() })
			return dev.Name()
		}
		_ = dev.Close()
		if !errors.Is(err, unix.EBUSY) { // EBUSY: another process took this device first
			t.Fatalf("%s: %v", dev.Name(), err)
		}
	}
}

// TestBlockDevice pulls to a real device, first over unrelated data and then over an older disk that is also the seed.
// A device that is in use is rejected.
func TestBlockDevice(t *testing.T) {
	both := newGenerations(t)
	g := both.to(t, both.v1, both.old)
	g.out = loop(t, bytes.Repeat([]byte{0xaa}, len(g.disk)))
	if _, err := Run(t.Context(), newNode(g.g, g.d), g.options()); err != nil {
		t.Fatal(err)
	}
	g.check()

	user, err := os.OpenFile(g.out, os.O_RDONLY|unix.O_EXCL, 0) // as a mount does
	if err != nil {
		t.Fatal(err)
	}
	defer user.Close()
	g.d = both.v2
	if _, err := Run(t.Context(), newNode(g.g, g.d), g.options()); !errors.Is(err, unix.EBUSY) {
		t.Errorf("a device in use: got %v, want EBUSY", err)
	}
	g.check()
	_ = user.Close()

	seed, err := diskformat.Open(g.out, diskformat.Options{Format: diskformat.Raw})
	if err != nil {
		t.Fatal(err)
	}
	defer seed.Close()
	g.disk = both.disk
	o := g.options()
	o.Seed = seed
	p, err := Run(t.Context(), newNode(g.g, g.d), o)
	if err != nil {
		t.Fatal(err)
	}
	g.check()
	if p.Done() != p.Total || p.Wire > g.d.New+g.d.New/4 {
		t.Errorf("%+v, %d bytes are new", p, g.d.New)
	}
}
