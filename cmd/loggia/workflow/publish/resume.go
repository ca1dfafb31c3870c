package publish

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/google/uuid"

	"loggia/internal/atomicfile"
	"loggia/internal/filelock"
	"loggia/internal/userdir"
)

// uploadFile returns the path that stores the upload id of an interrupted publish of this file. It returns "" for a
// pipe or block device: changes to those cannot be detected, so a resumed publish could mix old and new data.
func uploadFile(s Source, target string) (string, error) {
	if s.noResume {
		return "", nil
	}
	if s.Remote != nil {
		return uploadFileFor(fmt.Sprintf("%s\n%s\n%d", s.Remote.Identity, target, s.LUN))
	}
	stamp := s.Disk.Stamp()
	if stamp.Size == 0 || stamp.Changed.IsZero() { // without a change time, another file can have the same stamp
		return "", nil
	}
	path, err := filepath.Abs(s.Path)
	if err != nil {
		return "", err
	}
	what := fmt.Sprintf("%s\n%d %d %d %d %d\n%s\n%d", path, stamp.Device, stamp.Inode, stamp.Size,
		stamp.Modified.UnixNano(), stamp.Changed.UnixNano(),
		target, s.LUN)
	return uploadFileFor(what + s.Disk.Variant())
}

func uploadFileFor(key string) (string, error) {
	dir, err := userdir.State()
	if err != nil {
		return "", fmt.Errorf("directory for resume state: %w", err)
	}
	sum := sha256.Sum256([]byte(key))
	return filepath.Join(dir, "uploads", hex.EncodeToString(sum[:16])), nil
}

// uploadID returns the upload id of this publish. It stays the same across attempts until the publish ends. If the id
// cannot be saved for a later attempt, it is valid all the same, and unsaved says why.
func uploadID(s Source, target string, fresh bool) (id string, unsaved error) {
	id = uuid.NewString()
	file, err := uploadFile(s, target)
	if err != nil || file == "" {
		return id, err
	}
	if !fresh {
		saved, err := os.ReadFile(file)
		if err == nil && uuid.Validate(string(saved)) == nil {
			return string(saved), nil
		}
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return id, err
	}
	return id, atomicfile.Write(file, []byte(id), 0o600)
}

// forgetUpload drops the id once its publish has ended. One that stays does no harm, as after a crash at this point.
func forgetUpload(s Source, target string) {
	if file, err := uploadFile(s, target); err == nil && file != "" {
		_ = os.Remove(file)
	}
}

// reserveUploads keeps jobs that send the same file to the same target at the same time from resuming, and so ending,
// each other's uploads. The first job holds a lock until it calls release. The others get sources that do not resume.
func reserveUploads(sources []Source, target string) (_ []Source, release func()) {
	sources = slices.Clone(sources)
	var locks []*os.File
	for i, s := range sources {
		lock, taken := lockUpload(s, target)
		sources[i].noResume = taken
		if lock != nil {
			locks = append(locks, lock)
		}
	}
	return sources, func() {
		for _, lock := range locks {
			_ = os.Remove(lock.Name()) // an empty file that stays does no harm
			lock.Close()
		}
	}
}

// lockUpload reports whether another job has the lock. Where locks do not work, it returns neither a lock nor taken.
func lockUpload(s Source, target string) (lock *os.File, taken bool) {
	file, err := uploadFile(s, target)
	if err != nil || file == "" {
		return nil, false
	}
	dir := filepath.Dir(file) + "-running"
	if os.MkdirAll(dir, 0o700) != nil {
		return nil, false
	}
	path := filepath.Join(dir, filepath.Base(file))
	if lock, err = os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600); err != nil {
		return nil, false
	}
	locked, err := filelock.TryLock(lock)
	opened, _ := lock.Stat()
	if current, _ := os.Stat(path); locked && os.SameFile(opened, current) { // its last holder may have removed it
		return lock, false
	}
	lock.Close()
	return nil, err == nil
}
