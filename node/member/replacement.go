package member

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"loggia/gallery"
	"loggia/internal/atomicfile"
)

// A node's identity, keys and Raft log only work together. To replace all of them, a recovery writes them to draftDir and
// renames that to replacementDir. That rename is the commit: whoever opens the node next moves the files into place.
const (
	draftDir       = "replacement.tmp"
	replacementDir = "replacement"
	replacedRaft   = "raft.old" // in replacementDir
)

// DraftReplacement returns an empty directory for a new identity, keys, operator token and Raft log. The caller must hold
// the node's Raft log open. It returns gallery.ErrNotAllowed if the Raft directory cannot be replaced by a rename.
func (d Dir) DraftReplacement() (Dir, error) {
	draft := Dir(d.path(draftDir))
	if err := os.RemoveAll(string(draft)); err != nil {
		return "", err
	}
	if err := os.MkdirAll(draft.Raft(), 0o700); err != nil {
		return "", err
	}

	const probe = "replacement.probe"
	if err := os.WriteFile(filepath.Join(d.Raft(), probe), nil, 0o600); err != nil {
		return "", err
	}
	info, err := os.Lstat(d.Raft())
	if err == nil && info.IsDir() && os.Rename(filepath.Join(d.Raft(), probe), draft.path(probe)) == nil {
		return draft, os.Remove(draft.path(probe))
	}
	refusal := &gallery.Error{
		Kind:     gallery.ErrNotAllowed,
		Resource: d.Raft(),
		Message: "it is a link or a mount point, so it cannot be replaced in one step; " +
			"move its content into a plain directory of that name, or restore a backup instead",
	}
	return "", errors.Join(refusal, os.Remove(filepath.Join(d.Raft(), probe)), os.RemoveAll(string(draft)))
}

// CommitReplacement makes the draft the node's state. FinishReplacement must follow.
func (d Dir) CommitReplacement() error {
	if err := atomicfile.SyncDirStrict(d.path(draftDir)); err != nil {
		return err
	}
	return renameDurably(d.path(draftDir), d.path(replacementDir))
}

// FinishReplacement moves the files of a committed replacement into place, if there is one, and deletes the old ones. It
// continues after a crash at any step. Call it before reading any of the node's files.
func (d Dir) FinishReplacement() error {
	if _, err := os.Stat(d.path(replacementDir)); err != nil {
		return nil // the caller reports a directory that cannot be read
	}
	for _, step := range d.replacementSteps() {
		if err := step(); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("finish the replacement of the secrets in %s: %w", d, err)
		}
	}
	return nil
}

// replacementSteps returns steps that fail with fs.ErrNotExist, or do nothing, if they have run before.
func (d Dir) replacementSteps() []func() error {
	from := Dir(d.path(replacementDir))
	steps := []func() error{func() error {
		if _, err := os.Stat(from.Raft()); err != nil {
			return err
		}
		return renameDurably(d.Raft(), from.path(replacedRaft))
	}}
	for _, path := range []string{from.Raft(), from.path(keyringFile), from.path(caFile), from.path(keyFile), from.path(certFile),
		from.TokenFile(), from.path(file)} {
		steps = append(steps, func() error { return renameDurably(path, d.path(filepath.Base(path))) })
	}
	return append(steps,
		func() error { return os.Remove(d.path(sealFile)) },
		func() error { return os.RemoveAll(string(from)) },
		func() error { return atomicfile.SyncDirStrict(string(d)) })
}

func renameDurably(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return errors.Join(atomicfile.SyncDirStrict(filepath.Dir(to)), atomicfile.SyncDirStrict(filepath.Dir(from)))
}
