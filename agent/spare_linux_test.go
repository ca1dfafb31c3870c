package agent

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"loggia/agent/driver"
	"loggia/agent/driver/directory"
	"loggia/internal/hostfs"
)

// inDirectory makes an image keep 2 versions as files, and returns their directory.
func (h *host) inDirectory(image *Image, format string) string {
	dir := filepath.Join(h.state, "images")
	files, err := directory.New(directory.Config{Path: dir, Format: format}, driver.Env{Name: image.Name, Channel: image.Channel})
	h.must(err)
	image.Driver, image.DriverName, image.Definition, image.Keep = files, "directory", dir, 2
	return dir
}

// wantHidden compares the contents of the downloads and spares in a directory.
func (h *host) wantHidden(dir string, want ...string) {
	h.t.Helper()
	var got []string
	paths, _ := filepath.Glob(filepath.Join(dir, ".*loggia-*"))
	for _, path := range paths {
		got = append(got, h.read(path))
	}
	if !slices.Equal(got, want) {
		h.t.Fatalf("the hidden files have %q, want %q", got, want)
	}
}

func (h *host) read(path string) string {
	h.t.Helper()
	content, err := os.ReadFile(path)
	h.must(err)
	return string(content)
}

func (h *host) sparePath(dir string) string {
	h.t.Helper()
	paths, _ := filepath.Glob(filepath.Join(dir, ".*.spare"))
	if len(paths) != 1 {
		h.t.Fatalf("spares: %q", paths)
	}
	return paths[0]
}

func TestUpdateOverwritesThePrunedFile(t *testing.T) {
	test(t, func(h *host) {
		dir := h.inDirectory(&h.images[0], "raw")
		h.install("1.0.0", "2.0.0")
		h.wantHidden(dir)
		first := filepath.Join(dir, "i-1.0.0.raw")
		h.must(os.Chmod(first, 0o444))
		labeled := unix.Setxattr(first, "user.label", []byte("old"), 0) == nil // not every file system can
		if os.Geteuid() == 0 {
			h.must(os.Chown(first, 12345, 12345)) // as libvirt does
		}

		h.install("3.0.0")
		h.wantHidden(dir, "1.0.0")
		info, err := os.Stat(h.sparePath(dir))
		h.must(err)
		_, labelErr := unix.Getxattr(h.sparePath(dir), "user.label", nil)
		if info.Mode() != 0o600 || hostfs.Owner(info) != os.Geteuid() || labeled && labelErr == nil {
			t.Errorf("the spare has mode %s and owner %d, or its old label (%v)", info.Mode(), hostfs.Owner(info), labelErr)
		}

		h.install("4.0.0")
		h.wantCalls("overwrite 1.0.0 with 4.0.0", 1)
		h.wantHidden(dir, "2.0.0")
		h.wantReport("current=4.0.0 target= held=[4.0.0 3.0.0]", "")
	})
}

func TestSharedFileIsNeverOverwritten(t *testing.T) {
	// Each function starts to use a file, and returns what that user sees later.
	for name, use := range map[string]func(h *host, path string) func() string{
		"open": func(h *host, path string) func() string {
			f, err := os.Open(path)
			h.must(err)
			h.t.Cleanup(func() { f.Close() })
			return func() string { return h.read(fmt.Sprint("/proc/self/fd/", f.Fd())) }
		},
		"mapped": func(h *host, path string) func() string {
			f, err := os.Open(path)
			h.must(err)
			defer f.Close()
			memory, err := unix.Mmap(int(f.Fd()), 0, len("1.0.0"), unix.PROT_READ, unix.MAP_SHARED)
			h.must(err)
			h.t.Cleanup(func() { h.must(unix.Munmap(memory)) })
			return func() string { return string(memory) }
		},
		"linked": func(h *host, path string) func() string {
			link := filepath.Join(h.state, "link")
			h.must(os.Link(path, link))
			return func() string { return h.read(link) }
		},
		"modified": func(h *host, path string) func() string {
			h.must(os.Chtimes(path, time.Time{}, time.Unix(1, 0)))
			return func() string { return h.read(path) }
		},
	} {
		for _, asSpare := range []bool{false, true} {
			if asSpare && name == "modified" { // the content of a spare does not matter
				continue
			}
			test(t, func(h *host) {
				dir := h.inDirectory(&h.images[0], "raw")
				h.install("1.0.0", "2.0.0")
				var seen func() string
				if !asSpare {
					seen = use(h, filepath.Join(dir, "i-1.0.0.raw"))
				}
				h.install("3.0.0")
				if asSpare {
					seen = use(h, h.sparePath(dir))
				} else {
					h.wantHidden(dir)
				}
				h.install("4.0.0")
				h.wantCalls("overwrite", 0)
				if got := seen(); got != "1.0.0" {
					t.Errorf("%s (as the spare: %t): its user sees %q", name, asSpare, got)
				}
			})
		}
	}
}

