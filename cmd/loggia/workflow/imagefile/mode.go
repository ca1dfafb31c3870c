package imagefile

import (
	"errors"
	"io/fs"
	"strconv"

	"loggia/internal/clierr"
	"loggia/internal/remedy"
)

var errMode = errors.New("must be octal permissions that let the owner read, such as 0640")

func validMode(mode fs.FileMode) bool { return mode == mode.Perm() && mode&0o400 != 0 }

// ParseMode parses the mode of an output file.
func ParseMode(text string) (fs.FileMode, error) {
	value, err := strconv.ParseUint(text, 8, 32)
	if err != nil || !validMode(fs.FileMode(value)) {
		return 0, errMode
	}
	return fs.FileMode(value), nil
}

func (o *Output) checkMode(out string) error {
	switch {
	case o.Mode == 0:
		return nil
	case !validMode(o.Mode):
		return clierr.Usagef("%s %04o: %w", remedy.Mode, uint32(o.Mode), errMode)
	case out == Stdio || IsDevice(out):
		return clierr.Usagef("%s: applies only to a file, not to the output %s", remedy.Mode, out)
	}
	return nil
}
