// Package sample describes a disk by a few of its chunks, from which a node finds the versions that share data with it.
package sample

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
)

// Header carries a sample in a request.
const Header = "Loggia-Sample"

const (
	maxParsed = 64 // points
	maxLeaves = 16 // that FoundIn reads
)

// Point is a chunk and the span in which the disk has it.
type Point struct {
	Span   int64
	Prefix uint64 // of the id
}

// PointOf returns the point of a chunk.
func PointOf(span int64, id chunk.ID) Point { return Point{span, binary.BigEndian.Uint64(id[:])} }

// Sample is some chunks from a few spans of a disk.
type Sample []Point

// String returns the value of Header: SPAN:PREFIX,... in hexadecimal.
func (s Sample) String() string {
	parts := make([]string, len(s))
	for i, p := range s {
		parts[i] = fmt.Sprintf("%x:%016x", p.Span, p.Prefix)
	}
	return strings.Join(parts, ",")
}

// Parse reverses String. A sample is only a hint, so it ends before a malformed point, and after 64.
func Parse(text string) (s Sample) {
	for part := range strings.SplitSeq(text, ",") {
		left, right, _ := strings.Cut(part, ":")
		span, spanErr := strconv.ParseUint(left, 16, 32)
		prefix, prefixErr := strconv.ParseUint(right, 16, 64)
		if spanErr != nil || prefixErr != nil || len(s) == maxParsed {
			break
		}
		s = append(s, Point{int64(span), prefix})
	}
	return s
}

// FoundIn returns the prefixes of the sample that another disk has. It reads only the 16 leaves nearest to the points.
func (s Sample) FoundIn(ctx context.Context, nodes manifest.Getter, id chunk.ID) (map[uint64]bool, error) {
	root, err := manifest.Open(ctx, nodes, id)
	if err != nil {
		return nil, err
	}
	leaves, err := s.nearestLeaves(ctx, nodes, root)
	if err != nil {
		return nil, err
	}
	wanted, found := map[uint64]bool{}, map[uint64]bool{}
	for _, p := range s {
		wanted[p.Prefix] = true
	}
	err = manifest.Chunks(ctx, nodes, root, leaves, func(span int64, ref chunk.Ref) {
		if prefix := PointOf(span, ref.ID).Prefix; wanted[prefix] {
			found[prefix] = true
		}
	})
	return found, err
}

func (s Sample) nearestLeaves(ctx context.Context, nodes manifest.Getter, root manifest.Root) (leaves []manifest.SpanRef, err error) {
	spans := slices.CompactFunc(slices.Clone(s), func(a, b Point) bool { return a.Span == b.Span })
	distance := func(leaf manifest.SpanRef) int64 {
		d := int64(math.MaxInt64)
		for _, p := range spans {
			d = min(d, max(p.Span-leaf.Span, leaf.Span-p.Span))
		}
		return d
	}
	err = manifest.Refs(ctx, nodes, root, func(leaf manifest.SpanRef) error {
		at, _ := slices.BinarySearchFunc(leaves, distance(leaf), func(l manifest.SpanRef, d int64) int {
			return cmp.Compare(distance(l), d)
		})
		leaves = slices.Insert(leaves, at, leaf)
		leaves = leaves[:min(len(leaves), maxLeaves)]
		return ctx.Err()
	})
	return leaves, err
}
