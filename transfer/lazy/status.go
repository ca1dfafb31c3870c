package lazy

import "context"

// BlockStatus returns the length, at most limit, of the hole or data that starts at off. It needs only the leaves of
// spans that have both.
func (d *Disk) BlockStatus(ctx context.Context, off, limit int64) (length int64, hole bool, _ error) {
	end := off + limit
	dataEnd := off // of the data that starts at off
	spans := d.outline.overlapping(off, end)
	for i, s := range spans {
		if dataEnd > off && d.outline.start(s) > dataEnd {
			break
		}
		extents, err := d.dataOf(ctx, s, spans[i+1:])
		if err != nil {
			return 0, false, err
		}
		for _, e := range within(s, extents, off, end).extents {
			switch {
			case e.at <= dataEnd:
				dataEnd = e.end()
			case dataEnd == off:
				return e.at - off, true, nil
			default:
				return dataEnd - off, false, nil
			}
		}
	}
	if dataEnd == off {
		return limit, true, nil
	}
	return min(limit, dataEnd-off), false, nil
}

// dataOf returns extents that cover the data of a span. They may lack their ids.
func (d *Disk) dataOf(ctx context.Context, s span, next []span) ([]extent, error) {
	if !d.outline.hasHoles(s) {
		all := extent{at: d.outline.start(s)}
		all.Length = uint32(s.Bytes) // a span has at most 1 GiB
		return []extent{all}, nil
	}
	var needed []span
	for _, other := range next[:min(len(next), leafBatch)] {
		if d.outline.hasHoles(other) {
			needed = append(needed, other)
		}
	}
	return d.extentsOf(ctx, s, needed)
}
