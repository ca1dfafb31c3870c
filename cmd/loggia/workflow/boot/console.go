package boot

import (
	"regexp"
	"slices"
	"strings"
)

const maxFailedUnits = 20

// deadEnds are console messages after which a guest does not boot without help.
var deadEnds = []struct {
	pattern *regexp.Regexp
	failure string
}{
	{regexp.MustCompile(`^No bootable device|BdsDxe: No bootable option|^Shell>$`), "the firmware found nothing to boot"},
	{regexp.MustCompile(`^Missing operating system|^grub( rescue)?>$`), "the boot loader found nothing to boot"},
	{regexp.MustCompile(`^\(initramfs\)|^dracut:/#`), "the guest stopped in the shell of its initramfs"},
	{regexp.MustCompile(`(You are in|Entering) emergency mode`), "the guest entered emergency mode"},
	{regexp.MustCompile(`You are in rescue mode`), "the guest entered rescue mode"},
}

var (
	firmwareStart = regexp.MustCompile(`SeaBIOS \(version |BdsDxe: loading `)
	kernelMessage = regexp.MustCompile(`\[ *\d+\.\d+\]`)
	// osMessage matches what firmware and boot loaders, which write to the serial port of any guest, do not print.
	osMessage = regexp.MustCompile(kernelMessage.String() + `|^\[( +OK +|FAILED|DEPEND)\]|^Loading, please wait|^Begin: |` +
		`^IP-Config: |: clean, \d+/|^INIT: |OpenRC|[Cc]loud-init`)

	kernelPanic = regexp.MustCompile(`Kernel panic - not syncing`)
	// hostPanic matches the panics of a kernel that gets too little CPU time, or no timer interrupts.
	hostPanic = regexp.MustCompile(`not syncing: .*(timer doesn't work|softlockup|Hard LOCKUP|RCU Stall)`)
	// kernelCrash matches the panics after a fault in the kernel's own code, which a broken KVM can also cause.
	kernelCrash = regexp.MustCompile(`not syncing: (Fatal exception|Attempted to kill the idle task)`)
	// panicRestart announces a restart after a panic.
	panicRestart = regexp.MustCompile(`Rebooting in (\d{1,6}) seconds`)

	cloudInitEnd = regexp.MustCompile(`Cloud-init v\. \S+ finished at |` + seedMarker)
	// cloudInitUnit matches the names of cloud-init's units, which systemd may shorten, and their descriptions.
	cloudInitUnit = regexp.MustCompile(`(?i)^cloud-(ini|con|fin)|cloud-init job|cloud user/final|in cloud-config`)

	// A boot waits for a passphrase until rootUnlocked matches, and for a job until jobEnded does.
	passphrasePrompt = regexp.MustCompile(`(?i)unlock disk|cryptroot-unlock|` +
		`enter (\S+ ){0,3}(passphrase|password)|passphrase for`)
	newPassphrase = regexp.MustCompile(`for no passphrase|same passphrase|(?i:new (\S+ )?password)`) // in a script's output
	rootUnlocked  = regexp.MustCompile(`set up successfully|(Finished|Started) .*Cryptography Setup|/scripts/init-bottom|` +
		`Switch(ing)? [Rr]oot|^Welcome to |^INIT: |OpenRC|Reached target .*Multi-User|Permit User Sessions`)
	runningJob = regexp.MustCompile(`start job is running for |Job \S+/start running|^Begin: |dracut-initqueue.*(timeout|waiting)|` +
		`Waiting for (the )?(encrypted source|root) `)
	jobEnded = regexp.MustCompile(`\[( +OK +|FAILED| TIME )\]|VFS: Mounted root`)

	failedUnit = regexp.MustCompile(`(?:\[FAILED\]|systemd\[1\]:) Failed to (?:start|mount|listen on|activate swap) (.+)|` +
		`ERROR: (\S+) failed to start`)
	// failedUnitName follows the line of a failedUnit, which may have only a description or a shortened name.
	failedUnitName = regexp.MustCompile(`^See ['"]systemctl status ['"]?([^\s'"…]+)['"]+ for details`)
)

// console is what the serial console has shown since the guest's last start.
type console struct {
	inUse       bool   // by the OS
	prompt      bool   // for a login
	passphrase  string // the line that asks for one, until it is no longer needed
	job         string // the line about a job that still runs
	failedUnits []string
	unnamedUnit bool // the last of failedUnits is from the previous line
	// interrupted is the start of a line that a kernel message has cut off.
	interrupted string

	cloudInitEnded, cloudInitSucceeded, cloudInitFailed bool
}

// read takes a line. It may be given an unfinished line several times, and then again with its end.
func (c *console) read(text string, finished bool) {
	c.prompt = c.prompt || isLoginPrompt(text, finished)
	if c.interrupted != "" && !kernelMessage.MatchString(text) {
		c.prompt = c.prompt || isLoginPrompt(c.interrupted+text, finished)
	}
	c.cloudInitEnded = c.cloudInitEnded || cloudInitEnd.MatchString(text)
	c.cloudInitSucceeded = c.cloudInitSucceeded || strings.Contains(text, seedMarker+" without errors")
	c.cloudInitFailed = c.cloudInitFailed || strings.Contains(text, seedMarker+" with errors")
	c.readWait(text)
	c.inUse = c.inUse || c.waitsFor() != "" || osMessage.MatchString(text)
	if !finished {
		return
	}
	c.readFailedUnit(text)
	at := kernelMessage.FindStringIndex(text)
	if at == nil {
		c.interrupted = ""
	} else if at[0] > 0 {
		c.interrupted = text[:at[0]]
	}
}

func (c *console) readWait(text string) {
	switch {
	case rootUnlocked.MatchString(text):
		c.passphrase = ""
		c.job = ""
	case passphrasePrompt.MatchString(text) && !newPassphrase.MatchString(text):
		c.passphrase = excerpt(text)
	case jobEnded.MatchString(text):
		c.job = ""
	case runningJob.MatchString(text):
		c.job = excerpt(text)
	}
}

// waitsFor returns the line that shows that the boot is waiting, or "".
func (c *console) waitsFor() string {
	if c.passphrase != "" {
		return c.passphrase
	}
	return c.job
}

func (c *console) readFailedUnit(text string) {
	var unit string
	failed := failedUnit.FindStringSubmatch(text)
	named := failedUnitName.FindStringSubmatch(text)
	if failed != nil {
		unit, _, _ = strings.Cut(strings.TrimSuffix(failed[1]+failed[2], "."), " - ")
	} else if named != nil {
		unit = named[1]
		if c.unnamedUnit {
			c.failedUnits = c.failedUnits[:len(c.failedUnits)-1]
		}
	}
	unit = excerpt(unit)
	c.cloudInitFailed = c.cloudInitFailed || cloudInitUnit.MatchString(unit)
	start, shortened := strings.CutSuffix(unit, "…")
	listed := slices.ContainsFunc(c.failedUnits, func(known string) bool {
		return known == unit || shortened && strings.HasPrefix(known, start)
	})
	isNew := unit != "" && len(c.failedUnits) < maxFailedUnits && !listed
	if isNew {
		c.failedUnits = append(c.failedUnits, unit)
	}
	c.unnamedUnit = isNew && failed != nil
}
