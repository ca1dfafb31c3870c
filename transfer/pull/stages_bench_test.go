//go:build full

package pull

import (
	"encoding/binary"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"loggia/transfer/chunk"
	"loggia/transfer/codec"
	"loggia/transfer/frame"
	"loggia/transfer/idset"
)

// BenchmarkStages gives the speed of each stage of a transfer on one core, for the estimate in tuning.md. Only one
// goroutine at a time can run the last three.
func BenchmarkStages(b *testing.B) {
	const chunkSize = 64 << 10
	plain := make([]byte, frame.DefaultTarget)
	self, err := os.ReadFile(os.Args[0]) // program code, as in an operating system
	if err != nil {
		b.Fatal(err)
	}
	copy(plain, self[len(self)/4:])
	enc, _ := codec.NewEncoder(1, len(plain)) // it fails only for sizes out of range
	defer enc.Close()
	stored, _, err := frame.Encode(nil, plain, enc)
	if err != nil {
		b.Fatal(err)
	}
	out, err := openOutput(filepath.Join(b.TempDir(), "disk.raw"), "", chunk.ID{1}, 1<<40, nil, false)
	if err != nil {
		b.Fatal(err)
	}
	defer out.file.Close()
	out.syncer.off = true
	ids := idset.New(b.TempDir(), 0)
	defer ids.Close()
	var p placer
	var written int64
	scratch := make([]byte, 64<<20)
	for _, stage := range []struct {
		name string
		step func() error
	}{
		{"compress", func() error {
			_, _, err := frame.Encode(scratch[:0], plain, enc)
			return err
		}},
		{"decompress", func() error {
			_, err := p.decode(stored)
			return err
		}},
		{"hash", func() error {
			for at := 0; at < len(plain); at += chunkSize {
				p.hasher.Add(plain[at : at+chunkSize])
			}
			p.hasher.IDs()
			return nil
		}},
		{"copy into a pack", func() error {
			copy(scratch[rand.IntN(len(scratch)-len(plain)):], plain)
			return nil
		}},
		{"add ids", func() (err error) {
			for i := 0; i < len(plain)/chunkSize && err == nil; i++ {
				var id chunk.ID
				binary.BigEndian.PutUint64(id[:], rand.Uint64())
				binary.BigEndian.PutUint64(id[8:], rand.Uint64())
				_, err = ids.AddNew(id, 0)
			}
			return err
		}},
		{"write", func() error {
			written += int64(len(plain))
			return out.write(plain, written)
		}},
	} {
		b.Run(stage.name, func(b *testing.B) {
			b.SetBytes(int64(len(plain)))
			for b.Loop() {
				if err := stage.step(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
