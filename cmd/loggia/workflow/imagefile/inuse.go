package imagefile

import (
	"errors"

	"loggia/internal/clierr"
	"loggia/internal/diskuse"
	"loggia/internal/remedy"
)

// InUseError is the usage error for an output file that is in use. The same command may succeed later.
type InUseError struct{ error }

func (e InUseError) Unwrap() error { return e.error }

// IsInUse reports whether err is an InUseError.
func IsInUse(err error) bool { return errors.As(err, new(InUseError)) }

// checkFileUnused refuses to replace a file that is in use. A writer would lose its data, and the overlays on a base image
// would lie on another disk after their next start.
func (o *Output) checkFileUnused(out string) error {
	if o.Force {
		return nil
	}
	if uses := diskuse.Probe(out); len(uses) > 0 {
		return InUseError{clierr.Usagef("%s %s: the file is %s; stop that first, choose another name, or pass %s to replace it anyway",
			remedy.Output, out, uses, remedy.Force)}
	}
	return nil
}

// CheckNotWritten refuses a source that something may change while it is read, or that may lack data which is still in a
// writer's cache.
func (in Input) CheckNotWritten(path string) error {
	if in.Force {
		return nil
	}
	name := path
	if path == Stdio {
		name = "standard input"
		path = "/dev/stdin" // the shell may have opened a disk
	}
	if writers := diskuse.Probe(path).Writers(); len(writers) > 0 {
		return clierr.Usagef("%s is %s, so it may be inconsistent or lack recent writes; stop or unmount that first, "+
			"use a snapshot, or pass %s to read it anyway", name, writers, remedy.Force)
	}
	return nil
}
