package netlab

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"
)

// namespace is a region: a network namespace that lives as long as handle is open or a process is in it.
type namespace struct {
	name   string
	index  int      // position in the lab; part of the region's addresses
	handle *os.File // of the namespace
	inode  uint64   // its identity
}

func newNamespace(index int, name string) (*namespace, error) {
	ns := &namespace{name: name, index: index}
	err := onThread(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("%w (unshare: %w)", ErrForbidden, err)
		}
		// Neighbour discovery would be counted as traffic.
		err := os.WriteFile("/proc/sys/net/ipv6/conf/default/disable_ipv6", []byte("1"), 0)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("turn off IPv6: %w", err)
		}
		ns.handle, err = os.Open("/proc/thread-self/ns/net")
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("region %s: %w", name, err)
	}
	if err := ns.prepare(); err != nil {
		return nil, errors.Join(fmt.Errorf("region %s: %w", name, err), ns.handle.Close())
	}
	return ns, nil
}

// prepare assigns the namespace's addresses to its loopback device, because they belong to no single link.
func (ns *namespace) prepare() error {
	var st unix.Stat_t
	if err := unix.Fstat(int(ns.handle.Fd()), &st); err != nil {
		return err
	}
	ns.inode = st.Ino
	me, err := self()
	if err != nil {
		return err
	}
	script := []string{"link set dev lo alias " + me.mark(), "link set lo up"}
	for h := range MaxHosts {
		script = append(script, fmt.Sprintf("addr add %s/32 dev lo scope global", ns.addr(h)))
	}
	// Move the local table after the rules that cut veth links.
	script = append(script, "rule add pref 100 lookup local", "rule del pref 0")
	return ns.ip(script...)
}

// setTCPBuffer sets the maximum buffer size of new TCP sockets. 0 changes nothing.
func (ns *namespace) setTCPBuffer(n int) error {
	if n == 0 {
		return nil
	}
	return ns.do(func() error {
		// Minimum, initial and maximum size. The first two are the kernel's defaults.
		rmem := os.WriteFile("/proc/sys/net/ipv4/tcp_rmem", fmt.Appendf(nil, "4096 131072 %d", n), 0)
		wmem := os.WriteFile("/proc/sys/net/ipv4/tcp_wmem", fmt.Appendf(nil, "4096 16384 %d", n), 0)
		return errors.Join(rmem, wmem)
	})
}

func (ns *namespace) addr(host int) netip.Addr {
	return netip.AddrFrom4([4]byte{10, 77, byte(ns.index), byte(10 + host)})
}

// subnet holds every address of the region.
func (ns *namespace) subnet() string { return fmt.Sprintf("10.77.%d.0/24", ns.index) }

// device returns the name of the device that leads to this region from another.
func (ns *namespace) device() string { return "to-" + ns.name }

// path returns a path through which other processes can open the namespace while this process runs.
func (ns *namespace) path() string {
	return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), ns.handle.Fd())
}

// ip runs commands of iproute2 in the namespace.
func (ns *namespace) ip(script ...string) error {
	return ns.do(func() error {
		cmd := exec.Command("ip", "-batch", "-")
		cmd.Stdin = strings.NewReader(strings.Join(script, "\n"))
		var out bytes.Buffer
		cmd.Stdout, cmd.Stderr = &out, &out
		if err := cmd.Run(); err != nil {
			return fmt.Errorf("ip: %w\n%s", err, out.Bytes())
		}
		return nil
	})
}

// do runs f on a thread inside the namespace. Sockets, devices and processes that f creates on its own goroutine belong
// to the namespace.
func (ns *namespace) do(f func() error) error {
	return onThread(func() error {
		if err := unix.Setns(int(ns.handle.Fd()), unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("enter region %s: %w", ns.name, err)
		}
		return f()
	})
}

// onThread runs f on a locked thread that f may move to another namespace, and moves the thread back afterwards. The
// thread must not exit, because the kernel would kill every child that it forked with a parent-death signal. The main
// thread is never used: other labs take its namespace for that of the whole process, and might kill the process.
func onThread(f func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() == unix.Getpid() {
			defer runtime.UnlockOSThread()
			done <- onThread(f) // uses another thread, since this one is locked
			return
		}
		home, err := os.Open("/proc/thread-self/ns/net")
		if err != nil {
			runtime.UnlockOSThread()
			done <- err
			return
		}
		err = f()
		back := unix.Setns(int(home.Fd()), unix.CLONE_NEWNET)
		if back == nil {
			runtime.UnlockOSThread()
		} // otherwise the thread exits, so that no other goroutine runs in the namespace
		if e := errors.Join(back, home.Close()); e != nil {
			err = errors.Join(err, fmt.Errorf("leave the namespace: %w", e))
		}
		done <- err
	}()
	return <-done
}
