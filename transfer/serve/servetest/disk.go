package servetest

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"

	"loggia/testing/harness/scale"
	"loggia/testing/harness/seeded"
)

// Random returns a random number generator seeded from the test's seed.
func Random(t testing.TB) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(seeded.Seed(t), 17))
}

// Disk is an in-memory disk that reports no holes.
type Disk []byte

func (d Disk) Size() int64 { return int64(len(d)) }

func (d Disk) ReadAt(p []byte, off int64) (int, error) { return bytes.NewReader(d).ReadAt(p, off) }

func (d Disk) NextData(off int64) (start, end int64, err error) { return off, d.Size(), nil }

// NewDisk returns a disk of holes and runs of random data, some of them repeated. Only the first MiB is guaranteed to
// have data, so a test that depends on the stored size should use [Solid].
func NewDisk(r *rand.Rand, size int) Disk {
	d := make(Disk, size)
	var old []byte
	for at := 0; at < size; {
		n := min(1+r.IntN(3<<20), size-at)
		switch r.IntN(6) {
		case 0: // hole
		case 1:
			copy(d[at:at+n], old)
		default:
			fill(r, d[at:at+n])
			old = d[at : at+n]
		}
		at += n
	}
	fill(r, d[:min(size, 1<<20)])
	return d
}

// Solid returns a disk without holes or repeats. It takes at least half its size in a store.
func Solid(r *rand.Rand, size int) Disk {
	d := make(Disk, size)
	for run := range slices.Chunk(d, 1<<20) {
		fill(r, run)
	}
	return d
}

// Scaled returns a [NewDisk] of size full under the build tag full, and otherwise a disk of size quick. A small disk
// of random shape may have almost no data, so the quick one has a fixed shape: a quarter is a hole, an eighth is a
// repeat, and the rest is [Solid].
func Scaled(r *rand.Rand, quick, full int) Disk {
	if scale.Full {
		return NewDisk(r, full)
	}
	d := Solid(r, quick)
	eighth := quick / 8
	hole := 3*eighth + r.IntN(eighth)
	clear(d[hole : hole+2*eighth])
	copy(d[6*eighth:], d[2*eighth:3*eighth])
	return d
}

// fill writes random bytes. In half of the calls, they are compressible to 50%.
func fill(r *rand.Rand, b []byte) {
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], r.Uint64())
	rand.NewChaCha8(seed).Read(b)
	if r.IntN(2) == 0 {
		for i := range b {
			b[i] &= 0x0f
		}
	}
}

// Change returns a copy of d with some ranges overwritten and one range shifted by a few bytes.
func Change(r *rand.Rand, d Disk, places int) Disk {
	out := bytes.Clone(d)
	for range places {
		at := r.IntN(len(out))
		fill(r, out[at:min(at+200, len(out))])
	}
	at := r.IntN(len(out))
	by := 1 + r.IntN(999)
	if to := min(at+2<<20, len(out)); to-at > by {
		copy(out[at+by:to], bytes.Clone(out[at:to-by]))
	}
	return out
}
