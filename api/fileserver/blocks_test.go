package fileserver

import (
	"bytes"
	"context"
	"io"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"loggia/testing/harness/seeded"
	"loggia/transfer/codec/stream"
)

// distantFile takes a second for each read.
type distantFile struct{}

func (distantFile) ReadAt(p []byte, _ int64) (int, error) {
	time.Sleep(time.Second)
	return len(p), nil
}

// roundTrips downloads 32 of the largest blocks as tenant b, and returns how many reads it has waited for.
func roundTrips(t *testing.T, server *Server) int {
	source := sourceOf("b", nil)
	source.Open = func(context.Context) (File, error) { return File{ReaderAt: distantFile{}, Size: 32 * maxBlock}, nil }
	began := time.Now()
	if err := send(server, pacedClient{httptest.NewRecorder(), 0}, get(), source); err != nil {
		t.Error(err)
	}
	return int(time.Since(began) / time.Second)
}

func TestOneDownloadReadsAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if n := roundTrips(t, newServer()); n > 10 {
			t.Errorf("32 blocks took %d round trips", n)
		}
	})
}

// Each block takes its last frame whole, and so ends late. A read that began before that end would decompress the frame.
func TestReadAheadBeginsAtTheKnownEndOfABlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		read := func(p []byte, _ int64) (int, []Frame, error) {
			time.Sleep(time.Millisecond)
			return len(p) + 1000, []Frame{{Length: len(p) + 1000, Stored: 1}}, nil
		}
		q := &blockQueue{download: &Download{server: newServer()}, read: read, compress: true, end: 1 << 30}
		defer q.discard()
		for range 4 {
			if !q.start(maxBlock, maxFrame) {
				t.Fatal("no memory for a block")
			}
			time.Sleep(time.Second)
		}
		for i, b := range q.queue {
			if <-b.ready; b.skip != 0 || b.stale {
				t.Errorf("block %d reads %d bytes again", i, b.skip)
			}
		}
	})
}

func TestThousandStalledDownloadsAreAdmittedAndLeaveMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newServer()
		var file blankFile
		source := file.source(1 << 30)
		source.Anonymous = true
		expired, expire := context.WithCancel(t.Context())
		var crowd sync.WaitGroup
		for n := range 1000 {
			reads := file.reads.Load()
			crowd.Go(func() { _ = send(server, stalledClient{httptest.NewRecorder(), expired, expire}, get(), source) })
			if synctest.Wait(); file.reads.Load() == reads {
				t.Errorf("download %d has to wait", n)
				break
			}
		}
		if n := roundTrips(t, server); n > 64 || expired.Err() != nil {
			t.Errorf("another tenant's 32 blocks took %d round trips; eviction: %v", n, expired.Err())
		}
		expire()
		if crowd.Wait(); server.blocks.Lent() > 0 || server.open.Of("anonymous ") > 0 {
			t.Errorf("%d bytes are still lent", server.blocks.Lent())
		}
	})
}

// Blocks end early or late, as they do when replicas have different frames, and other downloads come and go.
func TestCompressedBlocksJoinWhereverTheyEnd(t *testing.T) {
	random := seeded.Rand(t)
	content := make([]byte, 12<<20+random.IntN(1000))
	for i := range content {
		if i>>20%3 == 0 || i%1000 == 0 {
			content[i] = byte(random.Uint32())
		}
	}
	synctest.Test(t, func(t *testing.T) {
		for range 6 {
			server, source := newServer(), sourceOf("a", nil)
			var mu sync.Mutex
			file := File{ReaderAt: bytes.NewReader(content), Size: int64(len(content))}
			file.ReadFrames = func(p []byte, off int64) (int, []Frame, error) {
				time.Sleep(time.Second)
				mu.Lock()
				defer mu.Unlock()
				server.open.Add("a", []int64{1, 1, 1, 3, 500}[random.IntN(5)]-server.open.Of("a"))
				n := copy(p, content[off:])
				from := max(0, n-1000)
				tail := content[int(off)+from : min(len(content), int(off)+n+random.IntN(100_000))]
				if packed := server.encoder.AppendZstd(nil, tail); random.IntN(3) > 0 && from+len(packed) <= cap(p) {
					return from + len(tail), []Frame{{Offset: from, Length: len(tail), Stored: copy(p[from:cap(p)], packed)}}, nil
				}
				return 1 + random.IntN(n), nil, nil
			}
			source.Open = func(context.Context) (File, error) { return file, nil }
			w, r := httptest.NewRecorder(), get()
			r.Header.Set("Accept-Encoding", "zstd")
			if err := send(server, w, r, source); err != nil {
				t.Fatal(err)
			}
			decoded, err := stream.NewReader(stream.Detect(w.Body.Bytes()), w.Body)
			if err != nil {
				t.Fatal(err)
			}
			got, err := io.ReadAll(decoded)
			if decoded.Close(); err != nil || !bytes.Equal(got, content) || server.blocks.Lent() > 0 {
				t.Fatalf("%d of %d bytes, or wrong ones; %d lent; %v", len(got), len(content), server.blocks.Lent(), err)
			}
		}
	})
}
