//go:build full

package stream

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os/exec"
	"strings"
	"testing"
	"testing/iotest"

	"loggia/transfer/codec"
)

// pack compresses plain with the command-line tool for kind.
func pack(t testing.TB, kind Kind, plain []byte, args ...string) []byte {
	t.Helper()
	cmd := exec.Command(string(kind), append([]string{"-c"}, args...)...)
	cmd.Stdin = bytes.NewReader(plain)
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %s (scripts/setup.sh installs it): %v", kind, strings.Join(args, " "), err)
	}
	return out
}

func unpack(kind Kind, packed []byte) ([]byte, error) {
	from := bytes.NewReader(packed)
	r, err := NewReader(kind, from)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	b, err := io.ReadAll(r)
	if err == nil && from.Len() > 0 {
		return nil, errors.New("not all was read")
	}
	return b, err
}

func text(n int) []byte {
	rnd := rand.New(rand.NewPCG(1, 1))
	var b []byte
	for len(b) < n {
		b = append(b, strings.Repeat(string(rune('a'+rnd.IntN(26))), rnd.IntN(20))...)
	}
	return b[:n]
}

// TestTools decompresses the tools' output for every option that affects the format.
func TestTools(t *testing.T) {
	plain := text(400 << 10)
	for _, test := range []struct {
		kind    Kind
		options string
	}{
		{XZ, "-0"}, {XZ, "-9"}, {XZ, "--block-size=100KiB -T2"},
		{Bzip2, "-1"}, {Bzip2, "-9"}, {LZ4, "-1"}, {LZ4, "-l"}, {LZ4, "-B4 -BD -BX"}, {LZ4, "--no-frame-crc"},
		{Gzip, "-1"}, {Gzip, "-9"}, {Gzip, "--rsyncable"},
		{Zstd, "-1"}, {Zstd, "-19"}, {Zstd, "--no-check"}, {Zstd, "--long=27"}, {Zstd, "-T2 -B512K"}, {Zstd, "--ultra -22"}, {Zstd, "--no-content-size"},
	} {
		packed := pack(t, test.kind, plain, strings.Fields(test.options)...)
		if kind := Detect(packed); kind != test.kind {
			t.Errorf("%s %s: detected %q", test.kind, test.options, kind)
		}
		if got, err := unpack(test.kind, packed); err != nil || !bytes.Equal(got, plain) {
			t.Errorf("%s %s: %d of %d bytes, %v", test.kind, test.options, len(got), len(plain), err)
		}
	}
}

func TestMembers(t *testing.T) {
	padding := strings.Repeat("\x00", maxPadding)
	skippable := []byte("\x50\x2a\x4d\x18\x04\x00\x00\x00skip")
	for _, kind := range []Kind{XZ, Gzip, Zstd, Bzip2, LZ4} {
		one, two := pack(t, kind, []byte("one ")), pack(t, kind, []byte("two"))
		both := append(bytes.Clone(one), two...)
		if got, err := unpack(kind, both); err != nil || string(got) != "one two" {
			t.Errorf("%s: two members: %q, %v", kind, got, err)
		}
		for _, tail := range []string{"garbage that follows", "x", "x" + padding, padding + "xxxx"} {
			if _, err := unpack(kind, append(bytes.Clone(both), tail...)); !refused(err) {
				t.Errorf("%s: %.8q behind: %v", kind, tail, err)
			}
		}
		if got, err := unpack(kind, append(bytes.Clone(both), padding...)); err != nil || string(got) != "one two" {
			t.Errorf("%s: zero padding: %q, %v", kind, got, err)
		}
		long := pack(t, kind, text(100_000))
		if _, err := unpack(kind, append(long[:len(long)/2], padding...)); !refused(err) {
			t.Errorf("%s: zeros in place of the second half: %v", kind, err)
		}
		for n := 1; n < len(one); n++ {
			if _, err := unpack(kind, both[:len(both)-n]); n < len(two) && !refused(err) {
				t.Errorf("%s: %d bytes short: %v", kind, n, err)
			}
		}
		if _, err := unpack(kind, nil); !errors.Is(err, codec.ErrTruncated) && err != nil {
			t.Errorf("%s: nothing: %v", kind, err)
		}
	}
	noise := make([]byte, 200<<10)
	rand.NewChaCha8([32]byte{}).Read(noise)
	unfinished := pack(t, LZ4, noise, "-B4", "--no-frame-crc")
	clear(unfinished[len(unfinished)/2:])
	if _, err := unpack(LZ4, unfinished); !refused(err) {
		t.Errorf("preallocated download: %v", err)
	}
	packed := append(skippable, pack(t, Zstd, []byte("plain"))...)
	if got, err := unpack(Zstd, packed); err != nil || string(got) != "plain" || Detect(packed) != Zstd {
		t.Errorf("skippable frame: %q, %v", got, err)
	}
}

