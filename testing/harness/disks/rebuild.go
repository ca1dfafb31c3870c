package disks

import (
	"errors"
	"os"
)

// rebuildStep is the distance between the changes of a rebuild. It is below the smallest chunk size.
const rebuildStep = 4096

// Rebuild changes data as a rebuild changes an image: no chunk stays the same, but each resembles the old one.
// Blocks of zeros stay as they are.
func Rebuild(data []byte) {
	for i := 0; i+1 < len(data); i += rebuildStep {
		if data[i] != 0 || data[i+1] != 0 {
			data[i]++
		}
	}
}

// RebuildFile applies Rebuild to the data of a sparse file.
func RebuildFile(file string) (err error) {
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	buf := make([]byte, 1<<20)
	return Data(f, func(e Extent) error {
		for at, end := e.Offset, e.Offset+e.Length; at < end; at += int64(len(buf)) {
			part := buf[:min(int64(len(buf)), end-at)]
			if _, err := f.ReadAt(part, at); err != nil {
				return err
			}
			Rebuild(part)
			if _, err := f.WriteAt(part, at); err != nil {
				return err
			}
		}
		return nil
	})
}
