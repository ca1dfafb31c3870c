package bundle

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/delta"
	"loggia/transfer/frame"
	"loggia/transfer/publish"
	"loggia/transfer/pull"
	"loggia/transfer/serve/servetest"
	"loggia/transfer/wire"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func newScratch(t testing.TB) *Scratch {
	s := must(NewScratch(t.TempDir()))
	t.Cleanup(func() { s.Close() })
	return s
}

func local(t testing.TB, s *Scratch, disk publish.Source) *Source {
	return must(s.Local(t.Context(), disk))
}

func write(t testing.TB, inputs ...Input) []byte {
	t.Helper()
	var b bytes.Buffer
	var last Progress
	size, err := Write(t.Context(), &b, []byte("{}"), inputs, func(p Progress) { last = p })
	if err != nil || size != int64(b.Len()) || last.Written != size || last.Done != last.Total {
		t.Fatalf("wrote %d bytes, reported %d and %+v: %v", b.Len(), size, last, err)
	}
	return b.Bytes()
}

// open loads a bundle as a file or a stream, and opens one disk.
func open(ctx context.Context, s *Scratch, bundle []byte, asFile bool, position int, root chunk.ID, base *Source) (*Disk, error) {
	r, err := NewReader(bytes.NewReader(bundle))
	if err != nil {
		return nil, err
	}
	var file io.ReaderAt
	if asFile {
		file = bytes.NewReader(bundle)
	}
	if err := r.Load(ctx, s, file); err != nil {
		return nil, err
	}
	return r.Disk(ctx, position, root, base)
}

// served returns a disk as a cluster would serve it.
func served(t testing.TB, s *Scratch, disk publish.Source) (pull.Source, chunk.ID) {
	src := local(t, s, disk)
	return must(open(t.Context(), s, write(t, Input{Disk: src}), true, 0, src.Root(), nil)), src.Root()
}

func remote(t testing.TB, s *Scratch, disk publish.Source) *Source {
	from, root := served(t, s, disk)
	return must(s.Remote(t.Context(), from, root))
}

func noise(seed byte, size int) servetest.Disk {
	b := make([]byte, size)
	rand.NewChaCha8([32]byte{seed}).Read(b)
	return b
}

// patched changes one byte in every chunk.
func patched(disk servetest.Disk) servetest.Disk {
	disk = bytes.Clone(disk)
	for i := 100; i < len(disk); i += 5000 {
		disk[i]++
	}
	return disk
}

// reseal gives altered bytes a valid final checksum.
func reseal(bundle []byte) []byte {
	body := bundle[:max(0, len(bundle)-digest.Size)]
	sum := digest.Of(body)
	return slices.Concat(body, sum[:])
}

func TestRoundTrip(t *testing.T) {
	r, ctx, s := servetest.Random(t), t.Context(), newScratch(t)
	old := servetest.Scaled(r, 3<<20+512, 11<<20+512)
	disks := []servetest.Disk{servetest.Change(r, old, 40), servetest.Scaled(r, 2<<20, 10<<20), old, make([]byte, 1<<20), []byte("x")}
	bases := []servetest.Disk{old, nil, old, old, nil}
	var fromCluster, fromFiles []Input
	for i, disk := range disks {
		a, b := Input{Disk: remote(t, s, disk)}, Input{Disk: local(t, s, disk)}
		if bases[i] != nil {
			a.Base, b.Base = remote(t, s, bases[i]), local(t, s, bases[i])
		}
		fromCluster, fromFiles = append(fromCluster, a), append(fromFiles, b)
	}
	bundle := write(t, fromCluster...)
	if !bytes.Equal(bundle, write(t, fromFiles...)) {
		t.Error("the bundle depends on where its disks came from")
	}
	for i, want := range disks {
		for _, asFile := range []bool{false, true} {
			in := map[bool]Input{false: fromCluster[i], true: fromFiles[i]}[asFile]
			disk := must(open(ctx, s, bundle, asFile, i, in.Disk.Root(), in.Base))
			var pulled bytes.Buffer
			must(pull.Stream(ctx, disk, &pulled, pull.Options{Root: in.Disk.Root(), TempDir: t.TempDir()}))
			if !bytes.Equal(pulled.Bytes(), want) {
				t.Errorf("disk %d was pulled with other bytes", i)
			}
			if local(t, s, disk).Root() != in.Disk.Root() {
				t.Errorf("disk %d was read with other bytes", i)
			}
			for range 20 {
				offset, got := r.IntN(len(want)), bytes.Repeat([]byte{1}, 1+r.IntN(300<<10))
				n, err := disk.ReadAt(got, int64(offset))
				if rest := want[offset:]; n != min(len(got), len(rest)) || !bytes.Equal(got[:n], rest[:n]) || (err == io.EOF) != (n < len(got)) {
					t.Fatalf("disk %d: read of %d bytes at %d returned %d: %v", i, len(got), offset, n, err)
				}
			}
		}
	}
}

