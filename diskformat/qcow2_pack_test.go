package diskformat

import (
	"bytes"
	"context"
	"errors"
	"io"
	"testing"

	"github.com/klauspost/compress/zstd"
)

// zstdEncoder is the Compressor of the tests.
type zstdEncoder struct{ enc *zstd.Encoder }

func (z zstdEncoder) Compress(dst, src []byte) ([]byte, bool) {
	out := z.enc.EncodeAll(src, dst)
	if len(out) > len(src)-len(src)/16 {
		return dst, false
	}
	return out, true
}

func newEncoder(t testing.TB) Compressor {
	t.Helper()
	enc, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(2), zstd.WithEncoderCRC(false))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { enc.Close() })
	return zstdEncoder{enc}
}

// far is a sparse disk with one sector of data every 64 MiB.
type far struct{ size int64 }

func (f far) Size() int64    { return f.size }
func (f far) Format() Format { return Raw }
func (f far) Close() error   { return nil }

func (f far) NextData(off int64) (int64, int64, error) {
	if start := roundUp(off, 64<<20); start < f.size {
		return start, start + SectorSize, nil
	}
	return f.size, f.size, nil
}

func (f far) ReadAt(p []byte, off int64) (int, error) {
	clear(p)
	for at := roundUp(off, 64<<20); at < off+int64(len(p)); at += 64 << 20 {
		copy(p[at-off:], bytes.Repeat([]byte{byte(1 + at>>26%250)}, SectorSize))
	}
	return len(p), nil
}

// sparseFile is an in-memory file that stores only non-zero data, so that it can span several regions.
type sparseFile map[int64][]byte

func (s sparseFile) WriteAt(p []byte, off int64) (int, error) {
	for n := 0; n < len(p); {
		page, in := (off+int64(n))/4096, (off+int64(n))%4096
		if s[page] == nil {
			s[page] = make([]byte, 4096)
		}
		n += copy(s[page][in:], p[n:])
	}
	return len(p), nil
}

func TestPackStopsOnErrorOrCancel(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := PackQCOW2(ctx, sparseFile{}, far{1 << 30}, newEncoder(t), 2); !errors.Is(err, context.Canceled) {
		t.Errorf("canceled: %v", err)
	}
	broke := errors.New("broken")
	if _, err := PackQCOW2(t.Context(), sparseFile{}, broken{far{1 << 30}, broke}, newEncoder(t), 2); !errors.Is(err, broke) {
		t.Errorf("broken disk: %v", err)
	}
	if _, err := PackQCOW2(t.Context(), failing{broke}, far{1 << 30}, newEncoder(t), 2); !errors.Is(err, broke) {
		t.Errorf("broken file: %v", err)
	}
}

type broken struct {
	far
	err error
}

func (b broken) ReadAt([]byte, int64) (int, error) { return 0, b.err }

type failing struct{ err error }

func (f failing) WriteAt([]byte, int64) (int, error) { return 0, f.err }

var _ io.WriterAt = failing{}
