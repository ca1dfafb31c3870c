package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"loggia/agent/driver"
	"loggia/agent/follow"
	v1 "loggia/api/v1"
	"loggia/diskformat"
	"loggia/internal/diskuse"
	"loggia/internal/hostfs"
)

// spare is the files of a pruned version, hidden among an entry's downloads. The next download overwrites them where they
// differ, which saves writing a whole disk on a file system that cannot clone blocks.
//
// The files may be missing. The record stays until that download is complete, because its unfinished files have the
// version's data, and must go if the version is revoked. Files that no record names are deleted by sweep.
type spare struct {
	Release follow.Release `json:"release"`
	Disks   []diskFile     `json:"disks"` // never modified
}

func (w *worker) sparePath(r follow.Release, lun int) string {
	return filepath.Join(w.stagingDir(), "."+w.agent.downloadPrefix(w.key)+shortHash(fmt.Sprint(r.Version, r.Roots, lun))+".spare")
}

// viewWithSpare is viewAll and the spare's version. The caller holds the lock.
func (w *worker) viewWithSpare() []held {
	all := w.viewAll()
	if s := w.entry.Spare; s != nil && len(s.Disks) > 0 {
		all = append(all, held{object: object{Object: driver.Object{Image: w.imageKey}, Release: s.Release, Disks: s.Disks}})
	}
	return all
}

// canUseSpare reports whether the driver installs the downloads themselves, in a format that keeps data at its offset.
func (w *worker) canUseSpare() bool {
	staging := w.Driver.Staging()
	return staging.Dir != "" && (staging.Output() == diskformat.OutputRaw || staging.Output() == diskformat.OutputVHD)
}

// removeIntoSpare removes an object, and keeps its files as the spare if that is safe. It gives the files a second name
// first, so the driver alone decides whether they may go. The caller has the object's lock.
func (w *worker) removeIntoSpare(ctx context.Context, h held) error {
	if !w.wantsAsSpare(h) {
		return w.remove(ctx, h)
	}
	kept := &spare{Release: h.Release}
	for _, file := range h.Disks {
		link := w.sparePath(h.Release, file.LUN)
		_ = os.Link(file.Path, link) // a missing file is not kept
		file.Path = link
		kept.Disks = append(kept.Disks, file)
	}

	err := w.remove(ctx, h)
	for i, file := range kept.Disks {
		if err != nil || !w.acceptAsSpare(file.Path, h.Disks[i].Path) {
			_ = os.Remove(file.Path)
		}
	}
	if kept.hasFiles() {
		w.agent.update(func() { w.entry.Spare = kept })
	}
	return err
}

// wantsAsSpare keeps an existing spare. Several versions are pruned newest first, and the newest is the most useful.
func (w *worker) wantsAsSpare(h held) bool {
	w.agent.mu.Lock()
	defer w.agent.mu.Unlock()
	return w.entry.Spare == nil && w.canUseSpare() && h.Complete && !h.Revoked && !h.Damaged &&
		!slices.ContainsFunc(h.Disks, func(f diskFile) bool { return f.Path == "" || f.Format != w.Driver.Staging().Format })
}

func (s *spare) hasFiles() bool {
	return slices.ContainsFunc(s.Disks, func(f diskFile) bool { return stampOf(f.Path) != "" })
}

// acceptAsSpare reports whether a pruned file, which is now at path, is worth keeping and safe to overwrite.
func (w *worker) acceptAsSpare(path, formerPath string) bool {
	err := reclaim(path)
	switch {
	case err != nil:
	case hostfs.CanClone(path):
		err = errors.New("its file system can clone blocks")
	case spaceIsShort(path, 0):
		err = errors.New("space is short")
	case diskuse.IsMountedAfterDeletion(filepath.Base(formerPath)):
		err = errors.New("it is still mounted")
	}
	if err != nil {
		w.log.Debug("not keeping a pruned file for the next download", "file", formerPath, "reason", err)
	}
	return err == nil
}

