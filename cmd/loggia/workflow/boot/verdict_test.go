package boot

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

var guestAddress = netip.MustParseAddr("10.0.2.15")

// play runs a guest in virtual time, for up to 10 minutes. A step is a duration, an event, or text for the console.
func play(o Options, steps []string) (Result, time.Duration) {
	e, began := &evidence{options: o}, time.Now()
	answersARP, runsSSH := false, false
	wait := func(d time.Duration) (decided bool) {
		for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
			if answersARP {
				e.sawARPReply(guestAddress)
			}
			if e.needsProbe(serviceSSH) {
				e.sawProbe(serviceSSH, time.Now(), runsSSH)
			}
			if e.tick() {
				return true
			}
		}
		return false
	}
	decided := false
	for _, step := range steps {
		pause, err := time.ParseDuration(step)
		switch {
		case decided:
		case err == nil:
			decided = wait(pause)
		case step == "lease":
			e.sawLease(guestAddress)
			answersARP = true
		case step == "link down":
			answersARP, runsSSH = false, false
		case step == "sshd" || step == "no sshd":
			runsSSH = step == "sshd"
		case step == "restart":
			e.sawReset()
			answersARP, runsSSH = false, false
		default:
			fmt.Fprint(e, step)
		}
	}
	if !decided {
		wait(10*time.Minute - time.Since(began))
	}
	r, _ := e.conclude()
	return r, time.Since(began)
}

func TestBoots(t *testing.T) {
	const (
		prompt   = "\ndebian login: "
		noRoot   = "[ 1.0] Kernel panic - not syncing: VFS: Unable to mount root fs\n"
		kernel   = "[ 0.1] Linux version 6.1\n"
		unlock   = "Please unlock disk root: "
		job      = "[ *** ] A start job is running for app.service (9s / no limit)\r"
		noSSH    = "[FAILED] Failed to start ssh.service - OpenBSD Secure Shell server.\n"
		byPrompt = "^saw an address from DHCP and a login prompt"
		bySSH    = "^saw an address from DHCP and a response from SSH"
		onlySSH  = bySSH + `\|SSH was the only sign`
		early    = 30 * time.Second
		limit    = 10 * time.Minute
	)
	ssh, cloudInit := Options{RequireSSH: true}, Options{RequireCloudInit: true}
	for _, c := range []struct {
		name    string
		options Options
		steps   []string
		want    string        // matches the summary and the warnings, joined by |
		within  time.Duration // of virtual time
	}{
		{"fallback", Options{}, []string{noRoot, "3s", "restart", "lease", prompt},
			byPrompt + ".*after a kernel panic", early},
		{"announced restart", Options{}, []string{noRoot, "Rebooting in 60 seconds..\n", "70s", "restart", "lease", prompt},
			byPrompt, limit},
		{"late text of a panic", Options{}, []string{"restart", noRoot, "SeaBIOS (version 1)\n", "20s", "lease", prompt},
			byPrompt, early},
		{"panic", Options{}, []string{noRoot, "---[ end " + noRoot}, "^the kernel panicked[^|]*$", early},
		{"panic after the prompt", Options{}, []string{"lease", prompt + noRoot}, "^the kernel panicked", early},
		{"panic at every start", Options{}, slices.Repeat([]string{noRoot, "restart", "2s"}, 5),
			"^the kernel panicked", 5 * time.Second},
		{"one restart with a burst of resets", Options{}, append(slices.Repeat([]string{"restart"}, 50), "3s", "lease", prompt),
			byPrompt, early},
		{"endless restarts", Options{}, slices.Repeat([]string{"restart", "restart", "1s"}, 50),
			"^the guest keeps restarting", 10 * time.Second},

		{"lease of the initramfs", Options{}, []string{"lease", "2s", "link down", prompt},
			"but no answer at the address", limit},
		{"no serial console", Options{}, []string{"Booting from Hard Disk...\n", "2s", "lease", "sshd"}, bySSH + "$", early},
		{"SSH before the prompt", Options{}, []string{kernel, "lease", "sshd", "20s", prompt}, byPrompt + "$", early},
		{"no serial login", Options{}, []string{kernel, "lease", "sshd"}, onlySSH, 2 * time.Minute},
		{"SSH at the last moment", Options{}, []string{kernel, "lease", "590s", "sshd"}, onlySSH, limit},
		{"SSH in the initramfs", Options{}, []string{unlock, "lease", "IP-Config: eth0\n", "sshd"},
			"^the boot is still waiting.*unlock disk", 2 * time.Minute},
		{"unlocked by itself", Options{}, []string{unlock, "2s", "lease", "sshd", "9s", "\nroot: set up successfully\n"},
			onlySSH, limit},
		{"SSH ends with the initramfs", Options{}, []string{kernel, "lease", "sshd", "9s", "no sshd"},
			"^the time ran out", limit},
		{"stuck before user sessions", Options{}, []string{"lease", "sshd", job}, "^the boot is still waiting.*app.service", limit},
		{"late root device", Options{}, []string{"[ 1.0] Waiting for root device x\n[ 2.0] VFS: Mounted root\n", "lease", "sshd"},
			onlySSH, limit},
		{"output of ssh-keygen", Options{}, []string{kernel, "lease", "sshd", "Enter passphrase (empty for no passphrase):\n"},
			onlySSH, limit},
		{"slow job", Options{}, []string{"lease", "sshd", job, "5m", "[  OK  ] Finished app.service.\n"},
			onlySSH, 6 * time.Minute},

		{"failed units", Options{}, []string{"lease", noSSH, noSSH, "[FAILED] Failed to start Initial cloud-init job.\n",
			"See 'systemctl status cloud-init.service' for details.\n", prompt},
			byPrompt + `\|these units failed during the boot: ssh.service, cloud-init.service\|cloud-init reported`, early},
		{"a failed unit with a shortened name", Options{}, []string{"lease", noSSH, "[FAILED] Failed to start ss… - Secure Shell.\n", prompt},
			byPrompt + `\|these units failed during the boot: ssh.service$`, early},
		{"failed before a restart", Options{}, []string{noSSH, "restart", "lease", prompt}, byPrompt + "[^|]*$", early},
		{"SSH required", ssh, []string{"lease", prompt, "20s", "sshd"}, byPrompt + "$", early},
		{"SSH required and failed", ssh, []string{"lease", noSSH, prompt}, "but no response from SSH.*ssh.service", limit},
		{"SSH required after the initramfs", ssh, []string{kernel, "lease", "sshd", "5s", "no sshd", prompt},
			"but no response from SSH", limit},
		{"SSH required with --expect", Options{RequireSSH: true, Expect: regexp.MustCompile("ready")},
			[]string{"lease", "sshd", "9s", "ready\n"}, "^saw .*--expect$", early},
		{"cloud-init required", cloudInit, []string{"lease", prompt, "9s", seedMarker + " without errors\n"},
			byPrompt + "$", early},
		{"cloud-init with errors", cloudInit, []string{"lease", prompt, "9s", seedMarker + " with errors\n"},
			"^cloud-init failed", early},
		{"cloud-init's unit fails", cloudInit, []string{"[FAILED] Failed to start cloud-final.service - x.\n"},
			"^cloud-init failed", early},
		{"cloud-init only ends", cloudInit, []string{"lease", "Cloud-init v. 22 finished at Mon\n"},
			"but no success of cloud-init", limit},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, took := play(c.options, c.steps)
			got := strings.Join(append([]string{r.Summary}, r.Warnings...), "|")
			if !regexp.MustCompile(c.want).MatchString(got) || r.Passed != strings.HasPrefix(c.want, "^saw") || took > c.within {
				t.Errorf("%s: after %s: %q; want %q within %s", c.name, took, got, c.want, c.within)
			}
		})
	}
}

