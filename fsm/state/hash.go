package state

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"loggia/fsm/command"
	"loggia/internal/digest"
)

// sum is the sum of the hashes of all rows, in four wrapping 64-bit lanes. It is updated as rows are added and removed,
// and does not depend on their order.
type sum [4]uint64

func (s *sum) add(d digest.Digest) {
	for i := range s {
		s[i] += binary.BigEndian.Uint64(d[8*i:])
	}
}

func (s *sum) sub(d digest.Digest) {
	for i := range s {
		s[i] -= binary.BigEndian.Uint64(d[8*i:])
	}
}

// rowHash returns the SHA-256 of the table's name, a zero byte and the row's encoding. It leaves out message text that
// may differ between releases.
func rowHash(table string, row any, omitText bool) (digest.Digest, error) {
	if omitText {
		row = withoutText(row)
	}
	if q, ok := row.(*Request); ok && q.Words != nil {
		plain := *q
		plain.Words = nil
		row = &plain
	}
	b, err := command.Marshal(row)
	if err != nil {
		return digest.Digest{}, fmt.Errorf("encode row of %s: %w", table, err)
	}
	h := sha256.New()
	h.Write([]byte(table))
	h.Write([]byte{0})
	h.Write(b)
	return digest.Digest(h.Sum(nil)), nil
}

// digest hashes the sum together with the state's time. It omits the applied index, which differs between nodes because
// Raft entries that are not commands never reach the machine.
func (m *Meta) digest() digest.Digest {
	b := binary.BigEndian.AppendUint64(nil, uint64(m.Time.UnixNano()))
	for _, lane := range m.Sum {
		b = binary.BigEndian.AppendUint64(b, lane)
	}
	return digest.Of(b)
}
