package activity

import (
	"hash/crc32"
	"strings"

	"loggia/gallery"
)

// signature is a Bloom filter of the values by which one event can be selected. A query decodes only the events whose
// signature contains its own.
type signature [signatureSize / 8]uint64

const signatureSize = 32 // bytes

// add sets up to 4 bits for each non-empty value.
func (s *signature) add(values ...string) {
	for _, value := range values {
		if value == "" || value == gallery.RootScope {
			continue
		}
		sum := crc32.ChecksumIEEE([]byte(strings.ToLower(value)))
		for shift := 0; shift < 32; shift += 8 {
			bit := uint8(sum >> shift)
			s[bit/64] |= 1 << (bit % 64)
		}
	}
}

func (s *signature) contains(part signature) bool {
	return part[0]&^s[0]|part[1]&^s[1]|part[2]&^s[2]|part[3]&^s[3] == 0
}

func signatureOf(e *gallery.Event) (s signature) {
	s.add(e.Resource, e.Caller, e.CallerName, e.Status, e.Category, e.Provider(), e.CorrelationID)
	for i := range len(e.Resource) {
		if e.Resource[i] == '/' {
			s.add(e.Resource[:i])
		}
	}
	return s
}
