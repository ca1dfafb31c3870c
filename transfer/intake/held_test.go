package intake

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"testing"

	"loggia/transfer/buffer"
	"loggia/transfer/frame"
	"loggia/transfer/wire"
)

// A frame's chunks are verified on arrival, or with the ids of the held frames. The wrong chunk takes each of these paths.
func TestAWrongChunkAmongHeldFrames(t *testing.T) {
	var chunks, frames [][]byte
	for i := range maxHeld + 2 {
		data := bytes.Repeat([]byte{byte(i)}, 5000)
		stored := packed(t, data)
		if i%3 == 0 {
			stored, _, _ = frame.Encode(nil, data, nil)
		}
		chunks = append(chunks, data)
		frames = append(frames, stored)
	}

	for _, wrong := range []int{0, 2, 3, maxHeld - 1, maxHeld, maxHeld + 1} {
		s := newRegion(t).open(make(disk, 4<<20), nil)
		err := try(t, s, func(b *batch) {
			for i, stored := range frames {
				declared := ref(chunks[i])
				if i == wrong {
					declared.ID[0] ^= 1
				}
				b.frame(stored, declared)
			}
		})
		if n := known(t, s); !errors.Is(err, ErrFrame) || n != wrong {
			t.Errorf("frame %d is wrong: got %v and %d known chunks, want ErrFrame and the chunks before it", wrong, err, n)
		}
	}
}

// firstBuffer leaves half of the pool to other uploads, whatever this CPU gains from a wide buffer.
func TestWideBuffersTakeHalfOfThePoolAtMost(t *testing.T) {
	s := &Session{Config: Config{Scratch: buffer.New(DefaultScratch)}}
	var wide int64
	for range 6 {
		b := &intakeBatch{s: s, r: wire.NewReader(nil, nil)}
		if err := b.firstBuffer(t.Context()); err != nil {
			t.Fatal(err)
		}
		defer b.release()
		if len(b.free) > smallBuffer {
			wide += int64(len(b.free))
		}
	}
	if wide > DefaultScratch/2 {
		t.Errorf("wide buffers take %d of %d bytes", wide, DefaultScratch)
	}
}

type fixedKey struct{ key *frame.Key }

func (k fixedKey) DataKey(context.Context) (*frame.Key, error) { return k.key, nil }

// Held frames are encrypted in place. With one chunk each, their records leave the least space for that.
func TestHeldFramesAreEncrypted(t *testing.T) {
	key, err := frame.NewKey(make([]byte, frame.KeySize))
	if err != nil {
		t.Fatal(err)
	}
	g := newRegion(t)
	g.repo.Encryption = fixedKey{key}
	s := g.open(make(disk, 4<<20), nil)
	chunks := [][]byte{[]byte("plain"), bytes.Repeat([]byte("compressed"), 500), []byte("plain too"), make([]byte, 5000)}
	send(t, s, func(b *batch) {
		for _, data := range chunks {
			b.frame(packed(t, data), ref(data))
		}
	})
	if err := s.repo.flush(t.Context()); err != nil {
		t.Fatal(err)
	}

	for i, data := range chunks {
		loc, _, err := s.repo.w.Lookup(ref(data).ID)
		if err != nil {
			t.Fatal(err)
		}
		stored, err := s.repo.w.ReadFrame(t.Context(), loc, nil)
		if err != nil || !frame.IsSealed(stored) || frame.ID(stored) != loc.FrameID {
			t.Fatalf("frame %d is not encrypted, or has the wrong id: %v", i, err)
		}
		if plain, err := frame.Decode(nil, stored, frame.WithKey(g.dec, key)); err != nil || !bytes.Equal(plain, data) {
			t.Errorf("frame %d does not hold its chunk: %v", i, err)
		}
	}
}

// brokenKeys fails as a broken connection does.
type brokenKeys struct{}

func (brokenKeys) DataKey(context.Context) (*frame.Key, error) {
	return nil, fmt.Errorf("get the key: %w", io.EOF)
}

// A long record makes the batch store its held frames. A failure to do so must not pass for the end of the batch.
func TestAnErrorThatWrapsEOFFailsTheBatch(t *testing.T) {
	g := newRegion(t)
	s := g.open(make(disk, 4<<20), nil)
	g.repo.Encryption = brokenKeys{}
	data := []byte("a held frame")
	err := try(t, s, func(b *batch) {
		b.frame(packed(t, data), ref(data))
		b.frame(make([]byte, wideBuffer), ref(data))
	})
	if !errors.Is(err, io.EOF) {
		t.Errorf("got %v, want the error of the key", err)
	}
}
