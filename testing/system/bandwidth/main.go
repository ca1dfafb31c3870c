// Command pacelab tests bandwidth limits. It changes them on a real cluster during replication, and compares them with
// the kernel's counters.
package main

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"loggia/api/v1"
	"loggia/testing/harness/clusterlab"
)

// The test's parameters.
const (
	window    = 10 * time.Second
	tolerance = 0.05             // above a limit and below it
	settle    = time.Second      // the time that a change may take to apply
	phaseTime = 13 * time.Second // of each limit
	look      = 100 * time.Millisecond
)

func main() {
	loggia := flag.String("loggia", "bin/loggia", "the binary")
	rtt := flag.Duration("rtt", 0, "round trip between regions; 0: veth pairs, whose packets are up to 64 KiB")
	deltas := flag.Bool("deltas", false, "replicate with deltas, and check only that the limit is not exceeded")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, *loggia, *rtt, *deltas); err != nil {
		fmt.Fprintln(os.Stderr, "pacelab: FAILED: "+err.Error())
		os.Exit(1)
	}
}

// lab is a cluster of four regions, of which d has two nodes. It collects the failures.
type lab struct {
	ctx   context.Context
	dir   string
	c     *clusterlab.Cluster
	wrong []string

	mayIdle bool // a link need not fill its limit
}

func run(ctx context.Context, loggia string, rtt time.Duration, deltas bool) (err error) {
	binary, err := filepath.Abs(loggia)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "loggia-pace-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	// A link is idle while the sender indexes the base of a delta, so only plain frames can be expected to fill a limit.
	mode := "never"
	if deltas {
		mode = "always"
	}
	c, err := clusterlab.New(ctx, clusterlab.Options{Loggia: binary, Dir: dir, Regions: []string{"a", "b", "c", "d", "d2"}, Seconds: map[string]string{"d2": "d"},
		Networks: true, RTT: rtt, Config: "deltas: {mode: " + mode + "}\n"})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	l := &lab{ctx: ctx, dir: dir, c: c, mayIdle: deltas}
	fmt.Printf("limits against the kernel's counters, in windows of %s; round trip %s\n", window, rtt)
	steps := []func() error{l.pair, l.out, l.in, l.node, l.nodes}
	if deltas {
		steps = []func() error{l.deltas}
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	if len(l.wrong) > 0 {
		return errors.New(strings.Join(l.wrong, "; "))
	}
	fmt.Println("all limits hold")
	return nil
}

// publish makes a version of a disk that does not compress, and returns its name.
func (l *lab) publish(mib int64, number, at string, regions string) (string, error) {
	file := filepath.Join(l.dir, "disk.raw")
	f, err := os.Create(file)
	if err != nil {
		return "", err
	}
	defer f.Close()
	var key [32]byte
	_, _ = rand.Read(key[:]) // never fails
	block, err := aes.NewCipher(key[:])
	if err != nil {
		return "", err
	}
	if _, err := io.CopyN(cipher.StreamWriter{S: cipher.NewCTR(block, make([]byte, 16)), W: f}, zeros{}, mib<<20); err != nil {
		return "", err
	}
	if err := f.Close(); err != nil { // publish refuses a file that is open for writing
		return "", err
	}
	name := "pace/disk/" + number
	return name, l.do(at, "publish", file, name, "--regions", regions, "--wait", "local", "--base", "")
}

type zeros struct{}

func (zeros) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}

func (l *lab) do(at string, args ...string) error {
	_, err := l.c.Run(l.ctx, os.Stderr, at, args...)
	return err
}

// received returns the bytes that regions have received from others, by the kernel's counters.
func (l *lab) received(pairs [][2]string) (int64, error) {
	var sum int64
	for _, p := range pairs {
		n, err := l.c.Lab.Between(p[1], p[0])
		if err != nil {
			return 0, err
		}
		sum += n.Received
	}
	return sum, nil
}

