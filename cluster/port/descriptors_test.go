//go:build unix

package port

import (
	"net"
	"testing"
)

func TestZoneFollowsTheDescriptor(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	raw, err := c.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var fd int
	if err := raw.Control(func(n uintptr) { fd = int(n) }); err != nil {
		t.Fatal(err)
	}

	size := max(minZone, fd/6)
	for limit, want := range map[int]zone{0: roomy, fd + 1: reserved, fd + size*3/2: crowded, fd + 4*size: roomy} {
		if got := zoneOf(c, limit); got != want {
			t.Errorf("descriptor %d of %d is in zone %d, want %d", fd, limit, got, want)
		}
	}
}
