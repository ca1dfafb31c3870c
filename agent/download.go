package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"loggia/agent/driver"
	v1 "loggia/api/v1"
	"loggia/diskformat"
	"loggia/gallery"
	"loggia/internal/budget"
	"loggia/internal/hostfs"
	"loggia/internal/printable"
)

// Download is a request to write and verify one disk. Path must appear only when it is complete. Unfinished files are
// beside it, with names that start with a dot and Path's name.
type Download struct {
	Gallery, Image string
	Version        v1.Version
	Disk           v1.Disk
	Path           string
	Format         diskformat.Output
	Mode           fs.FileMode // as in Image
	Seed           Seed        // zero if the host has no copy of the image
	Spare          string      // a file beside Path that may be taken over and overwritten; "" for none
	Budget         *budget.Budget
	Urgent         bool // it goes before other downloads under a bandwidth limit
}

// Seed is a local file that probably holds much of a disk. It may be Download.Path itself.
type Seed struct {
	Path   string
	Format diskformat.Format
	Root   string // of the disk that was written to it
}

func (w *worker) stagingDir() string {
	return cmp.Or(w.Driver.Staging().Dir, filepath.Join(w.agent.State, "downloads"))
}

// downloadPrefix starts the names of an entry's downloads. Other agents may use the same staging directory.
func (a *agent) downloadPrefix(key string) string {
	return "loggia-" + shortHash(a.journal.FirstState+" "+key) + "-"
}

// downloadsOf returns the files to which the disks of a version are downloaded.
func (w *worker) downloadsOf(g goal) (files []diskFile) {
	staging := w.Driver.Staging()
	for _, d := range g.version.Disks {
		content := shortHash(fmt.Sprint(d.LUN, " ", d.Root, " ", staging.Output()))
		path := filepath.Join(w.stagingDir(), "."+w.agent.downloadPrefix(w.key)+content+"."+string(staging.Format))
		files = append(files, diskFile{LUN: d.LUN, Root: d.Root, Format: staging.Format, Path: path})
	}
	return files
}

func stampOf(path string) string {
	info, err := os.Stat(path)
	if err != nil {
		return ""
	}
	return fmt.Sprint(info.Size(), info.ModTime().UnixNano())
}

func (f diskFile) samePath(other diskFile) bool { return f.Path == other.Path }

// download fetches the disks that are not there yet, and sets their paths in r.
func (w *worker) download(ctx context.Context, g goal, r *driver.Release) error {
	wanted := w.downloadsOf(g)
	w.sweep(wanted)
	if err := os.MkdirAll(w.stagingDir(), 0o755); err != nil {
		return err
	}

	for i, file := range wanted {
		r.Disks[i].Path = file.Path
		file.Stamp = stampOf(file.Path)
		w.agent.mu.Lock()
		verified := slices.Contains(w.entry.Downloads, file)
		w.agent.mu.Unlock()
		if verified {
			continue
		}

		seed := w.seedFor(file)
		if g.window != "" && seed.Root != file.Root {
			return fmt.Errorf("version %s %w %s", g.version.Name, errWindowClosed, g.window)
		}
		reusable := w.claimSpare(file.LUN)
		w.freeSparesFor(g.version.Disks[i:], reusable)
		if err := w.requireSpace(g.version.Disks[i:], seed); err != nil {
			return fmt.Errorf("download version %s: %w", g.version.Name, err)
		}

		err := w.agent.Downloader.Download(ctx, Download{
			Gallery: w.Gallery,
			Image:   w.Image.Image,
			Version: g.version,
			Disk:    g.version.Disks[i],
			Path:    file.Path,
			Format:  w.Driver.Staging().Output(),
			Mode:    w.Mode,
			Seed:    seed,
			Spare:   reusable,
			Budget:  w.budgetFor(g),
			Urgent:  g.urgent,
		})
		if errors.Is(err, gallery.ErrRevoked) || errors.Is(err, gallery.ErrNotFound) {
			if now := w.confirm(ctx); !now.unknown() && !now.release.Same(g.release) {
				return errOutdated
			}
		}
		if err != nil {
			return fmt.Errorf("download version %s: %w", g.version.Name, err)
		}

		file.Stamp = stampOf(file.Path)
		w.agent.update(func() {
			w.entry.Downloads = append(slices.DeleteFunc(w.entry.Downloads, file.samePath), file)
			if i == len(wanted)-1 {
				w.entry.Spare = nil
			}
		})
		w.sweep(wanted)
	}

	w.diskWasFull = false
	w.freeTried = 0
	w.agent.update(func() { w.entry.Window = "" })
	return nil
}

