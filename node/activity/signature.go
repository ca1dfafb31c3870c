package activity

import (
	"crypto/sha256"
	"strings"

	"loggia/gallery"
)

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
			if segments++; segments%2 == 0 {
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
