package diskformat

import "fmt"

// kind says where the bytes of a run come from.
type kind uint8

const (
	zeros  kind = iota // not stored
	plain              // stored uncompressed
	packed             // from a compressed cluster
)

// run is a range of n > 0 guest bytes that are all stored the same way. It may extend beyond the end of the disk.
type run struct {
	kind kind
	n    int64
	host int64 // plain: file offset of the run's first byte; packed: of the compressed bytes
	// Of packed runs:
	stored int64 // compressed bytes to read, at most
	skip   int64 // bytes of the cluster before the run
}

// mapper translates guest offsets to runs. Each read uses its own mapper, on one goroutine.
type mapper interface {
	// run returns the run that begins at guest offset off, which lies in the disk.
	run(off int64) (run, error)
	// unpack fills dst from the start of a compressed run.
	unpack(dst []byte, r run) error
}

// Limits on the work of one NextData call.
const (
	// maxScan is the number of zero runs after which NextData reports the next one as data (4 GiB of 64 KiB clusters).
	// Without it, every call on an empty disk would scan all tables.
	maxScan = 1 << 16
	// falseDataLength is how much of that zero run is reported as data.
	falseDataLength = 64 << 10
	// maxRun limits the length of a data range. It equals the length of a span.
	maxRun = 64 << 20
)

// readRuns implements ReadAt for a mapper.
func readRuns(m mapper, src Source, p []byte, off, size int64) (int, error) {
	n, eof, err := clip(p, off, size)
	if err != nil {
		return 0, err
	}
	for done := 0; done < n; {
		k, err := readRun(m, src, p[done:n], off+int64(done))
		if err != nil {
			return done, err
		}
		done += k
	}
	return n, orEOF(nil, eof)
}

// readRun fills p from the run at off and any runs that directly follow it in the file. It returns the number of bytes
// read.
func readRun(m mapper, src Source, p []byte, off int64) (int, error) {
	r, err := m.run(off)
	if err != nil {
		return 0, err
	}
	n := min(r.n, int64(len(p)))
	switch r.kind {
	case zeros:
		clear(p[:n])
	case packed:
		err = m.unpack(p[:n], r)
	case plain:
		for n < int64(len(p)) {
			next, err := m.run(off + n)
			if err != nil {
				return 0, err
			}
			if next.kind != plain || next.host != r.host+n {
				break
			}
			n = min(n+next.n, int64(len(p)))
		}
		err = readFull(src, p[:n], r.host)
	}
	if err != nil {
		return 0, err
	}
	return int(n), nil
}

// nextRun implements NextData for a mapper.
func nextRun(m mapper, src Source, off, size int64) (start, end int64, err error) {
	if off < 0 {
		return 0, 0, errNegative(off)
	}

	start = off
	for scanned := 0; start < size; scanned++ {
		r, err := m.run(start)
		if err == nil {
			r, err = splitAtHole(src, r)
		}
		if err != nil {
			return 0, 0, err
		}
		if r.kind != zeros {
			end = start + r.n
			break
		}
		if scanned == maxScan {
			return start, min(start+min(r.n, falseDataLength), size), nil
		}
		start += r.n
	}
	if start >= size {
		return size, size, nil
	}

	for end < size && end-start < maxRun {
		r, err := m.run(end)
		if err == nil {
			r, err = splitAtHole(src, r)
		}
		if err != nil {
			return 0, 0, err
		}
		if r.kind == zeros {
			break
		}
		end += r.n
	}
	return start, min(end, size), nil
}

// minHoleCheck is the minimum length of a run that is checked for holes in the file.
const minHoleCheck = 1 << 20

// splitAtHole shortens a long uncompressed run to the hole or data range with which it starts in the file. Large blocks
// of a sparse file are mostly holes.
func splitAtHole(src Source, r run) (run, error) {
	s, ok := src.(sparse)
	if !ok || r.kind != plain || r.n < minHoleCheck {
		return r, nil
	}
	start, end, err := s.nextData(r.host)
	if err != nil {
		return r, fmt.Errorf("find data at %d of the image: %w", r.host, err)
	}
	if start > r.host {
		return run{kind: zeros, n: min(start-r.host, r.n)}, nil
	}
	r.n = min(r.n, end-r.host)
	return r, nil
}