func (w *worker) budgetFor(g goal) *budget.Budget {
	if g.urgent {
		return w.agent.urgent
	}
	return w.agent.Budget
}

// seedFor chooses among the host's copies of the image: one with the same content, or else this name's own, or else
// the newest.
func (w *worker) seedFor(file diskFile) Seed {
	candidates := []diskFile{file} // a download that the journal has missed
	w.agent.mu.Lock()
	candidates = append(candidates, w.entry.Downloads...)
	for _, h := range w.viewAll() {
		candidates = append(candidates, h.Disks...)
	}
	for _, other := range w.agent.workers {
		if other.imageKey == w.imageKey {
			candidates = append(candidates, other.entry.Downloads...)
		}
	}
	for _, o := range slices.Backward(w.agent.journal.Objects) {
		if o.Image == w.imageKey {
			candidates = append(candidates, o.Disks...)
		}
	}
	w.agent.mu.Unlock()
	slices.SortStableFunc(candidates, func(a, b diskFile) int { return trueFirst(a.Root == file.Root, b.Root == file.Root) })
	for _, c := range candidates {
		if (c.LUN == file.LUN || c.Root == file.Root) && stampOf(c.Path) != "" {
			return Seed{Path: c.Path, Format: c.Format, Root: c.Root}
		}
	}
	return Seed{}
}

// sweep deletes this name's downloads and unfinished files, except the wanted ones and the spare. In the state directory,
// the last download of each disk stays as a seed until a wanted one replaces it.
func (w *worker) sweep(wanted []diskFile) {
	private := w.Driver.Staging().Dir == ""
	var keep []diskFile
	w.agent.update(func() {
		for _, file := range slices.Backward(w.entry.Downloads) {
			replaced := slices.ContainsFunc(keep, func(newer diskFile) bool { return newer.LUN == file.LUN })
			if slices.ContainsFunc(wanted, file.samePath) || private && !replaced {
				keep = append(keep, file)
			}
		}
		w.entry.Downloads = slices.Clone(keep)
		slices.Reverse(w.entry.Downloads)
		if w.entry.Spare != nil {
			keep = append(keep, w.entry.Spare.Disks...)
		}
	})
	removeDownloads(w.stagingDir(), w.agent.downloadPrefix(w.key), func(name string) bool {
		return slices.ContainsFunc(keep, func(f diskFile) bool { return name == filepath.Base(f.Path) }) ||
			slices.ContainsFunc(wanted, func(f diskFile) bool { return strings.Contains(name, filepath.Base(f.Path)) })
	})
}

// removeDownloads ignores errors, since the next pass tries again.
func removeDownloads(dir, prefix string, keep func(name string) bool) {
	files, _ := os.ReadDir(dir)
	for _, f := range files {
		if strings.HasPrefix(strings.TrimLeft(f.Name(), "."), prefix) && !keep(f.Name()) {
			_ = os.Remove(filepath.Join(dir, f.Name()))
		}
	}
}

// releaseSpace deletes a version's downloads if they have filled the disk, and all spares.
func (w *worker) releaseSpace(g goal, err error) {
	if !hostfs.IsFull(err) {
		return
	}
	w.diskWasFull = true
	for _, file := range w.agent.spareFiles() {
		_ = os.Remove(file)
	}
	wanted := w.downloadsOf(g)
	w.agent.update(func() {
		w.entry.Downloads = slices.DeleteFunc(w.entry.Downloads, func(f diskFile) bool { return slices.ContainsFunc(wanted, f.samePath) })
	})
	w.sweep(nil)
}

// minSpaceGain is by how much the free space must grow before a download that may share blocks is retried.
const minSpaceGain = 16 << 20

// requireSpace keeps retries from filling the disk again. The first attempt is not checked, because a file system may
// compress. A download that may share blocks with its seed needs an unknown amount, so it is retried whenever there is
// more space than before.
func (w *worker) requireSpace(disks []v1.Disk, seed Seed) error {
	var needed int64
	for _, d := range disks {
		needed += d.Data
	}
	if seed.Path != "" && hostfs.CloneAlignment(w.stagingDir()) > 0 {
		needed = min(needed, w.freeTried+minSpaceGain)
	}
	space, err := hostfs.SpaceOf(w.stagingDir())
	if w.diskWasFull && err == nil && space.Free < needed {
		return fmt.Errorf("%s needs at least %s: %w", w.stagingDir(), printable.Size(needed), syscall.ENOSPC)
	}
	w.freeTried = max(w.freeTried, space.Free)
	return nil
}