func TestBaseLeavesOnlyTheDifferences(t *testing.T) {
	s, old := newScratch(t), noise(1, 4<<20)
	base := local(t, s, old)
	for name, c := range map[string]struct {
		disk  servetest.Disk
		limit int
	}{
		"unchanged":           {old, 300},
		"every chunk changed": {patched(old), len(old) / 50},
		"repeated new data":   {bytes.Repeat(noise(2, 1<<20), 4), 1200 << 10},
	} {
		if size := len(write(t, Input{local(t, s, c.disk), base})); size > c.limit {
			t.Errorf("%s: %d bytes, want at most %d", name, size, c.limit)
		}
	}
}

// sparse is a 1 TiB disk with the same small island of data in some spans.
type sparse struct {
	islands int64
	data    func(island int64) []byte
}

const islandSize, islandStride = 2048, 64 << 20 * 15

func (sparse) Size() int64 { return 1 << 40 }

func (d sparse) NextData(offset int64) (start, end int64, err error) {
	island := (offset + islandStride - islandSize) / islandStride
	if island >= d.islands {
		return d.Size(), d.Size(), nil
	}
	return max(offset, island*islandStride), island*islandStride + islandSize, nil
}

func (d sparse) ReadAt(b []byte, offset int64) (int, error) {
	clear(b)
	if island, within := offset/islandStride, offset%islandStride; island < d.islands && within < islandSize {
		copy(b, d.data(island)[within:])
	}
	return len(b), nil
}

func TestSparseDiskWithSeveralDeltaWindows(t *testing.T) {
	islands := int64(1030) // a window has 1,024 spans
	if testing.Short() {
		islands = 100
	}
	data := func(island int64) []byte {
		b := make([]byte, islandSize)
		rand.NewChaCha8([32]byte{byte(island), byte(island >> 8)}).Read(b)
		return b
	}
	s := newScratch(t)
	base := local(t, s, sparse{islands, data})
	next := local(t, s, sparse{islands, func(island int64) []byte { return patched(data(island)) }})
	bundle := write(t, Input{next, base})
	if int64(len(bundle)) > islands*islandSize/3 {
		t.Errorf("%d bytes for one changed byte in each of %d islands", len(bundle), islands)
	}
	if local(t, s, must(open(t.Context(), s, bundle, true, 0, next.Root(), base))).Root() != next.Root() {
		t.Error("the disk was read with other bytes")
	}
}

// small returns a bundle with a delta and a frame, and its disk and base.
func small(t testing.TB, s *Scratch) (bundle []byte, disk, base *Source) {
	old := noise(1, 30<<10)
	base, disk = local(t, s, old), local(t, s, patched(old))
	return write(t, Input{disk, base}, Input{Disk: local(t, s, servetest.Disk("loggia"))}), disk, base
}

func check(bundle []byte) error {
	r, err := NewReader(bytes.NewReader(bundle))
	if err == nil {
		err = r.Check(context.Background())
	}
	return err
}

func TestEveryTruncationAndAlterationIsRefused(t *testing.T) {
	bundle, _, _ := small(t, newScratch(t))
	if err := check(bundle); err != nil {
		t.Fatal(err)
	}
	for i := range bundle {
		if err := check(bundle[:i]); !errors.Is(err, ErrTruncated) {
			t.Errorf("cut at %d: %v", i, err)
		}
		altered := bytes.Clone(bundle)
		altered[i] ^= 0x10
		want := []error{ErrCorrupt, ErrTruncated} // a length that grew looks like a truncation
		if i < len(magic) {
			want = []error{ErrFormat}
		} else if i == len(magic) {
			want = []error{ErrVersion}
		}
		if err := check(altered); !slices.ContainsFunc(want, func(kind error) bool { return errors.Is(err, kind) }) {
			t.Errorf("byte %d altered: %v", i, err)
		}
	}
	if err := check(append(bundle, 0)); !errors.Is(err, ErrCorrupt) {
		t.Errorf("a trailing byte: %v", err)
	}
	r := must(NewReader(io.MultiReader(bytes.NewReader(bundle[:200]), iotest.ErrReader(os.ErrClosed))))
	if err := r.Check(t.Context()); !errors.Is(err, os.ErrClosed) || errors.Is(err, ErrCorrupt) {
		t.Errorf("a failing input: %v", err)
	}
}

