// Package ports reserves loopback ports for servers that a test starts later, or restarts.
//
// A port from listening on ":0" is not safe for that: once it is closed, the kernel can give it to any other listener
// or outgoing connection. Reserved ports are below the ephemeral range and below the range of loggia dev --port 0.
// Each is even. The process listens on the next odd port until it exits, which keeps other test processes away.
package ports

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"runtime"
	"sync"
	"syscall"
)

// The range starts above 10080, the highest port that the Fetch standard blocks in browsers and Node.js.
const firstPort, endPort = 10100, 20000

// guards keeps the listeners reachable, since the garbage collector would close them.
var guards struct {
	sync.Mutex
	listeners []net.Listener
}

// Reserve returns a port that is free for TCP and UDP. No other caller gets it while this process runs.
func Reserve() (port int, err error) {
	for range 100 {
		port = firstPort + 2*rand.IntN((endPort-firstPort)/2)
		if err = reserve(port); err == nil {
			return port, nil
		}
	}
	return 0, fmt.Errorf("no free port from %d to %d: %w", firstPort, endPort-1, err)
}

// Address reserves a port and returns it as "127.0.0.1:port".
func Address() (string, error) {
	port, err := Reserve()
	if err != nil {
		return "", err
	}
	return loopback(port), nil
}

func loopback(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

func reserve(port int) error {
	guard, err := net.Listen("tcp", loopback(port+1))
	if err != nil {
		return err
	}
	if err := probe(loopback(port)); err != nil {
		return errors.Join(err, guard.Close())
	}
	guards.Lock()
	defer guards.Unlock()
	guards.listeners = append(guards.listeners, guard)
	return nil
}

func probe(address string) error {
	// A child forked during the probe would keep the sockets bound until its exec.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	tcp, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	defer tcp.Close()
	if runtime.GOOS == "windows" { // no node gossips there, and Go cannot open UDP sockets under Wine 10
		return nil
	}
	udp, err := net.ListenPacket("udp", address)
	if err != nil {
		return err
	}
	return udp.Close()
}
