package e2e

import (
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// gate is a TCP relay to a node that stops forwarding after a number of bytes in one direction. Its connections stay
// open until cut is called.
type gate struct {
	listener net.Listener
	target   string
	shut     chan struct{} // closed when the gate has closed
	done     chan struct{} // closed at the test's end
	slow     atomic.Int64  // delay in nanoseconds for each piece of at most 32 KiB
	// If set, a connection stalls once it carries more than this toward the node in half a second, as with a wrong MTU.
	burst atomic.Int64

	mu       sync.Mutex
	up, down int64 // bytes that may still pass to the node and from it
	conns    []net.Conn
}

// startGate starts a gate in front of a node and returns its URL. A negative budget means no limit.
func startGate(t *testing.T, url string, up, down int64) (*gate, string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	g := &gate{listener: l, target: strings.TrimPrefix(url, "https://"), shut: make(chan struct{}), done: make(chan struct{}), up: up, down: down}
	var work sync.WaitGroup
	work.Go(func() { g.accept(&work) })
	t.Cleanup(func() {
		close(g.done)
		l.Close()
		g.cut()
		work.Wait()
	})
	return g, "https://" + l.Addr().String()
}

// cut ends every connection.
func (g *gate) cut() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, c := range g.conns {
		c.Close()
	}
}

func (g *gate) accept(work *sync.WaitGroup) {
	for {
		in, err := g.listener.Accept()
		if err != nil {
			return // the test has ended
		}
		out, err := net.Dial("tcp", g.target)
		if err != nil {
			in.Close()
			continue
		}
		g.mu.Lock()
		g.conns = append(g.conns, in, out)
		g.mu.Unlock()
		work.Go(func() { g.relay(out, in, &g.up) })
		work.Go(func() { g.relay(in, out, &g.down) })
	}
}

// relay copies until its budget is spent, then blocks.
func (g *gate) relay(to, from net.Conn, budget *int64) {
	buf := make([]byte, 32<<10)
	var recent int64
	for since := time.Now(); ; {
		n, err := from.Read(buf)
		if recent += int64(n); time.Since(since) > time.Second/2 {
			since, recent = time.Now(), int64(n)
		}
		for budget == &g.up && g.burst.Load() > 0 && recent > g.burst.Load() {
			select {
			case <-time.After(time.Second):
			case <-g.done:
				return
			}
		}
		if n > 0 && !g.spend(budget, int64(n)) {
			<-g.done
			return
		}
		if d := time.Duration(g.slow.Load()); d > 0 {
			select {
			case <-time.After(d):
			case <-g.done:
				return
			}
		}
		if _, werr := to.Write(buf[:n]); err != nil || werr != nil {
			if err == io.EOF {
				_ = to.(*net.TCPConn).CloseWrite() // it may be gone
				return
			}
			to.Close()
			from.Close()
			return
		}
	}
}

// unlimitedBudget is a budget that no test exhausts, so that left can measure the traffic.
const unlimitedBudget = 1 << 40

// left returns the remaining budget toward the node.
func (g *gate) left() int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.up
}

// relayed returns the bytes that have passed in both directions, if both budgets began as unlimitedBudget.
func (g *gate) relayed() int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return 2*unlimitedBudget - g.up - g.down
}

func (g *gate) spend(budget *int64, n int64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if *budget < 0 {
		return true
	}
	if *budget < n {
		*budget = 0
		select {
		case <-g.shut:
		default:
			close(g.shut)
		}
		return false
	}
	*budget -= n
	return true
}
