package e2e

import (
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"loggia/testing/harness/disks"
)

// Commands that compare versions receive each leaf that those share at most once.
func TestComparisonsDoNotRepeatSharedLeaves(t *testing.T) {
	t.Parallel()
	const size, spans, manifestBytes = 1024 * mib, 16, 290_000
	c := startDev(t, "a,b")
	file := filepath.Join(c.dir, "disk.raw")
	extents := disks.Evenly(size, 192*mib, spans)
	for n, regions := range []string{"a,b", "a", "a"} { // each version lacks one more span, so a bundle needs no data
		if err := disks.Spread(file, size, extents[:spans-n], 1); err != nil {
			t.Fatal(err)
		}
		c.ok(t, "publish", file, fmt.Sprint("g/i/1.0.", n), "--regions", regions, "--as-is")
	}

	node, _, _ := strings.Cut(strings.TrimPrefix(c.value("LOGGIA_ADDRESS"), "https://"), ",")
	address, received := startCountingRelay(t, node)
	for _, command := range []string{
		"diff g/i/1.0.0 g/i/1.0.1",
		"version update g/i/1.0.2 --regions a,b --dry-run",
		"replicate g --add-region b --dry-run",
		"bundle create g/i/1.0.2 --base g/i/1.0.1 -o " + filepath.Join(c.dir, "bundle"),
	} {
		received.Store(0)
		c.with("LOGGIA_ADDRESS=https://"+address).ok(t, strings.Fields(command)...)
		if got := received.Load(); got < manifestBytes/2 || got > manifestBytes*3/2 {
			t.Errorf("%s received %d bytes, want about one manifest of %d", command, got, manifestBytes)
		}
	}
}

// startCountingRelay forwards connections to an address, and counts the bytes that come from there.
func startCountingRelay(t *testing.T, to string) (address string, received *byteCounter) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	received = new(byteCounter)
	relay := func(near net.Conn) {
		defer near.Close()
		far, err := net.Dial("tcp", to)
		if err != nil {
			return // the command fails
		}
		defer far.Close()
		go func() { _, _ = io.Copy(near, io.TeeReader(far, received)) }()
		_, _ = io.Copy(far, near)
	}
	go func() {
		for near, err := listener.Accept(); err == nil; near, err = listener.Accept() {
			go relay(near)
		}
	}()
	return listener.Addr().String(), received
}

type byteCounter struct{ atomic.Int64 }

func (c *byteCounter) Write(b []byte) (int, error) {
	c.Add(int64(len(b)))
	return len(b), nil
}
