package hostfs

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// ResetAttributes gives a file mode 0600, and the owner, group and extended attributes that a new file in its directory
// gets. The extended attributes include the ACL and the SELinux label.
func ResetAttributes(path string) error {
	fresh, err := CreateUnlinked(filepath.Dir(path), ".loggia-")
	if err != nil {
		return err
	}
	defer fresh.Close()
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer f.Close()

	info, err := fresh.Stat()
	if err != nil {
		return err
	}
	if err := errors.Join(f.Chown(Owner(info), Group(info)), f.Chmod(0o600)); err != nil {
		return err
	}
	want, wantErr := extendedAttributes(fresh)
	have, haveErr := extendedAttributes(f)
	if err := errors.Join(wantErr, haveErr); err != nil {
		return err
	}
	for name := range have {
		if _, wanted := want[name]; !wanted {
			err = errors.Join(err, unix.Fremovexattr(int(f.Fd()), name))
		}
	}
	for name, value := range want {
		if old, present := have[name]; !present || !bytes.Equal(old, value) {
			err = errors.Join(err, unix.Fsetxattr(int(f.Fd()), name, value, 0))
		}
	}
	if err != nil {
		return fmt.Errorf("reset the extended attributes of %s: %w", path, err)
	}
	return nil
}

// maxAttributeBytes is the kernel's limit on a value, and on the list of names.
const maxAttributeBytes = 64 << 10

func extendedAttributes(f *os.File) (map[string][]byte, error) {
	buf := make([]byte, maxAttributeBytes)
	n, err := unix.Flistxattr(int(f.Fd()), buf)
	if errors.Is(err, errors.ErrUnsupported) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	values := map[string][]byte{}
	for name := range strings.FieldsFuncSeq(string(buf[:n]), func(r rune) bool { return r == 0 }) {
		if n, err = unix.Fgetxattr(int(f.Fd()), name, buf); err != nil {
			return nil, err
		}
		values[name] = bytes.Clone(buf[:n])
	}
	return values, nil
}
