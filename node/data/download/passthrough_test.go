package download

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"loggia/api/fileserver"
	"loggia/blobstore"
	"loggia/blobstore/compose"
	"loggia/diskformat"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/data/stores"
	"loggia/node/nodetest"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/serve"
	"loggia/transfer/serve/servetest"
)

const (
	plainDomain     = "00000001"
	encryptedDomain = "11111111-1111-4111-8111-111111111111-22222222-2222-4222-8222-222222222222"
)

// storedDisk is a node with one disk. It is also the node's store, codec and source of keys.
type storedDisk struct {
	blobstore.Store
	t       *testing.T
	region  *servetest.Region
	files   *Files
	disk    *gallery.Disk
	content []byte
	key     *frame.Key

	decoded, encoded  atomic.Int64
	flip, keyDisabled atomic.Bool
}

func (s *storedDisk) Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	body, err := s.Store.Get(ctx, key, off, n)
	if err != nil || !s.flip.Load() {
		return body, err
	}
	defer body.Close()
	data, err := io.ReadAll(body)
	data[len(data)/2] ^= 1
	return io.NopCloser(bytes.NewReader(data)), err
}

func (s *storedDisk) Decompress(dst, src []byte) ([]byte, error) {
	plain, err := s.region.Decoder.Decompress(dst, src)
	s.decoded.Add(int64(len(plain)))
	return plain, err
}

func (s *storedDisk) Compress(dst, src []byte) ([]byte, bool) {
	s.encoded.Add(int64(len(src)))
	return s.region.Encoder.Compress(dst, src)
}

func (s *storedDisk) DataKey(context.Context) (*frame.Key, error) {
	if s.keyDisabled.Load() {
		return nil, &gallery.Error{Kind: gallery.ErrForbidden}
	}
	return s.key, nil
}

// storedAs publishes disks into one repository and serves the last one.
func storedAs(t *testing.T, domain gallery.Domain, cacheBytes int64, versions ...servetest.Disk) *storedDisk {
	d := newStoredDisk(t, servetest.In(t, servetest.Memory(), string(domain), 1), domain)
	var bases []chunk.ID
	for _, d.content = range versions {
		d.disk.Root = d.region.Publish(servetest.Disk(d.content), servetest.Params(), bases...).Root
		bases = append(bases, d.disk.Root)
	}
	d.serve(cacheBytes)
	return d
}

func newStoredDisk(t *testing.T, region *servetest.Region, domain gallery.Domain) *storedDisk {
	d := &storedDisk{Store: region.Store, t: t, region: region, disk: &gallery.Disk{ID: "d", Domain: domain}}
	if domain.Encrypted() {
		d.key, _ = frame.NewKey(make([]byte, frame.KeySize))
		region.Repo.Encryption = d
	}
	return d
}

// serve starts the node, once the disk is in its region.
func (s *storedDisk) serve(cacheBytes int64) {
	t, region, disk, cluster := s.t, s.region, s.disk, state.New()
	row := &gallery.Replica{Key: gallery.ReplicaKey{Disk: disk.ID, Region: "a", Slot: 1}, Domain: disk.Domain, Store: "s",
		State: gallery.ReplicaCompleted}
	tx := cluster.Begin(1, 1, time.Now())
	state.Put(tx, row)
	state.Put(tx, &gallery.Repository{Key: row.Repository(), Segments: stores.Segments(region.Live)})
	state.Put(tx, &gallery.Store{ID: "s", Region: "a", Name: "s", State: gallery.StoreOK})
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	pool := buffer.New(24 << 20)
	repos := stores.NewRepositoryCache(stores.CacheOptions{Cache: t.TempDir(), Pool: pool, Decoder: s,
		Keys: oneKey{s}})
	t.Cleanup(func() { _ = repos.Close() })
	repos.Add("s", compose.Wrap(s, compose.Options{}))
	s.files = NewFiles(New(Options{Region: "a", State: nodetest.State(cluster.View), Repos: repos, Limits: withReadCache(cacheBytes),
		Serve:     serve.Options{Pool: pool, Decoder: s, Encoder: s},
		Fallbacks: holders(nil)}))
}

var formats = []diskformat.Output{diskformat.OutputRaw, diskformat.OutputQCOW2, diskformat.OutputVHD}

func (s *storedDisk) open(format diskformat.Output) fileserver.File {
	f, err := s.files.open(s.t.Context(), &replicaSet{reader: s.files.reader, disk: s.disk}, format, time.Unix(1e9, 0))
	if err != nil {
		s.t.Fatal(err)
	}
	return f
}

