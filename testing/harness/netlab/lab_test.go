//go:build full

package netlab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
)

func newLab(t *testing.T, o Options) *Lab {
	t.Helper()
	l, err := New(o)
	if err != nil {
		t.Fatal(err) // the error explains what the environment forbids
	}
	t.Cleanup(func() {
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	})
	return l
}

// echo starts an echo server on host 0 of a region.
func echo(t *testing.T, l *Lab, region string) string {
	t.Helper()
	ln, err := l.Listen(t.Context(), region, "tcp", netip.AddrPortFrom(l.Addr(region, 0), 0).String())
	if err != nil {
		t.Fatal(err)
	}
	var conns errgroup.Group
	conns.Go(func() error {
		for {
			c, err := ln.Accept()
			if err != nil {
				return nil // closed
			}
			conns.Go(func() error {
				_, err := io.Copy(c, c)
				return errors.Join(err, c.Close())
			})
		}
	})
	t.Cleanup(func() {
		_ = ln.Close() // stops the server
		_ = conns.Wait()
	})
	return ln.Addr().String()
}

func dial(t *testing.T, l *Lab, region, address string) net.Conn {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	c, err := l.Dial(ctx, region, "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// ping sends n bytes and waits for them to come back.
func ping(c net.Conn, n int, patience time.Duration) (time.Duration, error) {
	start := time.Now()
	if err := c.SetDeadline(start.Add(patience)); err != nil {
		return 0, err
	}
	var g errgroup.Group
	g.Go(func() error {
		_, err := c.Write(make([]byte, n))
		return err
	})
	g.Go(func() error {
		_, err := io.ReadFull(c, make([]byte, n))
		return err
	})
	err := g.Wait()
	return time.Since(start), err
}

// checkRoundTrip checks that no response arrives early, and that the links add no more than rtt. A busy machine can delay
// a response by any amount, so relay_test.go checks the exact arrival times in virtual time.
func checkRoundTrip(t *testing.T, l *Lab, c net.Conn, rtt time.Duration) {
	t.Helper()
	for range 5 {
		if took, err := ping(c, 100, 30*time.Second); err != nil || took < rtt {
			t.Fatalf("round trip %s, %v, want at least %s", took, err, rtt)
		}
	}
	for _, k := range l.links {
		var delay time.Duration
		if !k.veth {
			delay = time.Duration(k.relays[0].delay.Load() + k.relays[1].delay.Load())
		}
		if delay != rtt {
			t.Errorf("the link from %s to %s adds %s, want %s", k.a.name, k.b.name, delay, rtt)
		}
	}
}

func TestRoundTrip(t *testing.T) {
	for _, rtt := range []time.Duration{0, 100 * time.Millisecond} {
		t.Run(rtt.String(), func(t *testing.T) {
			l := newLab(t, Options{Regions: []string{"eu", "us", "asia"}, RTT: rtt})
			checkRoundTrip(t, l, dial(t, l, "us", echo(t, l, "eu")), rtt)
		})
	}
}

func TestSetRTT(t *testing.T) {
	l := newLab(t, Options{Regions: []string{"eu", "us"}, RTT: 10 * time.Millisecond})
	c := dial(t, l, "us", echo(t, l, "eu"))
	for _, rtt := range []time.Duration{200 * time.Millisecond, 20 * time.Millisecond} {
		must(t, l.SetRTT(rtt))
		checkRoundTrip(t, l, c, rtt)
	}
	if err := l.SetRTT(-1); err == nil {
		t.Error("set a negative round trip")
	}
	near := newLab(t, Options{Regions: []string{"eu", "us"}})
	if err := near.SetRTT(time.Second); !errors.Is(err, ErrNoRelay) {
		t.Errorf("without a relay: %v, want %v", err, ErrNoRelay)
	}
}

func TestTCPBuffer(t *testing.T) {
	l := newLab(t, Options{Regions: []string{"eu"}, TCPBuffer: 16 << 20})
	out, err := l.Command("eu", "cat", "/proc/sys/net/ipv4/tcp_rmem", "/proc/sys/net/ipv4/tcp_wmem").Output()
	if got := strings.Fields(string(out)); err != nil || len(got) != 6 || got[2] != "16777216" || got[5] != "16777216" {
		t.Errorf("got %q, %v, want 16777216 twice", out, err)
	}
}

func TestCommandContext(t *testing.T) {
	l := newLab(t, Options{Regions: []string{"eu"}})
	ctx, cancel := context.WithCancel(t.Context())
	cmd := l.CommandContext(ctx, "eu", "sleep", "1000")
	must(t, cmd.Start())
	if group, err := syscall.Getpgid(cmd.Process.Pid); err != nil || group != cmd.Process.Pid {
		t.Errorf("in process group %d, %v, want one of its own, %d", group, err, cmd.Process.Pid)
	}
	cancel()
	var exit *exec.ExitError
	if err := cmd.Wait(); !errors.As(err, &exit) || exit.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
		t.Errorf("the command ended with %v, want killed", err)
	}
}

func TestNoLatencyWithinARegion(t *testing.T) {
	l := newLab(t, Options{Regions: []string{"eu", "us"}, RTT: time.Second})
	if _, err := ping(dial(t, l, "eu", echo(t, l, "eu")), 1<<16, 30*time.Second); err != nil {
		t.Fatal(err)
	}
	// Only the links delay packets, and they count each one.
	if got, err := l.Counters("eu"); err != nil || got != (Traffic{}) {
		t.Errorf("crossed a border: %+v, %v", got, err)
	}
}

func TestCounters(t *testing.T) {
	for _, rtt := range []time.Duration{0, 10 * time.Millisecond} {
		t.Run(rtt.String(), func(t *testing.T) {
			l := newLab(t, Options{Regions: []string{"eu", "us", "asia"}, RTT: rtt})
			const n = 8 << 20
			if _, err := ping(dial(t, l, "us", echo(t, l, "eu")), n, 30*time.Second); err != nil {
				t.Fatal(err)
			}
			sum, link := stableCounters(t, l)
			for _, got := range []int64{sum.Received, sum.Sent} {
				if got < n || got > n+n/10 {
					t.Errorf("counted %d bytes of %d each way", got, n)
				}
			}
			if link != sum {
				t.Errorf("us to eu %+v, all of us %+v", link, sum)
			}
			if link, err := l.Between("us", "asia"); err != nil || link.Sent > 1000 {
				t.Errorf("us to asia %+v, %v", link, err)
			}
		})
	}
}

// stableCounters returns the counters of region us and its link to eu once they stop changing. TCP may send an acknowledgement
// shortly after the last byte.
func stableCounters(t *testing.T, l *Lab) (sum, link Traffic) {
	t.Helper()
	for end := time.Now().Add(10 * time.Second); ; {
		before, err := l.Counters("us")
		must(t, err)
		link, err = l.Between("us", "eu")
		must(t, err)
		sum, err = l.Counters("us")
		must(t, err)
		if before == sum {
			return sum, link
		}
		if time.Now().After(end) {
			t.Fatalf("us still counts: %+v, then %+v", before, sum)
		}
	}
}

func TestPartition(t *testing.T) {
	for _, rtt := range []time.Duration{0, 20 * time.Millisecond} {
		t.Run(rtt.String(), func(t *testing.T) {
			l := newLab(t, Options{Regions: []string{"eu", "us", "asia"}, RTT: rtt})
			server := echo(t, l, "eu")
			us, asia := dial(t, l, "us", server), dial(t, l, "asia", server)
			must(t, l.Partition("us"))
			must(t, l.Partition("us")) // idempotent
			if _, err := ping(us, 10, 300*time.Millisecond); !timedOut(err) {
				t.Errorf("across the partition: %v, want a timeout", err)
			}
			if _, err := ping(asia, 10, 10*time.Second); err != nil {
				t.Errorf("beside the partition: %v", err)
			}
			must(t, l.Heal("us"))
			// TCP retransmits the bytes that were sent during the partition, so they come back first.
			if _, err := ping(us, 10, 30*time.Second); err != nil {
				t.Errorf("after it: %v", err)
			}
			must(t, l.Cut("asia", "eu"))
			if _, err := ping(asia, 10, 300*time.Millisecond); !timedOut(err) {
				t.Errorf("over a cut link: %v, want a timeout", err)
			}
			must(t, l.Join("asia", "eu"))
			if _, err := ping(asia, 10, 30*time.Second); err != nil {
				t.Errorf("over the joined link: %v", err)
			}
		})
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func timedOut(err error) bool {
	var ne net.Error
	return errors.As(err, &ne) && ne.Timeout()
}

// throughput returns the Mbit/s at which parallel streams carry total bytes from us to eu.
func throughput(t *testing.T, l *Lab, streams int, total int64) float64 {
	t.Helper()
	ln, err := l.Listen(t.Context(), "eu", "tcp", netip.AddrPortFrom(l.Addr("eu", 0), 0).String())
	must(t, err)
	defer ln.Close()
	var from, to []net.Conn
	for range streams { // the handshakes are not measured
		from = append(from, dial(t, l, "us", ln.Addr().String()))
		c, err := ln.Accept()
		must(t, err)
		to = append(to, c)
	}
	var g errgroup.Group
	start := time.Now()
	for i, c := range from {
		g.Go(func() error {
			_, err := io.CopyN(c, zeros{}, total/int64(streams))
			return errors.Join(err, c.Close())
		})
		g.Go(func() error {
			n, err := io.Copy(io.Discard, to[i])
			if n != total/int64(streams) {
				err = errors.Join(err, fmt.Errorf("got %d bytes", n))
			}
			return errors.Join(err, to[i].Close())
		})
	}
	must(t, g.Wait())
	return float64(total) * 8 / 1e6 / time.Since(start).Seconds()
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) { return len(p), nil }

func TestParallelStreamsCrossALongLink(t *testing.T) {
	l := newLab(t, Options{Regions: []string{"eu", "us"}, RTT: 100 * time.Millisecond})
	const n = 128 << 20
	t.Logf("%.0f Mbit/s", throughput(t, l, 8, n))
	if _, link := stableCounters(t, l); link.Sent < n {
		t.Errorf("the link carried %d bytes of %d", link.Sent, n)
	}
}

// A slow machine can only lower the throughput. relay_test.go checks that the link reaches its rate.
func TestRateIsNotExceeded(t *testing.T) {
	l := newLab(t, Options{Regions: []string{"eu", "us", "asia"}, RTT: 10 * time.Millisecond, RateMbit: 100})
	if got := throughput(t, l, 2, 24<<20); got > 105 {
		t.Errorf("%.0f Mbit/s over a link of 100 Mbit/s", got)
	}
	for _, k := range l.links {
		if there, back := k.relays[0].rate, k.relays[1].rate; there != 100e6 || back != 100e6 {
			t.Errorf("the link from %s to %s has %d and %d bit/s", k.a.name, k.b.name, there, back)
		}
	}
}

func TestCommandRunsInItsRegionAndDiesWithTheLab(t *testing.T) {
	l, err := New(Options{Regions: []string{"eu", "us"}})
	must(t, err)
	out, err := l.Command("us", "ip", "-brief", "addr", "show", "dev", "lo").Output()
	if err != nil || !strings.Contains(string(out), l.Addr("us", 3).String()) {
		t.Errorf("got %q, %v, want the addresses of us", out, err)
	}
	// A shell with a child, which survives the shell unless the lab finds and kills it.
	cmd := l.Command("eu", "sh", "-c", "sleep 1000 & echo $!; wait")
	pipe, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	var child int
	if _, err := fmt.Fscan(pipe, &child); err != nil {
		t.Fatal(err)
	}
	if pids, err := inside(l.inodes()); err != nil || !slices.Contains(pids, child) || !slices.Contains(pids, cmd.Process.Pid) {
		t.Fatalf("in the lab: %v, %v, want %d and %d", pids, err, cmd.Process.Pid, child)
	}
	regions := l.inodes()
	must(t, l.Close())
	var exit *exec.ExitError
	if err := cmd.Wait(); !errors.As(err, &exit) || exit.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
		t.Errorf("the command ended with %v, want killed", err)
	}
	if pids, err := inside(regions); err != nil || len(pids) > 0 {
		t.Errorf("left in the lab: %v, %v", pids, err)
	}
}

func TestOptions(t *testing.T) {
	for name, o := range map[string]Options{
		"no region":     {},
		"long name":     {Regions: []string{"a-very-long-name"}},
		"twice":         {Regions: []string{"eu", "eu"}},
		"negative RTT":  {Regions: []string{"eu"}, RTT: -1},
		"negative rate": {Regions: []string{"eu"}, RateMbit: -1},
		"small buffer":  {Regions: []string{"eu"}, TCPBuffer: 1},
	} {
		if l, err := New(o); err == nil {
			must(t, l.Close())
			t.Errorf("%s: made a lab", name)
		}
	}
}