func TestAlterationWithAValidChecksumNeverYieldsOtherBytes(t *testing.T) {
	s := newScratch(t)
	bundle, disk, base := small(t, s)
	want, refused := patched(noise(1, 30<<10)), 0
	for i := len(must(encodeHeader(2, []byte("{}")))); i < len(bundle)-digest.Size; i++ {
		altered := bytes.Clone(bundle)
		altered[i] ^= 1
		d, err := open(t.Context(), s, reseal(altered), true, 0, disk.Root(), base)
		if errors.Is(err, ErrCorrupt) || errors.Is(err, ErrTruncated) {
			refused++
			continue
		}
		got := make([]byte, len(want))
		if err == nil { // the altered byte is in the other disk, or has no effect
			_, err = d.ReadAt(got, 0)
		}
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("byte %d altered: other bytes or error %v", i, err)
		}
	}
	if refused < len(bundle)/2 {
		t.Errorf("only %d of %d alterations were refused", refused, len(bundle))
	}
}

func TestDiskNeedsItsBase(t *testing.T) {
	s := newScratch(t)
	bundle, disk, _ := small(t, s)
	for _, base := range []*Source{nil, local(t, s, noise(2, 30<<10))} {
		if _, err := open(t.Context(), s, bundle, true, 0, disk.Root(), base); !errors.Is(err, ErrCorrupt) {
			t.Errorf("got %v", err)
		}
	}
}

// withBaseLength adds change to the length that the first delta of a bundle states for its first base chunk.
func withBaseLength(bundle []byte, change int) []byte {
	const deltaHeaderSize = 12
	bundle = bytes.Clone(bundle)
	length := bundle[bytes.Index(bundle, []byte("LgDl"))+deltaHeaderSize+digest.Size:]
	binary.LittleEndian.PutUint32(length, binary.LittleEndian.Uint32(length)+uint32(change))
	return reseal(bundle)
}

func TestWrongLengthOfABaseChunkBlamesTheBundle(t *testing.T) {
	s, old := newScratch(t), noise(1, 300<<10)
	disk := local(t, s, patched(old))
	for name, base := range map[string]*Source{"local": local(t, s, old), "remote": remote(t, s, old)} {
		bundle := write(t, Input{disk, base})
		for _, change := range []int{-1000, -1, 1, 1000} {
			_, err := open(t.Context(), s, withBaseLength(bundle, change), true, 0, disk.Root(), base)
			if !errors.Is(err, ErrCorrupt) || strings.Contains(err.Error(), delta.ErrBase.Error()) {
				t.Errorf("%s base, length changed by %d: %v", name, change, err)
			}
		}
	}
}

