package ports

import (
	"net"
	"runtime"
	"testing"
)

func TestReservedPortsAreUsableAndNeverRepeat(t *testing.T) {
	seen := map[int]bool{}
	for range 300 {
		port, err := Reserve()
		if err != nil || seen[port] {
			t.Fatalf("port %d: repeated %v, error %v", port, seen[port], err)
		}
		seen[port] = true
	}
	runtime.GC()
	for port := range seen {
		if reserve(port) == nil {
			t.Errorf("port %d was reserved twice", port)
		}
		if err := probe(loopback(port)); err != nil {
			t.Errorf("a server cannot use port %d: %v", port, err)
		}
	}
}

func TestRangeHasNoPortThatFetchBlocks(t *testing.T) {
	const highestBlocked = 10080 // https://fetch.spec.whatwg.org/#port-blocking
	if firstPort <= highestBlocked {
		t.Errorf("the range starts at %d, but browsers and Node.js refuse port %d", firstPort, highestBlocked)
	}
}

func TestProbeNoticesUDP(t *testing.T) {
	address, err := Address()
	if err != nil {
		t.Fatal(err)
	}
	udp, err := net.ListenPacket("udp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	if probe(address) == nil {
		t.Errorf("%s is in use and passed the probe", address)
	}
}
