package boot

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"sync"

	"loggia/internal/printable"
)

const (
	maxLine      = 4096 // bytes; a longer line is split
	maxSerialLog = 16 << 20
	tailLines    = 10
	maxResets    = 10 // a first boot may restart, and the BIOS resets twice for each restart

	timedOut = "the time ran out"
)

var (
	escapeSequence = regexp.MustCompile(`\x1b(\[[0-?]*[ -/]*[@-~]|[\]P][^\a\x1b]*(\a|\x1b\\)|[ -/]*[0-~])`)
	loginPrompt    = regexp.MustCompile(`^(\S+ )?login:($| +\[| +ci-info| +<\d+>)`) // boot messages may follow it
	cloudInitEnd   = regexp.MustCompile(`Cloud-init v\. \S+ finished at |` + seedMarker)
)

// deadEnds are console messages after which a guest does not boot without help.
var deadEnds = []struct {
	pattern *regexp.Regexp
	failure string
}{
	{regexp.MustCompile(`^No bootable device|BdsDxe: No bootable option|^Shell>$`), "the firmware found nothing to boot"},
	{regexp.MustCompile(`^Missing operating system|^grub( rescue)?>$`), "the boot loader found nothing to boot"},
	{regexp.MustCompile(`Kernel panic - not syncing`), "the kernel panicked"},
	{regexp.MustCompile(`^\(initramfs\)|^dracut:/#`), "the guest stopped in the shell of its initramfs"},
	{regexp.MustCompile(`(You are in|Entering) emergency mode`), "the guest entered emergency mode"},
	{regexp.MustCompile(`You are in rescue mode`), "the guest entered rescue mode"},
}

// evidence collects what is seen of a guest. It is the writer of the serial console, and safe for concurrent use.
type evidence struct {
	options Options

	mu        sync.Mutex
	seen      Result
	resets    int
	line      []byte // unfinished
	idle      bool   // no output since the last tick
	logged    int
	logErr    error
	concluded bool
}

func (e *evidence) Write(p []byte) (int, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.idle = false
	for _, c := range p {
		if c == '\n' || c == '\r' {
			e.endLine()
		} else if e.line = append(e.line, c); len(e.line) == maxLine {
			e.endLine()
		}
	}
	return len(p), nil
}

func plainText(line []byte) string {
	return printable.Line(strings.Trim(string(escapeSequence.ReplaceAll(line, nil)), " \t\x00"))
}

func (e *evidence) endLine() {
	text := plainText(e.line)
	if e.line = e.line[:0]; text == "" || e.concluded {
		return
	}
	e.match(text)
	e.seen.Serial = append(e.seen.Serial[max(0, len(e.seen.Serial)+1-tailLines):], fmt.Sprintf("%.160s", text))
	if e.options.SerialLog != nil && e.logErr == nil && e.logged < maxSerialLog {
		if e.logged += len(text) + 1; e.logged >= maxSerialLog {
			text = "loggia: the log ends here, at its limit of " + printable.Size(maxSerialLog)
		}
		_, e.logErr = fmt.Fprintln(e.options.SerialLog, text)
	}
}

func (e *evidence) match(text string) {
	for _, end := range deadEnds {
		if end.pattern.MatchString(text) {
			e.seen.Failure = cmp.Or(e.seen.Failure, end.failure)
		}
	}
	switch {
	case e.seen.Sign != "":
	case e.options.Expect != nil:
		if e.options.Expect.MatchString(text) || e.options.Expect.MatchString(text+" ") { // a prompt has lost its space
			e.seen.Sign = "a match of --expect"
		}
	case loginPrompt.MatchString(text):
		e.seen.Sign = "a login prompt"
	case cloudInitEnd.MatchString(text):
		e.seen.Sign = "the end of cloud-init"
	}
}

func (e *evidence) sawAddress() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.seen.Address = true
}

// needsResponse reports whether a response from the guest's services is possible, and would count.
func (e *evidence) needsResponse() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.seen.Address && e.options.Expect == nil
}

func (e *evidence) sawResponse(service string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.seen.Sign = cmp.Or(e.seen.Sign, "a response from "+service)
}

func (e *evidence) sawPowerOff() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.seen.Failure = cmp.Or(e.seen.Failure, "the guest powered off")
}

// sawReset forgets the signs so far, since one boot must show them all.
func (e *evidence) sawReset() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.endLine()
	if e.resets++; e.resets >= maxResets {
		e.seen.Failure = cmp.Or(e.seen.Failure, "the guest keeps restarting")
	}
	e.seen.Address, e.seen.Sign = false, ""
}

// tick reports whether there is a verdict. A prompt ends no line, so an unfinished line counts once the console is idle.
func (e *evidence) tick() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if text := plainText(e.line); e.idle && text != "" {
		e.match(text)
	}
	e.idle = true
	return e.seen.Failure != "" || e.passed()
}

func (e *evidence) passed() bool {
	return e.seen.Failure == "" && e.seen.Sign != "" && (e.seen.Address || e.options.NoNetwork)
}

// conclude returns the verdict, which is a timeout if there is no other.
func (e *evidence) conclude() (Result, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.endLine()
	e.concluded = true
	if e.logErr != nil {
		return Result{}, fmt.Errorf("--serial-log: %w", e.logErr)
	}
	r := e.seen
	var seen, missing []string
	if r.Address {
		seen = append(seen, "an address from DHCP")
	} else if !e.options.NoNetwork {
		missing = append(missing, "no address from DHCP")
	}
	if r.Sign != "" {
		seen = append(seen, r.Sign)
	} else if e.options.Expect != nil {
		missing = append(missing, "no match of --expect")
	} else {
		missing = append(missing, "no login prompt, SSH, RDP or end of cloud-init")
	}
	separator := " and "
	if len(seen) > 0 && len(missing) > 0 {
		separator = ", but "
	}
	r.Summary = "saw " + strings.Join(append(seen, missing...), separator)
	if e.resets > 0 {
		r.Summary += " since the last restart"
	}
	if r.Passed = e.passed(); !r.Passed {
		r.Failure = cmp.Or(r.Failure, timedOut)
		r.Summary = r.Failure + "; " + r.Summary
	}
	return r, nil
}