// checkLimit sets a limit during a transfer, and checks every window against it, starting one second after the change.
func (l *lab) checkLimit(what string, mbit int, flags []string, pairs ...[2]string) error {
	if err := l.do("d", append([]string{"limit", "set", fmt.Sprintf("%dMbit/s", mbit)}, flags...)...); err != nil {
		return err
	}
	if err := l.pause(settle); err != nil {
		return err
	}
	type sample struct {
		at time.Time
		n  int64
	}
	var samples []sample
	limit := float64(mbit) * 1e6 / 8
	least, most := 1e18, 0.0
	for began := time.Now(); time.Since(began) < phaseTime; {
		n, err := l.received(pairs)
		if err != nil {
			return err
		}
		now := sample{time.Now(), n}
		samples = append(samples, now)
		for now.at.Sub(samples[0].at) >= window+look {
			samples = samples[1:]
		}
		if d := now.at.Sub(samples[0].at); d >= window {
			rate := float64(now.n-samples[0].n) / d.Seconds()
			least, most = min(least, rate), max(most, rate)
		}
		if err := l.pause(look); err != nil {
			return err
		}
	}
	text := fmt.Sprintf("%-34s %4d Mbit/s: windows from %.1f to %.1f Mbit/s (%+.1f %% to %+.1f %%)", what, mbit, least*8e-6, most*8e-6, 100*(least/limit-1), 100*(most/limit-1))
	unused := least < limit*(1-tolerance)
	if l.mayIdle {
		unused = most < limit/2 // the check would show nothing
	}
	if most > limit*(1+tolerance) || unused {
		l.wrong = append(l.wrong, text)
		fmt.Println("WRONG: " + text)
		return nil
	}
	fmt.Println("ok:    " + text)
	return nil
}

func (l *lab) pause(d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-l.ctx.Done():
		return l.ctx.Err()
	}
}

// begin starts replications under a low limit, so that none finishes before the first phase.
func (l *lab) begin(flags []string, mib int64, number, at, regions string) (name string, err error) {
	if err := l.do("d", append([]string{"limit", "set", "8Mbit/s"}, flags...)...); err != nil {
		return "", err
	}
	return l.publish(mib, number, at, regions)
}

// finish removes a limit, and completes or cancels the replications.
func (l *lab) finish(flags []string, name string, keep bool) error {
	if err := l.do("d", append([]string{"limit", "remove"}, flags...)...); err != nil {
		return err
	}
	if keep {
		return l.do("d", "wait", name, "--timeout", "5m")
	}
	return l.do("d", "version", "delete", name)
}

// pair changes the limit of one pair of regions up and down.
func (l *lab) pair() error {
	flags := []string{"--from", "a", "--to", "b"}
	name, err := l.begin(flags, 600, "1.0.0", "a", "a,b")
	if err != nil {
		return err
	}
	for _, mbit := range []int{100, 20, 150} {
		if err := l.checkLimit("pair a->b", mbit, flags, [2]string{"a", "b"}); err != nil {
			return err
		}
	}
	return l.finish(flags, name, false)
}

// out limits the outbound traffic of a region that two others replicate from.
func (l *lab) out() error {
	flags := []string{"--from", "a"}
	name, err := l.begin(flags, 260, "2.0.0", "a", "a,b,c")
	if err != nil {
		return err
	}
	if err := l.checkLimit("out of a, to b and c", 120, flags, [2]string{"a", "b"}, [2]string{"a", "c"}); err != nil {
		return err
	}
	return l.finish(flags, name, true)
}

// in limits the inbound traffic of a region that replicates from three others. They hold the version that out
// published.
func (l *lab) in() error {
	flags := []string{"--to", "d"}
	if err := l.do("d", "limit", "set", "8Mbit/s", "--to", "d"); err != nil {
		return err
	}
	if err := l.do("d", "version", "update", "pace/disk/2.0.0", "--regions", "a,b,c,d"); err != nil {
		return err
	}
	if err := l.checkLimit("into d, from a, b and c", 100, flags, [2]string{"a", "d"}, [2]string{"b", "d"}, [2]string{"c", "d"},
		[2]string{"a", "d2"}, [2]string{"b", "d2"}, [2]string{"c", "d2"}); err != nil {
		return err
	}
	return l.finish(flags, "pace/disk/2.0.0", true)
}

// node limits the outbound traffic of a node.
func (l *lab) node() error {
	var s v1.Status
	if err := l.c.Get(l.ctx, "a", "/v1/status", &s); err != nil {
		return err
	}
	flags := []string{"--from-node", s.Node}
	name, err := l.begin(flags, 260, "3.0.0", "a", "a,b")
	if err != nil {
		return err
	}
	if err := l.checkLimit("out of the node of a", 100, flags, [2]string{"a", "b"}); err != nil {
		return err
	}
	return l.finish(flags, name, false)
}

// nodes limits the inbound traffic of a region whose two nodes each run a replication.
func (l *lab) nodes() error {
	flags := []string{"--to", "d"}
	one, err := l.begin(flags, 180, "4.0.0", "a", "a,d")
	if err != nil {
		return err
	}
	two, err := l.publish(180, "4.1.0", "a", "a,d")
	if err != nil {
		return err
	}
	if err := l.checkLimit("into d, by its two nodes", 100, flags, [2]string{"a", "d"}, [2]string{"a", "d2"}); err != nil {
		return err
	}
	return errors.Join(l.do("d", "version", "delete", one), l.finish(flags, two, false))
}
