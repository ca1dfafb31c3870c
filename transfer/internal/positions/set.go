// Package positions provides sets of the chunk records of a view, with one bit for each record.
package positions

import "loggia/transfer/index"

const (
	pageWords = 512
	pageBits  = 64 * pageWords
)

type page [pageWords]uint64

// Set is a set of positions in one view. It allocates pages of 4 KiB as it needs them. The zero value is an empty set. It
// is not safe for concurrent use.
type Set struct {
	segments [][]*page
}

// Has reports whether the set contains a position.
func (s *Set) Has(at index.Position) bool {
	word := s.word(at)
	return word != nil && *word&bit(at) != 0
}

// Add adds a position, and reports whether it is new.
func (s *Set) Add(at index.Position) bool {
	word := s.word(at)
	if word == nil {
		s.allocate(at.Segment, at.Chunk/pageBits)
		word = s.word(at)
	}
	fresh := *word&bit(at) == 0
	*word |= bit(at)
	return fresh
}

// Remove removes a position.
func (s *Set) Remove(at index.Position) {
	if word := s.word(at); word != nil {
		*word &^= bit(at)
	}
}

// Touches reports whether a position of a segment was ever added.
func (s *Set) Touches(segment int) bool {
	return segment < len(s.segments) && s.segments[segment] != nil
}

// Move removes the positions in which from s, and adds them to the set to.
func (s *Set) Move(which, to *Set) {
	for segment, pages := range which.segments {
		for n, moved := range pages {
			if moved == nil {
				continue
			}
			source, target := s.allocate(segment, n), to.allocate(segment, n)
			for i, word := range moved {
				source[i] &^= word
				target[i] |= word
			}
		}
	}
}

func bit(at index.Position) uint64 { return 1 << (uint(at.Chunk) % 64) }

// word returns the word that holds a position, or nil if its page is not allocated.
func (s *Set) word(at index.Position) *uint64 {
	if at.Segment >= len(s.segments) {
		return nil
	}
	pages, n := s.segments[at.Segment], at.Chunk/pageBits
	if n >= len(pages) || pages[n] == nil {
		return nil
	}
	return &pages[n][at.Chunk%pageBits/64]
}

// allocate returns page n of a segment, which it creates if necessary.
func (s *Set) allocate(segment, n int) *page {
	s.segments = extend(s.segments, segment)
	pages := extend(s.segments[segment], n)
	s.segments[segment] = pages
	if pages[n] == nil {
		pages[n] = new(page)
	}
	return pages[n]
}

// extend lengthens a slice until it has the index i.
func extend[T any](s []T, i int) []T { return append(s, make([]T, max(0, i+1-len(s)))...) }
