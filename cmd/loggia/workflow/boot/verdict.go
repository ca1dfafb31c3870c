package boot

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// restartWait is how long the console may be silent after a panic before a restart is no longer expected.
	restartWait = 10 * time.Second
	// secondSignWait is how long a guest that uses its console has for another sign after SSH.
	secondSignWait = time.Minute
	// answerLifetime is how long a lease counts after the guest's last answer.
	answerLifetime = 10 * time.Second
)

// Values of Result.Failure that decide what happens next.
const (
	timedOut   = "the time ran out"
	waiting    = "the boot is still waiting"
	panicked   = "the kernel panicked"
	restarting = "the guest keeps restarting"
)

const signSSH = "a response from " + serviceSSH

// ranOutOfTime reports whether more time might have changed the verdict.
func (r Result) ranOutOfTime() bool { return r.Failure == timedOut || r.Failure == waiting }

func (b *currentBoot) waitedForSecondSign(at time.Time) bool {
	return !b.firstSSH.IsZero() && at.Sub(b.firstSSH) >= secondSignWait
}

// usesConsole reports whether the OS writes to the serial console.
func (e *evidence) usesConsole() bool {
	return e.boot.inUse || e.boot.lease.IsValid() && e.lastWrite.After(e.boot.leasedAt)
}

// onlySSH reports whether SSH is the only sign. An initramfs, or a boot that is stuck, can also run a server.
func (e *evidence) onlySSH() bool { return e.boot.sign == "" && !e.boot.lastSSH.IsZero() }

// finished reports whether the guest has finished booting. If the guest writes to its serial console, a response from
// SSH alone counts only after a wait for a second sign, such as a login prompt. final means that the test's time is up,
// and skips that wait.
func (e *evidence) finished(final bool) bool {
	b := &e.boot
	if !e.onlySSH() {
		return b.sign != ""
	}
	return !e.usesConsole() || b.waitsFor() == "" && (final || b.waitedForSecondSign(b.lastSSH))
}

// hasAddress reports whether the guest answers at its address, and has done so since its boot finished. An initramfs can
// obtain a lease for a system that has no network.
func (b *currentBoot) hasAddress() bool {
	return time.Since(b.answeredAt) < answerLifetime && !b.answeredAt.Before(b.signAt)
}

// unmet lists the requirements that the guest has not met.
func (e *evidence) unmet() (missing []string) {
	if e.options.RequireSSH && e.boot.lastSSH.IsZero() {
		missing = append(missing, "no response from SSH")
	}
	if e.options.RequireCloudInit && !e.boot.cloudInitSucceeded {
		missing = append(missing, "no success of cloud-init")
	}
	return missing
}

// decide returns whether the guest has passed, or why it has failed. If final is not set, it may return neither.
func (e *evidence) decide(final bool) (passed bool, failure string) {
	b := &e.boot
	switch {
	case e.failure != "":
		return false, e.failure
	case b.panicked:
		if final || time.Since(e.lastWrite) >= restartWait+2*b.restartDelay { // an emulated clock can be slow
			return false, panicked
		}
	case e.finished(final) && (e.options.NoNetwork || b.hasAddress()) && len(e.unmet()) == 0:
		return true, ""
	case e.onlySSH() && b.passphrase != "" && b.waitedForSecondSign(time.Now()):
		return false, waiting
	// Unlike a passphrase prompt, a running job can still end by itself, so it fails the test only when the time is up.
	case final && e.onlySSH() && b.waitsFor() != "":
		return false, waiting
	case final:
		return false, timedOut
	}
	return false, ""
}

// tick reports whether there is a verdict. A prompt ends no line, so an unfinished line counts once the console is idle.
func (e *evidence) tick() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	text := plainText(e.line)
	if e.idle && text != "" {
		e.match(text, false)
	}
	e.idle = true
	e.settle(false)
	return e.verdict != nil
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
	e.settle(true)
	r := *e.verdict
	r.Serial = e.tail
	return r, nil
}

// settle records the verdict as soon as there is one, so that what the guest does next cannot change it.
func (e *evidence) settle(final bool) {
	passed, failure := e.decide(final)
	if e.verdict != nil || !passed && failure == "" {
		return
	}
	b := &e.boot
	r := Result{Passed: passed, Failure: failure, Sign: b.sign, FailedUnits: slices.Clone(b.failedUnits)}
	if e.onlySSH() {
		r.Sign = signSSH
	}
	lacksOnlyAnswer := failure == timedOut && b.sign != ""
	endedBeforeAnswer := !passed && !lacksOnlyAnswer && time.Since(b.leasedAt) < answerLifetime
	r.Address = b.hasAddress() || endedBeforeAnswer
	r.Summary, r.Warnings = e.summary(r), e.warnings(r)
	e.verdict = &r
}

func (e *evidence) summary(r Result) string {
	var seen, missing []string
	switch {
	case r.Address:
		seen = append(seen, "an address from DHCP")
	case e.options.NoNetwork:
	case e.boot.lease.IsValid():
		missing = append(missing, "no answer at the address from DHCP")
	default:
		missing = append(missing, "no address from DHCP")
	}

	switch {
	case r.Sign != "":
		seen = append(seen, r.Sign)
	case e.options.Expect != nil:
		missing = append(missing, "no match of --expect")
	default:
		missing = append(missing, "no login prompt, SSH, RDP or end of cloud-init")
	}

	missing = append(missing, e.unmet()...)
	if r.Failure == waiting {
		missing = append(missing, fmt.Sprintf("no progress after %q", e.boot.waitsFor()))
	}

	text := strings.Join(seen, " and ")
	if len(seen) > 0 && len(missing) > 0 {
		text += ", but "
	}
	text = "saw " + text + strings.Join(missing, " and ")
	if e.resets > 0 {
		text += " since the last restart"
	}
	if !r.Passed {
		return r.Failure + "; " + text
	}
	return text
}

func (e *evidence) warnings(r Result) (warnings []string) {
	if e.panics > 0 && r.Failure != panicked {
		warnings = append(warnings, "the guest restarted after a kernel panic; --serial-log saves its text")
	}
	if r.Passed && e.onlySSH() && e.usesConsole() {
		warnings = append(warnings, "SSH was the only sign of a finished boot, although the guest uses its serial console; "+
			"enable a login there, or pass --expect")
	}
	if len(r.FailedUnits) > 0 {
		warnings = append(warnings, "these units failed during the boot: "+strings.Join(r.FailedUnits, ", "))
	}
	if r.Passed && e.boot.cloudInitFailed {
		warnings = append(warnings, "cloud-init reported errors; --require cloud-init makes that a failure")
	}
	return warnings
}

// doubt returns an errHost if the machine that runs the test may have caused a failure.
func (e *evidence) doubt(r Result, kvm bool) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	unexplained := r.Failure == timedOut || r.Failure == restarting
	switch {
	case e.hostPanic != "" && (r.Failure == panicked || unexplained && !e.osRan):
		return fmt.Errorf("%w: the guest reported %q", errHost, e.hostPanic)
	case kvm && !e.osRan && (unexplained || e.crashed && r.Failure == panicked):
		return fmt.Errorf("%w: %s before the guest's OS showed itself", errHost, r.Failure)
	}
	return nil
}
