package activity

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strings"

	"loggia/fsm/command"
	"loggia/gallery"
)

// A segment file is, with big-endian numbers:
//
//	"loggial1" count:u32
//	count * (signature:32 offset:u32 length:u32)   the index
//	crc:u32                                        CRC-32 of the above
//	count * event                                  deterministic CBOR
const (
	segmentMagic   = "loggial1"
	headerSize     = len(segmentMagic) + 4
	indexEntrySize = signatureSize + 8
	maxIndexSize   = headerSize + gallery.EventsPerSegment*indexEntrySize + crc32.Size
	maxEventSize   = 8 << 10

	// MaxSegmentSize limits a segment file, in bytes.
	MaxSegmentSize = maxIndexSize + gallery.EventsPerSegment*maxEventSize
)

var errCorrupt = errors.New("corrupt activity log")

func encodeSegment(events []*gallery.Event) ([]byte, error) {
	index := binary.BigEndian.AppendUint32([]byte(segmentMagic), uint32(len(events)))
	bodyOffset := headerSize + len(events)*indexEntrySize + crc32.Size
	var body []byte
	for _, e := range events {
		encoded, err := command.Marshal(e)
		if err != nil {
			return nil, err
		}
		for _, word := range signatureOf(e) {
			index = binary.BigEndian.AppendUint64(index, word)
		}
		index = binary.BigEndian.AppendUint32(index, uint32(bodyOffset+len(body)))
		index = binary.BigEndian.AppendUint32(index, uint32(len(encoded)))
		body = append(body, encoded...)
	}
	return append(binary.BigEndian.AppendUint32(index, crc32.ChecksumIEEE(index)), body...), nil
}

// segmentReader reads single events. It can be reused for many files.
type segmentReader struct {
	file  io.ReaderAt
	count int
	index [maxIndexSize]byte
}

func (r *segmentReader) open(file io.ReaderAt) error {
	n, err := file.ReadAt(r.index[:], 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	count := binary.BigEndian.Uint32(r.index[len(segmentMagic):])
	end := headerSize + int(count)*indexEntrySize
	if count == 0 || count > gallery.EventsPerSegment || end+crc32.Size > n ||
		crc32.ChecksumIEEE(r.index[:end]) != binary.BigEndian.Uint32(r.index[end:]) {
		return fmt.Errorf("%w: invalid segment index", errCorrupt)
	}
	r.file = file
	r.count = int(count)
	return nil
}

func (r *segmentReader) entry(i int) []byte { return r.index[headerSize+i*indexEntrySize:] }

func (r *segmentReader) signature(i int) (s signature) {
	entry := r.entry(i)
	for word := range s {
		s[word] = binary.BigEndian.Uint64(entry[8*word:])
	}
	return s
}

// mayMatch tests a signature in place. It is the inner loop of a query, and usually ends at the first word.
func (r *segmentReader) mayMatch(i int, wanted *signature) bool {
	for word, bits := range wanted {
		if bits&^binary.BigEndian.Uint64(r.index[headerSize+i*indexEntrySize+8*word:]) != 0 {
			return false
		}
	}
	return true
}

// event reads one event and checks its own hash.
func (r *segmentReader) event(i int) (*gallery.Event, error) {
	location := r.entry(i)[signatureSize:]
	encoded := make([]byte, min(binary.BigEndian.Uint32(location[4:]), maxEventSize))
	if _, err := r.file.ReadAt(encoded, int64(binary.BigEndian.Uint32(location))); err != nil {
		return nil, fmt.Errorf("%w: %w", errCorrupt, err)
	}
	var e gallery.Event
	if command.Unmarshal(encoded, &e) != nil || e.Hash != e.ComputeHash() {
		return nil, fmt.Errorf("%w: entry %d of the segment does not match its hash", errCorrupt, i)
	}
	return &e, nil
}

// decodeSegment returns all events of a file after checking their chain and their index entries.
func decodeSegment(data []byte) ([]*gallery.Event, error) {
	var r segmentReader
	if err := r.open(bytes.NewReader(data)); err != nil {
		return nil, err
	}
	events := make([]*gallery.Event, r.count)
	for i := range events {
		e, err := r.event(i)
		if err != nil {
			return nil, err
		}
		if i > 0 && e.Previous != events[i-1].Hash || r.signature(i) != signatureOf(e) {
			return nil, fmt.Errorf("%w: event %d does not match the chain or the index", errCorrupt, e.Sequence)
		}
		events[i] = e
	}
	return events, nil
}

// verifySegment is decodeSegment for a file that must be the segment in the cluster state.
func verifySegment(data []byte, want *gallery.ActivitySegment) ([]*gallery.Event, error) {
	events, err := decodeSegment(data)
	if err == nil && (events[0].Sequence != want.First || events[len(events)-1].Hash != want.Hash) {
		return nil, fmt.Errorf("%w: the segment differs from the cluster state", errCorrupt)
	}
	return events, err
}

// signature is a Bloom filter of the values by which one event can be selected. A query decodes only the events whose
// signature contains its own.
type signature [signatureSize / 8]uint64

const signatureSize = 32 // bytes

// add sets up to 10 bits for each non-empty value.
func (s *signature) add(values ...string) {
	for _, value := range values {
		if value == "" {
			continue
		}
		sum := sha256.Sum256([]byte(strings.ToLower(value)))
		for _, bit := range sum[:10] {
			s[bit/64] |= 1 << (bit % 64)
		}
	}
}

// addScope adds a resource id and its ancestors, which are its prefixes with an even number of segments.
func (s *signature) addScope(id string) {
	segments := 0
	for end := 1; end <= len(id); end++ {
		if end == len(id) || id[end] == '/' {
			segments++
			if segments%2 == 0 {
				s.add(id[:end])
			}
		}
	}
}

func (s *signature) contains(part signature) bool {
	return part[0]&^s[0]|part[1]&^s[1]|part[2]&^s[2]|part[3]&^s[3] == 0
}

func signatureOf(e *gallery.Event) (s signature) {
	s.add(e.Caller, e.CallerName, e.Status, e.Category, e.Provider(), e.CorrelationID)
	s.addScope(e.Resource)
	return s
}
