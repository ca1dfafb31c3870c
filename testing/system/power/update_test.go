//go:build full

package power

import (
	"bytes"
	encoding "encoding/binary"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"loggia/internal/hostfs"
)

// updatedHost returns a system whose agent is stopped, holds 2 versions on ext4, and has the spare of a third.
func updatedHost(t *testing.T) *system {
	s := start(t, "ext4")
	s.killAgent()
	for range 2 {
		s.releaseToHost()
		s.runAgentOnce()
	}
	s.wantSpares(1)
	return s
}

func (s *system) imagePath(name string) string { return filepath.Join(s.dir, host, "images", name) }

func (s *system) versionFile(n int) string { return s.imagePath("i-" + number(n) + ".raw") }

// releaseToHost returns the number of the new version.
func (s *system) releaseToHost() int {
	must(s.t, s.release(s.t.Context(), "a", "all"))
	return s.nextVersion - 1
}

func (s *system) runAgentOnce() {
	agent := exec.Command(*binary, "agent", "--once", "--config", filepath.Join(s.dir, host, "agent.yaml"))
	agent.Env = []string{"HOME=" + s.dir}
	if out, err := agent.CombinedOutput(); err != nil {
		s.t.Fatalf("agent: %v\n%s", err, out)
	}
}

func (s *system) wantSpares(n int) []string {
	s.t.Helper()
	paths, _ := filepath.Glob(s.imagePath(".*.spare"))
	if len(paths) != n {
		s.t.Fatalf("the spares are %q, want %d", paths, n)
	}
	return paths
}

func (s *system) wantVersion(path string, n int) {
	s.t.Helper()
	if got, err := os.ReadFile(path); !bytes.Equal(got, s.content(n)) {
		s.t.Fatalf("%s is not version %s (%d bytes, error %v)", path, number(n), len(got), err)
	}
}

// startAgentUntil starts the agent, and returns after the n-th change in its image directory. It returns false if the agent
// has pruned the file last before that, which ends an update.
func (s *system) startAgentUntil(n int, last string) bool {
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	must(s.t, err)
	events := os.NewFile(uintptr(fd), "inotify")
	defer events.Close()
	_, err = unix.InotifyAddWatch(fd, s.imagePath(""), unix.IN_CREATE|unix.IN_DELETE|unix.IN_MOVED_TO|unix.IN_MODIFY)
	must(s.t, err)
	must(s.t, events.SetReadDeadline(time.Now().Add(waitTimeout)))

	s.startAgent()
	buf := make([]byte, 4096)
	for {
		length, err := events.Read(buf)
		must(s.t, err)
		for rest := buf[:length]; len(rest) > 0; {
			const maskAt, lengthAt = 4, 12
			end := unix.SizeofInotifyEvent + int(encoding.NativeEndian.Uint32(rest[lengthAt:]))
			name := unix.ByteSliceToString(rest[unix.SizeofInotifyEvent:end])
			if name == last && encoding.NativeEndian.Uint32(rest[maskAt:])&unix.IN_DELETE != 0 {
				return false
			}
			if n--; n == 0 {
				return true
			}
			rest = rest[end:]
		}
	}
}

// TestPowerCutsDuringAnUpdate cuts the power after the first change that an update makes to the agent's directory, in the
// next update after the second, and so on to the last. Each of these updates overwrites the spare.
func TestPowerCutsDuringAnUpdate(t *testing.T) {
	s := updatedHost(t)
	changes := 0
	for more := true; more; {
		changes++
		next := s.releaseToHost()
		spare, err := os.Stat(s.wantSpares(1)[0])
		must(t, err)
		more = s.startAgentUntil(changes, filepath.Base(s.versionFile(next-2)))
		s.cut([]string{host})
		for _, d := range s.disks[host] {
			d.remount(t)
		}

		current := next - 1
		if target, _ := os.Readlink(s.imagePath("i-stable.raw")); target == filepath.Base(s.versionFile(next)) {
			current = next
		}
		s.wantVersion(s.imagePath("i-stable.raw"), current)
		s.wantVersion(s.versionFile(current-1), current-1)

		// A complete download that the journal has missed is only the seed of the next one.
		complete, _ := filepath.Glob(s.imagePath(".loggia-*.raw"))
		s.runAgentOnce()
		s.wantVersion(s.imagePath("i-stable.raw"), next)
		s.wantVersion(s.versionFile(next-1), next-1)
		installed, err := os.Stat(s.versionFile(next))
		must(t, err)
		switch reused := os.SameFile(spare, installed); {
		case !reused && len(complete) == 0:
			t.Errorf("after change %d, the update wrote a new file", changes)
		case !reused:
			t.Logf("change %d left a complete download, which the agent copied", changes)
		}
		if spares, _ := filepath.Glob(s.imagePath(".*.spare")); len(spares) == 0 {
			s.releaseToHost() // the cut came before the journal had the new spare
			s.runAgentOnce()
		}
	}
	t.Logf("%d cuts", changes)
}

func TestSpareYieldsItsSpace(t *testing.T) {
	s := updatedHost(t)
	space, err := hostfs.SpaceOf(s.imagePath(""))
	must(t, err)
	filler, err := os.Create(s.imagePath("filler"))
	must(t, err)
	must(t, unix.Fallocate(int(filler.Fd()), 0, 0, space.Free-space.Total/50))
	must(t, filler.Close())

	s.runAgentOnce()
	s.wantSpares(0)
	next := s.releaseToHost()
	s.runAgentOnce()
	s.wantSpares(0)
	s.wantVersion(s.imagePath("i-stable.raw"), next)
}

// A container has such a mount, and need not keep the file open.
func TestBindMountedFileIsNoSpare(t *testing.T) {
	s := updatedHost(t)
	previous := s.nextVersion - 2
	mounted := filepath.Join(t.TempDir(), "disk")
	must(t, os.WriteFile(mounted, nil, 0o600))
	must(t, unix.Mount(s.versionFile(previous), mounted, "", unix.MS_BIND, ""))
	defer func() { must(t, unix.Unmount(mounted, 0)) }()

	for spares := range 2 {
		s.releaseToHost()
		s.runAgentOnce()
		s.wantSpares(spares)
	}
	s.wantVersion(mounted, previous)
}

func TestNoSpareWhereBlocksAreCloned(t *testing.T) {
	s := start(t, "xfs")
	s.killAgent()
	for range 2 {
		s.releaseToHost()
		s.runAgentOnce()
	}
	s.wantSpares(0)
}
