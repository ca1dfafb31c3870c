package pull

import (
	"errors"
	"io/fs"
	"os"

	"loggia/internal/hostfs"
	"loggia/internal/remedy"
)

// chooseMode applies Options.Mode and Options.Private, before any data is written. A device keeps its mode.
func (o *output) chooseMode(mode fs.FileMode, private bool) error {
	switch {
	case o.name == "":
		return nil
	case mode != 0:
		o.mode = mode
		return nil
	case !private:
		return nil
	}

	o.mode &= 0o700
	info, err := o.file.Stat()
	if err != nil || !hostfs.Exposed(info) {
		return err
	}
	refusal := remedy.Errorf("output %s: %w: the version is encrypted, but this file system gives each file the mode %04o; "+
		"use another directory, mount it with an option such as file_mode=0600 or umask=077, or accept that mode with %s",
		o.name, ErrOutput, info.Mode().Perm(), remedy.Mode)
	return errors.Join(refusal, os.Remove(o.partial))
}
