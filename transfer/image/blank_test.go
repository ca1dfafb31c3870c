package image

import (
	"bytes"
	"errors"
	"testing"

	"loggia/diskformat"
)

func TestCheckNotBlank(t *testing.T) {
	const size = 3 << 20
	for _, at := range []int{-1, 0, diskformat.SectorSize, size - 1} {
		content := make([]byte, size)
		if at >= 0 {
			content[at] = 0x81
		}
		img, err := LoadSource(t.Context(), inMemory{bytes.NewReader(content)}, Options{})
		if err != nil {
			t.Fatal(err)
		}
		if err := img.CheckNotBlank(t.Context()); errors.Is(err, diskformat.ErrFormat) != (at < 0) || at >= 0 && err != nil {
			t.Errorf("with a byte at %d: %v", at, err)
		}
		img.Close()
	}
}
