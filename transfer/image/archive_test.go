//go:build full

package image

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
	"testing"

	"loggia/diskformat"
)

func TestArchiveBombs(t *testing.T) {
	// zipOf returns an archive whose members claim those sizes.
	zipOf := func(members int, compressed, plain uint64) []byte {
		var b bytes.Buffer
		w := zip.NewWriter(&b)
		for i := range members {
			header := &zip.FileHeader{Name: fmt.Sprint(i), CompressedSize64: compressed, UncompressedSize64: plain}
			if _, err := w.CreateRaw(header); err != nil {
				t.Fatal(err)
			}
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		return b.Bytes()
	}
	script := func(s string) []byte {
		path, _ := makeInput(t, s)
		return run(t, "cat", path)
	}
	entry := script("touch a; tar -cf f a")[:tarBlock]
	zip64 := script("zip -fz f.zip disk")
	le.PutUint64(zip64[bytes.LastIndex(zip64, []byte("PK\x06\x06"))+32:], 1<<32+1)
	for _, test := range []struct {
		name  string
		input []byte
		text  string
	}{
		{"zip size", zipOf(1, 0, 1<<40), "archive bomb"},
		{"zip overlap", zipOf(100, 1000, 1<<20), "overlap"},
		{"zip64 count", zip64, "too many members"},
		{"tar count", bytes.Repeat(entry, maxMembers+1), "too many members"},
		{"sparse padding", script("gzip <disk >0; truncate -s 1T 0; tar -Scf f 0"), "archive bomb"},
		{"two layers", script("head -c 64M /dev/zero | zstd >z; cat $(yes z | head -2000) | zstd >f"), "archive bomb"},
	} {
		_, err := New(t.Context(), source(test.input), Options{Member: "0", Room: 16 << 20})
		if err == nil || !strings.Contains(err.Error(), test.text) {
			t.Errorf("%s: got %v, want %q", test.name, err, test.text)
		}
	}
}

// A member above 8 GiB has its size in base 256 or in a pax record.
func TestTarLargeMember(t *testing.T) {
	const size = 9 << 30
	for _, format := range []tar.Format{tar.FormatGNU, tar.FormatPAX} {
		var b bytes.Buffer
		if err := tar.NewWriter(&b).WriteHeader(&tar.Header{Name: "disk.raw", Size: size, Format: format}); err != nil {
			t.Fatal(err)
		}
		header := diskformat.Piece{Length: int64(b.Len()), Source: source(b.Bytes())}
		if d, err := New(t.Context(), diskformat.Assemble(header.Length+size, header), Options{}); err != nil || d.Size() != size {
			t.Errorf("%v: %v", format, err)
		}
	}
}

// fuzzInputs checks that any input is read or is refused with an error that callers can classify.
func fuzzInputs(f *testing.F, prepare func([]byte), scripts ...string) {
	for _, script := range scripts {
		path, _ := makeInput(f, script)
		f.Add(run(f, "cat", path))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		b = bytes.Clone(b)
		prepare(b)
		d, err := New(t.Context(), source(b), Options{MaxSize: 2 << 20, MaxFile: 4 << 20})
		if err == nil {
			defer d.Close()
			_, err = readAll(d)
		}
		for _, kind := range []error{nil, ErrChecksum, diskformat.ErrEmpty, diskformat.ErrUnaligned, diskformat.ErrFormat,
			diskformat.ErrTruncated, diskformat.ErrInconsistent, diskformat.ErrExternal, diskformat.ErrEncrypted,
			diskformat.ErrUnsupported, diskformat.ErrTooLarge} {
			if errors.Is(err, kind) {
				return
			}
		}
		t.Fatalf("unclassified error: %v", err)
	})
}

func FuzzTar(f *testing.F) {
	fixChecksums := func(b []byte) {
		for ; len(b) >= tarBlock; b = b[tarBlock:] {
			if hasMagic(b, 257, "ustar") {
				sum := 0
				copy(b[148:], "        ")
				for _, c := range b[:tarBlock] {
					sum += int(c)
				}
				copy(b[148:], fmt.Sprintf("%06o\x00", sum))
			}
		}
	}
	const pack = "truncate -s 60K disk; tar -b1 --hole-detection=raw -Scf f disk "
	fuzzInputs(f, fixChecksums, pack, pack+"-H pax", pack+"-H pax --sparse-version=0.1")
}

func FuzzZip(f *testing.F) {
	fuzzInputs(f, func([]byte) {}, "zip f.zip disk", "zip -fz -Z bzip2 f.zip disk")
}

func FuzzOVA(f *testing.F) {
	fuzzInputs(f, func([]byte) {}, `ova 'head -c 512 disk >"z os.vmdk"; sha1sum --tag z* >m.mf'`)
}

func FuzzRawContent(f *testing.F) {
	fixGPTChecksum := func(b []byte) {
		if len(b) >= 1024 {
			clear(b[528:532])
			le.PutUint32(b[528:], crc32.ChecksumIEEE(b[512:604]))
		}
	}
	fuzzInputs(f, fixGPTChecksum, "gpt; head -c 2K disk >f", "mkfs.ext4 -qF disk; head -c 2K disk >f", "echo '<html>' >f")
}