func TestFaultOfTheBaseDoesNotBlameTheBundle(t *testing.T) {
	ctx, s, old := t.Context(), newScratch(t), noise(1, 30<<10)
	file, disk := local(t, s, old), local(t, s, patched(old))
	bundle := write(t, Input{disk, file})
	from, root := served(t, s, old)
	old[1000]++

	for name, base := range map[string]*Source{
		"changed file":   file,
		"damaged frames": must(s.Remote(ctx, tampering{from, func(b []byte) []byte { b[0]++; return b }}, root)),
		"dropped frames": must(s.Remote(ctx, tampering{from, func([]byte) []byte { return nil }}, root)),
	} {
		_, err := open(ctx, s, bundle, true, 0, disk.Root(), base)
		if !errors.Is(err, delta.ErrBase) || errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestLimits(t *testing.T) {
	header := func(disks uint16, description uint32) []byte {
		return binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint16([]byte("LgBn\x01\x00"), disks), description)
	}
	withRecord := func(write func(*wire.Writer) error) []byte {
		b := bytes.NewBuffer(must(encodeHeader(1, nil)))
		if err := write(wire.NewWriter(b)); err != nil {
			t.Fatal(err)
		}
		return b.Bytes()
	}
	for name, bundle := range map[string][]byte{
		"no disk":           header(0, 0),
		"66 disks":          header(66, 0),
		"large description": header(1, maxDescription+1),
		"large record":      append(must(encodeHeader(1, nil)), streamHeader+"\x01\x00\x00\x00\xff\xff\xff\xff"...),
		"frame without ids": withRecord(func(w *wire.Writer) error { return w.Frame(nil, []byte("x")) }),
		"other record":      withRecord(func(w *wire.Writer) error { return w.Chunks([]chunk.ID{{1}}) }),
		"error record":      withRecord(func(w *wire.Writer) error { return w.Error("code", "text") }),
	} {
		if err := check(bundle); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := Write(t.Context(), io.Discard, make([]byte, maxDescription+1), make([]Input, 1), nil); err == nil {
		t.Error("wrote a description that no reader accepts")
	}
}

// tampering passes each frame of a source through change, which returns nil to drop it.
type tampering struct {
	pull.Source
	change func(plain []byte) []byte
}

func (s tampering) Fetch(ctx context.Context, want []pull.Want, checked bool, fn func([]byte, []chunk.Ref) error) error {
	return s.Source.Fetch(ctx, want, checked, func(stored []byte, refs []chunk.Ref) error {
		plain := s.change(must(frame.Decode(nil, stored, nil)))
		if plain == nil {
			return nil
		}
		stored, _, _ = frame.Encode(nil, plain, nil)
		return fn(stored, refs)
	})
}

type failingWriter struct{ room int }

func (w *failingWriter) Write(b []byte) (int, error) {
	if w.room -= len(b); w.room < 0 {
		return 0, io.ErrShortWrite
	}
	return len(b), nil
}

func TestWriteFails(t *testing.T) {
	ctx, s := t.Context(), newScratch(t)
	from, root := served(t, s, noise(1, 1<<20))
	for name, change := range map[string]func([]byte) []byte{
		"damaged": func(b []byte) []byte { b[0]++; return b },
		"dropped": func([]byte) []byte { return nil },
	} {
		disk := must(s.Remote(ctx, tampering{from, change}, root))
		if _, err := Write(ctx, io.Discard, nil, []Input{{Disk: disk}}, nil); !errors.Is(err, pull.ErrVerification) {
			t.Errorf("%s frames: %v", name, err)
		}
	}
	if _, err := s.Remote(ctx, from, chunk.ID{1}); !errors.Is(err, pull.ErrVerification) {
		t.Errorf("another manifest: %v", err)
	}
	large := Input{Disk: local(t, s, noise(2, 34<<20))} // more batches than workers
	if _, err := Write(ctx, &failingWriter{1 << 20}, nil, []Input{large}, nil); !errors.Is(err, io.ErrShortWrite) {
		t.Errorf("a full output: %v", err)
	}
}

// The format's page has the golden bytes: a bundle of the 6-byte disk "loggia".
func TestGolden(t *testing.T) {
	_, vector, _ := strings.Cut(string(must(os.ReadFile("../../docs/reference/formats/wire.md"))), "## Test vector")
	var digits string
	for line := range strings.Lines(vector) {
		if strings.HasPrefix(line, "    ") {
			line, _, _ = strings.Cut(line, "#")
			digits += strings.Join(strings.Fields(line), "")
		}
	}
	s := newScratch(t)
	if got := hex.EncodeToString(write(t, Input{Disk: local(t, s, servetest.Disk("loggia"))})); got != digits {
		t.Errorf("the bundle's bytes changed to\n%s", got)
	}
}

func FuzzReader(f *testing.F) {
	bundle, disk, _ := small(f, newScratch(f))
	f.Add(bundle, true)
	f.Add(bundle[:len(bundle)/2], false)
	f.Add(withBaseLength(bundle, -1), true)
	dir, old := f.TempDir(), noise(1, 30<<10)
	f.Fuzz(func(t *testing.T, data []byte, asFile bool) {
		s := must(NewScratch(dir))
		defer s.Close()
		d, err := open(t.Context(), s, reseal(data), asFile, 0, disk.Root(), local(t, s, old))
		got := make([]byte, len(old))
		if err == nil {
			_, err = d.ReadAt(got, 0)
		}
		switch {
		case errors.Is(err, ErrFormat), errors.Is(err, ErrVersion), errors.Is(err, ErrTruncated), errors.Is(err, ErrCorrupt):
		case err != nil:
			t.Errorf("an error without a kind: %v", err)
		case !bytes.Equal(got, patched(old)):
			t.Error("accepted other bytes")
		}
	})
}
