package pull

import (
	"errors"
	"fmt"

	"loggia/diskformat"
)

// errInPlace is returned for a block device, which is written in place and therefore only as a raw disk.
var errInPlace = fmt.Errorf("%w: a block device supports only the raw format", ErrOutput)

// errLayoutAndRepack is returned if both Options.Layout and Options.Repack are set.
var errLayoutAndRepack = errors.New("a pull has a layout or repacks, not both")

// layout returns the requested output layout, or nil for a raw disk.
func (p *puller) layout() (diskformat.Layout, error) {
	if p.o.Layout == nil {
		return nil, nil
	}
	if p.o.Repack != nil {
		return nil, errLayoutAndRepack
	}
	l, err := p.o.Layout(p.root.Length)
	if err != nil {
		return nil, err
	}
	if span := p.root.Shape().Span; span%l.Unit() != 0 {
		return nil, fmt.Errorf("%s: its blocks of %d bytes do not divide the disk's spans of %d", l.Name(), l.Unit(), span)
	}
	return l, nil
}

// add registers a span's data with the layout. All data of a layout unit is registered before any of it is written.
func (p *puller) add(s span) error {
	if p.out.layout == nil {
		return nil
	}
	at := s.number * p.root.Shape().Span
	for _, e := range s.leaf.Entries {
		if !e.Hole() {
			if err := p.out.layout.Add(at, int64(e.Length)); err != nil {
				return err
			}
		}
		at += int64(e.Length)
	}
	return nil
}
