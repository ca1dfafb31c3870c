package download

import (
	"bytes"
	"errors"
	"sync"
	"testing"

	"loggia/diskformat"
	"loggia/gallery"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
	"loggia/transfer/serve/servetest"
)

func TestReadersShareDecompression(t *testing.T) {
	content := text(servetest.Random(t), 4<<20)
	s := storedAs(t, plainDomain, 32<<20, content)
	var all sync.WaitGroup
	for range 8 {
		f := s.open(diskformat.OutputRaw)
		all.Go(func() {
			got := make([]byte, len(content))
			for off := 0; off < len(got); off += 256 << 10 {
				if _, err := f.ReadAt(got[off:][:256<<10], int64(off)); err != nil {
					t.Error(err)
				}
			}
			if !bytes.Equal(got, content) {
				t.Error("wrong bytes")
			}
		})
	}
	all.Wait()
	if many := s.decoded.Load(); many > int64(len(content))*11/10 {
		t.Errorf("8 readers decompressed %d bytes of a disk of %d", many, len(content))
	}
}

func TestReadersShareCompression(t *testing.T) {
	r := servetest.Random(t)
	first := text(r, 3<<20)
	second := bytes.Clone(first)
	for at := 0; at < len(second); at += 200 << 10 { // no frame of the first version stays whole
		second[at]++
	}
	s := storedAs(t, plainDomain, 32<<20, first, second)
	s.checkFrames(s.open(diskformat.OutputRaw), second, 4<<20)
	once := s.encoded.Load()
	for _, blockSize := range []int{512 << 10, 700 << 10, 1 << 20} {
		s.checkFrames(s.open(diskformat.OutputRaw), second, blockSize)
	}
	if all := s.encoded.Load(); once < 2<<20 || all != once {
		t.Errorf("one reader compressed %d bytes, and four %d", once, all)
	}
}

func TestCacheHitsNeedTheKey(t *testing.T) {
	s := storedAs(t, encryptedDomain, 32<<20, text(servetest.Random(t), 1<<20))
	f := s.open(diskformat.OutputRaw)
	if passed := s.checkFrames(f, s.content, 4<<20); passed != len(s.content) {
		t.Errorf("%d encrypted bytes stayed compressed", passed)
	}
	s.keyDisabled.Store(true)
	p := make([]byte, f.Size)
	_, plainErr := f.ReadAt(p, 0)
	if _, _, err := f.ReadFrames(p, 0); !errors.Is(err, gallery.ErrForbidden) || !errors.Is(plainErr, gallery.ErrForbidden) {
		t.Errorf("with a disabled key: %v and %v", plainErr, err)
	}
}

func TestFlippedBitFailsEveryKindOfRead(t *testing.T) {
	for _, cacheBytes := range []int64{0, 32 << 20} {
		s := storedAs(t, plainDomain, cacheBytes, text(servetest.Random(t), 1<<20))
		f, p := s.open(diskformat.OutputQCOW2), make([]byte, 2<<20)
		s.flip.Store(true)
		_, plainErr := f.ReadAt(p[:f.Size], 0)
		if _, _, err := f.ReadFrames(p, 0); !errors.Is(err, gallery.ErrVerification) || !errors.Is(plainErr, gallery.ErrVerification) {
			t.Errorf("cache of %d: %v and %v", cacheBytes, plainErr, err)
		}
		s.flip.Store(false)
		s.checkFrames(s.open(diskformat.OutputRaw), s.content, 4<<20)
	}
}

func TestDecodedFrameVouchesOnlyForHashedChunks(t *testing.T) {
	const n = minRemembered
	e := &cacheEntry{stored: text(servetest.Random(t), 2*n)}
	first := manifest.Extent{Entry: manifest.Entry{ID: chunk.Hash(e.stored[:n]), Length: n}}
	for _, offset := range []uint32{n, 0, 0, n, n + 1} {
		if got := e.verify([]framePart{{first, offset}}); got != (offset == 0) {
			t.Errorf("the first chunk at offset %d: %t", offset, got)
		}
	}
}