func refused(err error) bool {
	return errors.Is(err, codec.ErrCorrupt) || errors.Is(err, codec.ErrTruncated)
}

func TestLimits(t *testing.T) {
	big := func(kind Kind, options string) error {
		_, err := unpack(kind, pack(t, kind, make([]byte, 1000), strings.Fields(options)...))
		return err
	}
	if err := big(XZ, "--lzma2=dict=128MiB"); !errors.Is(err, codec.ErrMemory) {
		t.Errorf("xz dictionary: %v", err)
	}
	if err := big(Zstd, "--ultra --long=31 --no-content-size"); !errors.Is(err, codec.ErrMemory) {
		t.Errorf("zstd window: %v", err)
	}
	if err := big(XZ, "--x86 --lzma2"); !errors.Is(err, codec.ErrFeature) {
		t.Errorf("xz filter: %v", err)
	}
}

// A read error is not reported as corruption.
func TestSourceFails(t *testing.T) {
	for _, broken := range []error{errors.New("broken"), io.ErrUnexpectedEOF} {
		testSourceFails(t, broken)
	}
}

func testSourceFails(t *testing.T, broken error) {
	for _, kind := range []Kind{XZ, Gzip, Zstd, Bzip2, LZ4} {
		packed := pack(t, kind, text(100_000))
		r, err := NewReader(kind, io.MultiReader(bytes.NewReader(packed[:len(packed)/2]), iotest.ErrReader(broken)))
		if err == nil {
			_, err = io.Copy(io.Discard, r)
		}
		if !errors.Is(err, broken) || errors.Is(err, codec.ErrCorrupt) || errors.Is(err, codec.ErrTruncated) {
			t.Errorf("%s: %v", kind, err)
		}
	}
}

func TestDetect(t *testing.T) {
	for head, want := range map[string]Kind{"": None, "\x1f\x8b": None, "\x1f\x8b\x08\xff": None, "\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\x03": Gzip,
		"BZh9": None, "\x28\xb5\x2f\xfd": Zstd, "\xfd7zXZ\x00": XZ, "\x55\x2a\x4d\x18\x00\x00\x00\x00\x00\x00\x00\x00": Zstd, "KDMV": None} {
		if got := Detect([]byte(head)); got != want {
			t.Errorf("%q: %q, want %q", head, got, want)
		}
	}
}

func fuzz(f *testing.F, kind Kind) {
	f.Add(pack(f, kind, []byte("some text, some more text, some text")))
	f.Add(append(pack(f, kind, []byte("one")), pack(f, kind, make([]byte, 5000))...))
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := NewReader(kind, bytes.NewReader(b))
		if err == nil {
			defer r.Close()
			_, err = io.Copy(io.Discard, io.LimitReader(r, 16<<20))
		}
		for _, known := range []error{nil, codec.ErrCorrupt, codec.ErrMemory, codec.ErrFeature, codec.ErrTruncated} {
			if errors.Is(err, known) {
				return
			}
		}
		t.Fatalf("unexpected kind of error: %v", err)
	})
}

func FuzzXZ(f *testing.F)    { fuzz(f, XZ) }
func FuzzGzip(f *testing.F)  { fuzz(f, Gzip) }
func FuzzBzip2(f *testing.F) { fuzz(f, Bzip2) }
func FuzzLZ4(f *testing.F)   { fuzz(f, LZ4) }
func FuzzZstd(f *testing.F)  { fuzz(f, Zstd) }

func BenchmarkReader(b *testing.B) {
	plain := text(16 << 20)
	for _, kind := range []Kind{XZ, Gzip, Zstd, Bzip2, LZ4} {
		packed := pack(b, kind, plain, "-3")
		b.Run(string(kind), func(b *testing.B) {
			b.SetBytes(int64(len(plain)))
			for b.Loop() {
				r, err := NewReader(kind, bytes.NewReader(packed))
				if err != nil {
					b.Fatal(err)
				}
				if _, err := io.Copy(io.Discard, r); err != nil {
					b.Fatal(err)
				}
				r.Close()
			}
		})
	}
}