func TestLoginPrompts(t *testing.T) {
	for want, consoles := range map[bool][]string{
		true: {"login: ", "ballast login: ", "default login: ", "localhost login: core (automatic login)\n",
			"[  OK  ] Started app.service.debian login: root (automatic login)\n", "debian login: Starting sshd\n",
			"debian login: [  9.1] eth0: link up\n", "debian login: cloud-init[7]: running\n", "debian login: eth0: leased\n",
			"[  OK  ] Reached target Multi-User System.debian login: \n", "[ 9.1] crng init done debian login: [ 9.2] x\n",
			"debian login:          Starting ssh.service - OpenBSD Secure Shell server...\n",
			"default login:          Unmounting run-credentials.mount...\n", "debian login: \x1b[K         Mounting \x1b[0;1;39mboot.mount\x1b[0m...\r\n",
			"         Starting a.service...debian login:          Activating swap /swapfile...\n",
			"Generating keys... debian login: ", "debian log[  9.1] crng init done\n[  9.2] x\nin: "},
		false: {"Last login: Mon Jan 1\n", "Last login: ", "Last failed login: Mon\n", "[ 9.1] doneLast login: ", "Starting login: ",
			"Starting remote login: ", "[  OK  ] Started User Login Management.\n", "iscsi login: failed\n", "Default login: root\n",
			"[ 9.1] login: pam_unix(login:session): opened\n", "[ 9.1] Waiting for login:\n", "Use this login:\n",
			"Last login:          Starting a.service...\n"},
	} {
		for _, text := range consoles {
			e := &evidence{options: Options{NoNetwork: true}}
			fmt.Fprint(e, text)
			e.tick()
			if e.tick() != want {
				t.Errorf("%q counts as a prompt: %t", text, !want)
			}
		}
	}
}

func TestAVerdictIsFinal(t *testing.T) {
	e := &evidence{}
	e.sawLease(guestAddress)
	e.sawProbe(serviceSSH, time.Now(), true)
	decided := e.tick()
	fmt.Fprint(e, "a login: ")
	if r, _ := e.conclude(); !decided || !r.Passed {
		t.Errorf("decided %t: %+v", decided, r)
	}
}
