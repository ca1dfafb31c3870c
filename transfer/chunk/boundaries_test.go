package chunk

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"loggia/testing/harness/seeded"
)

// listedDisk is one span, and what a Cutter makes of it.
type listedDisk struct {
	data   []byte
	pieces []Piece
}

func listDisk(t *testing.T, p Params, data []byte) listedDisk {
	t.Helper()
	d := listedDisk{data: data}
	cutter, err := NewCutter(p, make([]byte, p.BufferSize()))
	if err == nil {
		err = cutter.Span(t.Context(), Dense{bytes.NewReader(data)}, 0, int64(len(data)), func(piece Piece, _ []byte) error {
			d.pieces = append(d.pieces, piece)
			return nil
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func (d listedDisk) bytesOf(piece Piece) []byte { return d.data[piece.Offset:piece.end()] }

// check runs CheckBoundaries with the chunks of base as the trusted ones, and returns the bytes that it has read.
func (d listedDisk) check(t *testing.T, p Params, base listedDisk) (ok bool, read int) {
	t.Helper()
	ok, err := p.CheckBoundaries(ListedSpan{
		Pieces: d.pieces,
		Trusted: func(ref Ref, last bool) (bool, error) {
			i := slices.IndexFunc(base.pieces, func(piece Piece) bool { return piece.ref() == ref })
			return i >= 0 && (last || i+1 < len(base.pieces) && !base.pieces[i+1].Hole), nil
		},
		Read: func(refs []Ref, dst []byte) error {
			read += len(dst)
			for _, ref := range refs {
				i := slices.IndexFunc(d.pieces, func(piece Piece) bool { return piece.ref() == ref })
				dst = dst[copy(dst, d.bytesOf(d.pieces[i])):]
			}
			return nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	return ok, read
}

func randomData(r *rand.Rand, n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	return b
}

// rearranged returns a listing of some chunks of base, at other offsets. Some are split or joined.
func rearranged(r *rand.Rand, p Params, base listedDisk) (d listedDisk) {
	add := func(b []byte) {
		d.pieces = append(d.pieces, Piece{ID: Hash(b), Offset: int64(len(d.data)), Length: len(b)})
		d.data = append(d.data, b...)
	}
	first := r.IntN(len(base.pieces))
	for _, piece := range base.pieces[first:min(len(base.pieces), first+1+r.IntN(12))] {
		b, previous := base.bytesOf(piece), len(d.pieces)-1
		switch choice := r.IntN(30); {
		case piece.Hole && choice < 15:
		case piece.Hole:
			if padding := -len(d.data) & int(p.HoleBlock-1); padding > 0 {
				add(randomData(r, min(padding, int(p.Max))))
			}
			if len(d.data)%int(p.HoleBlock) == 0 && (len(d.pieces) == 0 || !d.pieces[len(d.pieces)-1].Hole) {
				d.pieces = append(d.pieces, Piece{Hole: true, Offset: int64(len(d.data)), Length: len(b)})
				d.data = append(d.data, b...)
			}
		case choice == 0 && len(b) > 1:
			at := 1 + r.IntN(len(b)-1)
			add(b[:at])
			add(b[at:])
		case choice == 1 && previous >= 0 && !d.pieces[previous].Hole && d.pieces[previous].Length+len(b) <= int(p.Max):
			joined := slices.Concat(d.bytesOf(d.pieces[previous]), b)
			d.data, d.pieces = d.data[:d.pieces[previous].Offset], d.pieces[:previous]
			add(joined)
		default:
			add(b)
		}
	}
	return d
}

func TestCheckBoundariesAgreesWithTheCutter(t *testing.T) {
	r := seeded.Rand(t)
	for _, p := range []Params{
		{Algorithm: FastCDC1, Min: 384, Average: 1280, Max: 8192, HoleBlock: 4096, Span: 1 << 20},
		{Algorithm: FastCDC1, Min: 64, Average: 64, Max: 4096, HoleBlock: 4096, Span: 1 << 20},
	} {
		var data []byte
		for len(data) < 256<<10 { // some runs of zeros become a hole only at another offset
			data = slices.Concat(data, randomData(r, 1+r.IntN(6000)), make([]byte, r.IntN(9000)))
		}
		base, results := listDisk(t, p, data), map[bool]int{}
		for range 3000 {
			d := rearranged(r, p, base)
			want := slices.Equal(d.pieces, listDisk(t, p, d.data).pieces)
			results[want]++
			for _, trusted := range []listedDisk{base, {}} {
				if got, _ := d.check(t, p, trusted); got != want {
					t.Fatalf("%+v with %d trusted pieces: got %v for %+v", p, len(trusted.pieces), got, d.pieces)
				}
			}
		}
		if results[true] < 100 || results[false] < 100 {
			t.Errorf("%+v: the listings are one-sided: %v", p, results)
		}
	}
}

func TestCheckBoundariesReadsLittleOfShiftedData(t *testing.T) {
	p, data := DefaultParams(), randomData(seeded.Rand(t), 8<<20)
	shifted := listDisk(t, p, slices.Concat(data[:1<<20], []byte("inserted"), data[1<<20:]))
	if ok, read := shifted.check(t, p, listDisk(t, p, data)); !ok || read == 0 || read > 1<<20 {
		t.Errorf("got %v after reading %d bytes", ok, read)
	}
}