// plain checks ReadAt against the format's own reader on the published content, and returns the file.
func (s *storedDisk) plain(f fileserver.File, format diskformat.Output) []byte {
	got, want := make([]byte, f.Size), make([]byte, f.Size)
	if _, err := f.ReadAt(got, 0); err != nil {
		s.t.Fatal(err)
	}
	if format == diskformat.OutputQCOW2 {
		view, _ := diskformat.NewQCOW2View(int64(len(s.content)), func(add func(at, n int64) error) error {
			for at := 0; at < len(s.content); at += diskformat.QCOW2Cluster {
				if cluster := s.content[at:min(len(s.content), at+diskformat.QCOW2Cluster)]; len(bytes.Trim(cluster, "\x00")) > 0 {
					_ = add(int64(at), int64(len(cluster)))
				}
			}
			return nil
		})
		view.Reader(bytes.NewReader(s.content)).ReadAt(want, 0)
	} else {
		want = s.content
	}
	if !bytes.HasPrefix(got, want) {
		s.t.Fatalf("wrong bytes in the %s file", format)
	}
	return got
}

// checkFrames compares ReadFrames with want, and returns the number of bytes that stayed compressed.
func (s *storedDisk) checkFrames(f fileserver.File, want []byte, blockSize int) (passed int) {
	t := s.t
	t.Helper()
	for off := 0; off < len(want); {
		size := min(blockSize, len(want)-off)
		p := bytes.Repeat([]byte{0xAA}, size+frame.DefaultTarget)
		n, frames, err := f.ReadFrames(p[:size:size], int64(off))
		if err != nil || n < 1 {
			t.Fatalf("at %d: %d bytes, %v", off, n, err)
		}
		end := 0
		for _, x := range frames {
			plain, err := s.region.Decoder.Decompress(make([]byte, 0, x.Length), p[x.Offset:x.Offset+x.Stored:size])
			if err != nil || len(plain) != x.Length || x.Offset < end {
				t.Fatalf("at %d: frame %+v after %d: %d bytes, %v", off, x, end, len(plain), err)
			}
			copy(p[x.Offset:], plain)
			passed, end = passed+x.Length, x.Offset+x.Length
		}
		if end > n || n > max(size, end) || !bytes.Equal(p[:n], want[off:][:n]) {
			t.Fatalf("wrong bytes in the block of %d at %d", n, off)
		}
		off += n
	}
	return passed
}

func text(r *rand.Rand, size int) servetest.Disk {
	d := make(servetest.Disk, size)
	for i := range d {
		d[i] = 'a' + byte(r.IntN(4))
	}
	return d
}

func TestFramesDecodeToTheFile(t *testing.T) {
	r := servetest.Random(t)
	first := servetest.Scaled(r, 5<<20, 9<<20)
	copy(first[3<<20:], first[100<<10:300<<10]) // chunks that occur twice in a block
	for i, versions := range [][]servetest.Disk{{first}, {first, servetest.Change(r, first, 12)}} {
		s := storedAs(t, plainDomain, int64(i)<<21, versions...)
		for _, format := range formats {
			f := s.open(format)
			want := s.plain(f, format)
			s.checkFrames(f, want, 4<<20)
			s.checkFrames(f, want, 64<<10+r.IntN(1<<20))
		}
	}
}

func TestFramesOfAFirstVersionPassThrough(t *testing.T) {
	s := storedAs(t, plainDomain, 0, text(servetest.Random(t), 4<<20))
	for _, format := range formats {
		f := s.open(format)
		want := s.plain(f, format)
		for _, blockSize := range []int{4 << 20, 768 << 10, 256 << 10} {
			if passed := s.checkFrames(f, want, blockSize); passed != len(s.content) {
				t.Errorf("%s in blocks of %d: %d of %d bytes stayed compressed", format, blockSize, passed, len(s.content))
			}
		}
	}
}

func TestFramesAroundAHolePassThroughAsQCOW2(t *testing.T) {
	content := text(servetest.Random(t), 2<<20)
	clear(content[128<<10 : 256<<10])
	s := storedAs(t, plainDomain, 0, content)
	f := s.open(diskformat.OutputQCOW2)
	if passed := s.checkFrames(f, s.plain(f, diskformat.OutputQCOW2), 4<<20); passed != len(content)-128<<10 {
		t.Errorf("%d bytes stayed compressed", passed)
	}
}

// oneKey is a keyring that has the disk's key for every domain.
type oneKey struct{ disk *storedDisk }

func (k oneKey) DataKey(ctx context.Context, _ gallery.Domain) (*frame.Key, error) {
	return k.disk.DataKey(ctx)
}
