package diskformat

import (
	"os"
	"sort"
)

// Piece places Length bytes of Source, starting at Offset, at position At of an assembled file.
type Piece struct {
	At, Length int64
	Source     Source
	Offset     int64
}

// Assemble returns a file of size bytes that consists of pieces of other files, without copying them.
// Gaps read as zeros, and holes in the sources stay holes. Pieces must be in ascending order, must not
// overlap and must end within size.
func Assemble(size int64, pieces ...Piece) Source { return &assembled{size: size, pieces: pieces} }

// FileSource returns the first size bytes of f as a Source that knows its holes. The caller closes f.
func FileSource(f *os.File, size int64) Source { return &file{f: f, size: size} }

// PaddedRaw returns src as a raw disk, whatever it contains, padded with zeros to a whole sector.
// It uses only o.MaxSize. Closing the Disk leaves src open.
func PaddedRaw(src Source, o Options) (Disk, error) {
	if src.Size()%SectorSize != 0 {
		src = Assemble(roundUp(src.Size(), SectorSize), Piece{Length: src.Size(), Source: src})
	}
	return openRaw(src, o.withDefaults())
}

type assembled struct {
	size   int64
	pieces []Piece
	holes  holeCache
}

func (a *assembled) Size() int64 { return a.size }

// from returns the pieces that end after off.
func (a *assembled) from(off int64) []Piece {
	return a.pieces[sort.Search(len(a.pieces), func(i int) bool { return a.pieces[i].At+a.pieces[i].Length > off }):]
}

func (a *assembled) ReadAt(p []byte, off int64) (int, error) {
	n, eof, err := clip(p, off, a.size)
	if err != nil {
		return 0, err
	}
	var done int64
	for _, piece := range a.from(off) {
		lo, hi := max(piece.At-off, 0), min(piece.At+piece.Length-off, int64(n))
		if lo >= int64(n) {
			break
		}
		clear(p[done:lo])
		if err := readFull(piece.Source, p[lo:hi], piece.Offset+off+lo-piece.At); err != nil {
			return int(lo), err
		}
		done = hi
	}
	clear(p[done:n])
	return n, orEOF(nil, eof)
}

func (a *assembled) nextData(off int64) (start, end int64, err error) {
	return a.holes.nextData(off, a.searchPieces)
}

func (a *assembled) searchPieces(off int64) (start, end int64, err error) {
	for _, piece := range a.from(off) {
		limit := piece.Offset + piece.Length
		start, end = piece.Offset+max(off-piece.At, 0), limit
		if s, ok := piece.Source.(sparse); ok {
			if start, end, err = s.nextData(start); err != nil {
				return 0, 0, err
			}
		}
		if start < limit {
			shift := piece.At - piece.Offset
			return start + shift, min(end, limit) + shift, nil
		}
	}
	return a.size, a.size, nil
}
