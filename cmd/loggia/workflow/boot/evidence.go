package boot

import (
	"cmp"
	"net/netip"
	"strconv"
	"sync"
	"time"
)

const (
	maxResets = 10 // a first boot may restart, and the BIOS resets twice for each restart
	maxPanics = 3  // a boot loader may fall back after a panic, and again after the restart of a first boot

	// resetInterval is the shortest time between two resets that count. On a busy host, QEMU can report a single restart
	// as a burst of many resets.
	resetInterval = time.Second
)

// evidence collects what is seen of a guest in one run of QEMU. It is the writer of the serial console, and safe for
// concurrent use.
type evidence struct {
	options     Options
	log         *serialLog
	logPrefix   string
	onOSRunning func() // optional; called whenever the guest shows that its OS runs programs

	mu        sync.Mutex
	boot      currentBoot
	failure   string // final
	osRan     bool   // in any boot
	resets    int
	lastReset time.Time // the last one that counted
	panics    int
	hostPanic string // the line of a panic that the host may have caused
	crashed   bool   // see kernelCrash
	line      []byte // unfinished
	lastWrite time.Time
	idle      bool // no output since the last tick
	tail      []string
	logErr    error
	verdict   *Result
	concluded bool
}

// currentBoot is what a restart clears, since one boot must show all signs.
type currentBoot struct {
	console
	panicked     bool
	restartDelay time.Duration // that the kernel has announced after its panic

	sign   string // of a finished boot, other than SSH
	signAt time.Time

	lease      netip.Addr
	leasedAt   time.Time
	answeredAt time.Time // when the guest last answered at the leased address

	firstSSH time.Time // of the first response
	lastSSH  time.Time // zero if SSH has not responded since the sign, or the last probe failed
}

func (e *evidence) Write(p []byte) (int, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.idle = false
	e.lastWrite = time.Now()
	for _, c := range p {
		if c == '\n' || c == '\r' {
			e.endLine()
			continue
		}
		e.line = append(e.line, c)
		if len(e.line) == maxLine {
			e.endLine()
		}
	}
	return len(p), nil
}

func (e *evidence) endLine() {
	text := plainText(e.line)
	e.line = e.line[:0]
	if text == "" || e.concluded {
		return
	}
	e.match(text, true)
	e.tail = append(e.tail[max(0, len(e.tail)+1-tailLines):], excerpt(text))
	e.logErr = e.log.add(e.logPrefix + text)
}

func (e *evidence) match(text string, finished bool) {
	for _, end := range deadEnds {
		if end.pattern.MatchString(text) {
			e.fail(end.failure)
		}
	}
	e.matchPanic(text)
	b := &e.boot
	expect := e.options.Expect
	b.read(text, finished)
	if b.prompt || b.cloudInitEnded {
		e.sawOSRunning()
	}
	if b.cloudInitFailed && e.options.RequireCloudInit {
		e.fail("cloud-init failed")
	}
	switch {
	case expect != nil:
		if expect.MatchString(text) || expect.MatchString(text+" ") { // a prompt has lost its space
			e.sawSign("a match of --expect")
		}
	case b.prompt:
		e.sawSign("a login prompt")
	case b.cloudInitEnded:
		e.sawSign("the end of cloud-init")
	}
}

func (e *evidence) matchPanic(text string) {
	b := &e.boot
	switch {
	case firmwareStart.MatchString(text): // the monitor's report of a restart can overtake the text of the panic
		b.panicked = false
	case b.panicked:
		if delay := panicRestart.FindStringSubmatch(text); delay != nil {
			seconds, _ := strconv.Atoi(delay[1])
			b.restartDelay = time.Duration(seconds) * time.Second
		}
	case kernelPanic.MatchString(text):
		b.panicked = true
		e.panics++
		if e.panics >= maxPanics {
			e.fail(panicked)
		}
	}
	e.crashed = e.crashed || kernelCrash.MatchString(text)
	if hostPanic.MatchString(text) {
		e.hostPanic = cmp.Or(e.hostPanic, excerpt(text))
	}
}

func (e *evidence) fail(failure string) { e.failure = cmp.Or(e.failure, failure) }

func (e *evidence) sawOSRunning() {
	e.osRan = true
	if e.onOSRunning != nil {
		e.onOSRunning()
	}
}

func (e *evidence) sawSign(sign string) {
	if e.boot.sign != "" {
		return
	}
	e.boot.sign = sign
	e.boot.signAt = time.Now()
	e.boot.lastSSH = time.Time{} // that response may have come from the initramfs
	e.sawOSRunning()
}

func (e *evidence) sawLease(address netip.Addr) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.boot.lease = address
	e.boot.leasedAt = time.Now()
	e.sawOSRunning()
}

// lease returns the address that the OS has obtained, or an invalid one.
func (e *evidence) lease() netip.Addr {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.boot.lease
}

func (e *evidence) sawARPReply(from netip.Addr) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if from == e.boot.lease {
		e.boot.answeredAt = time.Now()
	}
}

// needsProbe reports whether a response from a service is possible, and would count. SSH is probed no more than needed,
// because servers block a client that keeps connecting.
func (e *evidence) needsProbe(service string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	b := &e.boot
	needsSign := b.sign == "" && e.options.Expect == nil
	switch {
	case !b.lease.IsValid():
		return false
	case service != serviceSSH:
		return needsSign
	case needsSign:
		return b.lastSSH.IsZero() || b.waitedForSecondSign(time.Now()) && b.waitsFor() == ""
	}
	return e.options.RequireSSH && b.sign != "" && b.lastSSH.IsZero()
}

// sawProbe takes the outcome of a probe that began at the given time.
func (e *evidence) sawProbe(service string, began time.Time, responded bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	b := &e.boot
	switch {
	case !b.lease.IsValid() || began.Before(b.signAt): // the guest has restarted or moved on
	case !responded:
		if service == serviceSSH {
			b.lastSSH = time.Time{}
		}
	case service == serviceSSH:
		b.lastSSH = time.Now()
		b.firstSSH = cmp.Or(b.firstSSH, b.lastSSH)
		b.answeredAt = b.lastSSH
	default:
		e.sawSign("a response from " + service)
		b.answeredAt = time.Now()
	}
}

func (e *evidence) sawPowerOff() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.fail("the guest powered off")
}

func (e *evidence) sawReset() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.endLine()
	if time.Since(e.lastReset) >= resetInterval {
		e.resets++
		e.lastReset = time.Now()
	}
	if e.resets >= maxResets {
		e.fail(restarting)
	}
	e.boot = currentBoot{}
}