func TestSpareIsGivenUp(t *testing.T) {
	for name, change := range map[string]func(*host){
		"revoked":          func(h *host) { h.revoke("1.0.0", "3.0.0") },
		"revoked, deleted": func(h *host) { h.revoke("1.0.0", "3.0.0"); h.delete("1.0.0") },
		"keeps all":        func(h *host) { h.images[0].Keep = 0 },
		"no longer follows": func(h *host) {
			h.images[0].Channel = "other"
			h.move("g/i/other", "3.0.0")
			h.inDirectory(&h.images[0], "raw")
		},
		"journal lost": func(h *host) { h.must(os.Remove(filepath.Join(h.state, "journal.json"))) },
		"revoked during the download that took it": func(h *host) {
			h.release("4.0.0")
			h.on("download 4.0.0+", func(context.Context) error { return os.ErrInvalid })
			h.onceFails("download version 4.0.0")
			h.wantCalls("overwrite 1.0.0 with 4.0.0", 1)
			h.revoke("1.0.0", "4.0.0")
			h.on("download 4.0.0", func(context.Context) error { h.wantHidden(h.images[0].Definition); return nil })
			h.once()
			h.revoke("2.0.0", "4.0.0")
		},
	} {
		t.Run(name, func(t *testing.T) {
			test(t, func(h *host) {
				dir := h.inDirectory(&h.images[0], "raw")
				h.install("1.0.0", "2.0.0", "3.0.0")
				h.wantHidden(dir, "1.0.0")
				change(h)
				_ = h.run(h.t.Context(), true) // the fake files fail their verification when they are adopted
				for _, path := range must(filepath.Glob(filepath.Join(dir, ".*loggia-*"))) {
					t.Errorf("%s is left, with %q", path, h.read(path))
				}
			})
		})
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestRunningAgentDeletesARevokedSpare(t *testing.T) {
	test(t, func(h *host) {
		dir := h.inDirectory(&h.images[0], "raw")
		h.install("1.0.0", "2.0.0", "3.0.0")
		h.start()
		h.wantHidden(dir, "1.0.0")
		h.revoke("1.0.0", "3.0.0")
		h.settle()
		h.wantHidden(dir)
	})
}

func TestNoSpare(t *testing.T) {
	t.Run("of a revoked version", func(t *testing.T) {
		test(t, func(h *host) {
			dir := h.inDirectory(&h.images[0], "raw")
			h.install("1.0.0", "2.0.0")
			h.revoke("1.0.0", "2.0.0")
			h.install("3.0.0")
			h.wantHidden(dir)
		})
	})
	t.Run("in a format that moves data", func(t *testing.T) {
		test(t, func(h *host) {
			dir := h.inDirectory(&h.images[0], "qcow2")
			h.install("1.0.0", "2.0.0", "3.0.0")
			h.wantHidden(dir)
		})
	})
}

// The agent is killed between the steps of the download that overwrites the spare.
func TestKillWhileTheSpareIsOverwritten(t *testing.T) {
	for n, point := 1, "first"; point != ""; n++ {
		test(t, func(h *host) {
			dir := h.inDirectory(&h.images[0], "raw")
			h.install("1.0.0", "2.0.0", "3.0.0")
			h.release("4.0.0")
			if point = h.killAt(n); point != "" {
				if got := h.read(filepath.Join(dir, "i-stable.raw")) + " " + h.read(filepath.Join(dir, "i-2.0.0.raw")); got != "3.0.0 2.0.0" {
					t.Errorf("killed at %q: the current and the previous file have %s", point, got)
				}
			}
			h.once()
			h.wantReport("current=4.0.0 target= held=[4.0.0 3.0.0]", "")
			if h.read(h.sparePath(dir)) != "2.0.0" {
				t.Errorf("killed at %q: the spare is not the pruned version", point)
			}
		})
	}
}

// The first channel to get a version downloads it, with the spare that the second has pruned.
func TestChannelsShareDownloadsAndSpares(t *testing.T) {
	test(t, func(h *host) {
		const canary = "g/i/canary"
		h.contents = map[string]string{}
		h.images = append(h.images, h.image(canary))
		dir := h.inDirectory(&h.images[0], "raw")
		h.inDirectory(&h.images[1], "raw")
		for i, number := range []string{"1.0.0", "2.0.0", "3.0.0", "4.0.0"} {
			path := filepath.Join(t.TempDir(), "disk")
			h.must(os.WriteFile(path, []byte(number), 0o600))
			root := must(diskFile{Path: path, Format: "raw"}.contentRoot(h.t.Context(), h.budget))
			h.contents[root] = number
			h.publish("g/i/"+number, root)
			for _, channel := range []string{canary, stable} {
				h.move(channel, number)
				_ = h.run(h.t.Context(), true) // fails while stable does not exist
			}
			h.wantCalls("download", i+1)
		}
		h.wantCalls("overwrite 1.0.0", 1)
		h.wantFiles(dir, "i-3.0.0=3.0.0 i-4.0.0=4.0.0 i-canary=4.0.0 i-stable=4.0.0")
		h.wantHidden(dir, "2.0.0")
	})
}