// reclaim makes a file as private as a new one, or fails if anybody else could see it change.
func reclaim(path string) error {
	if err := diskuse.CheckUnshared(path); err != nil {
		return err // the attributes may belong to another name, too
	}
	if err := hostfs.ResetAttributes(path); err != nil {
		return err
	}
	return diskuse.CheckUnshared(path) // its former users can no longer open it
}

// claimSpare returns the file that the download of a disk may overwrite, or "".
func (w *worker) claimSpare(lun int) string {
	if !w.canUseSpare() {
		return ""
	}
	var files []diskFile
	w.agent.update(func() {
		w.inheritSpare()
		if w.entry.Spare != nil {
			files = w.entry.Spare.Disks
		}
	})
	i := slices.IndexFunc(files, func(f diskFile) bool { return f.LUN == lun })
	if i < 0 {
		return ""
	}
	if reclaim(files[i].Path) != nil {
		_ = os.Remove(files[i].Path)
		return ""
	}
	return files[i].Path
}

// inheritSpare takes the spare of another channel in the same directory. Where channels share their files, the first to get
// a version downloads it, and the last to leave one prunes it. The caller holds the lock.
func (w *worker) inheritSpare() {
	memory := w.agent.journal.Images[w.imageKey]
	for _, other := range w.agent.workers {
		s := other.entry.Spare
		if w.entry.Spare != nil || s == nil || other.imageKey != w.imageKey || other.entry.StagingDir != w.entry.StagingDir ||
			other.entry.Target != "" || memory.IsRevoked(s.Release) {
			continue
		}
		inherited := &spare{Release: s.Release}
		for _, file := range s.Disks {
			path := w.sparePath(s.Release, file.LUN)
			_ = os.Rename(file.Path, path) // otherwise the other name deletes it
			file.Path = path
			inherited.Disks = append(inherited.Disks, file)
		}
		w.entry.Spare, other.entry.Spare = inherited, nil
	}
}

// reviewSpare deletes the spare if its version is revoked, if no download will use it, or if its space is needed.
func (w *worker) reviewSpare(g goal) {
	w.agent.mu.Lock()
	s, memory := w.entry.Spare, w.agent.journal.Images[w.imageKey]
	w.agent.mu.Unlock()
	if s == nil {
		return
	}
	if memory.IsRevoked(s.Release) || g.err != nil && !g.unknown() || w.Keep == 0 || !w.canUseSpare() {
		w.agent.update(func() { w.entry.Spare = nil })
		w.sweep(nil)
		return
	}
	for _, file := range s.Disks {
		if spaceIsShort(file.Path, 0) {
			_ = os.Remove(file.Path)
		}
	}
}

// freeSparesFor deletes the spares of any name whose space a download of the disks needs. reusable, which may be "", is the
// spare that it will overwrite.
func (w *worker) freeSparesFor(disks []v1.Disk, reusable string) {
	var needed int64
	for _, d := range disks {
		needed += d.Data
	}
	if info, err := os.Stat(reusable); err == nil {
		needed = max(0, needed-hostfs.Allocated(info))
	}
	for _, path := range w.agent.spareFiles() {
		if path != reusable && deviceOf(path) == deviceOf(w.stagingDir()) && spaceIsShort(path, needed) {
			_ = os.Remove(path)
		}
	}
}

func (a *agent) spareFiles() (paths []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, e := range a.journal.Entries {
		if e.Spare != nil {
			for _, file := range e.Spare.Disks {
				paths = append(paths, file.Path)
			}
		}
	}
	return paths
}

// deviceOf identifies the file system of a path, or returns 0.
func deviceOf(path string) uint64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	identity, _ := hostfs.Identify(path, info)
	return identity.Device
}

// minFreePercent of a file system must be free for it to hold a spare.
const minFreePercent = 5

// spaceIsShort reports whether, after needed more bytes, less is free than the spare file takes or than minFreePercent.
func spaceIsShort(path string, needed int64) bool {
	info, statErr := os.Stat(path)
	space, spaceErr := hostfs.SpaceOf(filepath.Dir(path))
	return statErr != nil || spaceErr != nil || space.OutOfInodes ||
		space.Free-needed < max(hostfs.Allocated(info), space.Total/100*minFreePercent)
}
