package gallery

import (
	"cmp"
	"strconv"
	"strings"
)

// MaxVersionPart is the largest value of each part of a version.
const MaxVersionPart = 1<<31 - 1

const ruleVersion = "must be Major.Minor.Patch, three integers of 0 to 2147483647 with at most 10 digits each"

// zeroCountBits is the width of each count in Version.Zeros.
const zeroCountBits = 4

// Version is the name of an image version. Versions are ordered by number, never by text or date.
type Version struct {
	Major uint32 `cbor:"1,keyasint,omitempty"`
	Minor uint32 `cbor:"2,keyasint,omitempty"`
	Patch uint32 `cbor:"3,keyasint,omitempty"`
	// Zeros counts the leading zeros of each part, in 4 bits each, Major lowest. Compare ignores it.
	Zeros uint16 `cbor:"4,keyasint,omitempty" since:"10"`
}

// ParseVersion reads Major.Minor.Patch. It keeps leading zeros, as in 2022.06.08.
func ParseVersion(s string) (Version, error) {
	var part [3]uint32
	var zeros uint16
	fields := strings.SplitN(s, ".", 4)
	if len(fields) != 3 {
		return Version{}, invalid("version", ruleVersion)
	}
	for i, f := range fields {
		n, ok := parseVersionPart(f)
		if !ok {
			return Version{}, invalid("version", ruleVersion)
		}
		part[i] = n
		zeros |= uint16(len(f)-max(len(strings.TrimLeft(f, "0")), 1)) << (zeroCountBits * i)
	}
	return Version{part[0], part[1], part[2], zeros}, nil
}

func parseVersionPart(s string) (uint32, bool) {
	if s == "" || len(s) > 10 {
		return 0, false
	}
	for i := range len(s) {
		if !isDigit(s[i]) {
			return 0, false
		}
	}
	n, err := strconv.ParseUint(s, 10, 32)
	return uint32(n), err == nil && n <= MaxVersionPart
}

// String returns what ParseVersion reads.
func (v Version) String() string {
	b := make([]byte, 0, 33)
	for i, part := range [...]uint32{v.Major, v.Minor, v.Patch} {
		for range v.Zeros >> (zeroCountBits * i) % (1 << zeroCountBits) {
			b = append(b, '0')
		}
		b = append(strconv.AppendUint(b, uint64(part), 10), '.')
	}
	return string(b[:len(b)-1])
}

// Compare orders versions by Major, then Minor, then Patch.
func (v Version) Compare(o Version) int {
	return cmp.Or(cmp.Compare(v.Major, o.Major), cmp.Compare(v.Minor, o.Minor), cmp.Compare(v.Patch, o.Patch))
}

// Valid reports whether every part is within its bound.
func (v Version) Valid() bool {
	parsed, err := ParseVersion(v.String())
	return err == nil && parsed == v
}

// MarshalText writes what String returns.
func (v Version) MarshalText() ([]byte, error) { return []byte(v.String()), nil }

// UnmarshalText reads what ParseVersion reads.
func (v *Version) UnmarshalText(b []byte) error {
	p, err := ParseVersion(string(b))
	if err != nil {
		return err
	}
	*v = p
	return nil
}

// SecondSpelling is the error for a new version whose number exists under another name.
func SecondSpelling(ref VersionRef, existing Version) error {
	return &Error{
		Kind:     ErrConflict,
		Resource: ref.String(),
		Message:  "version " + existing.String() + " has the same number; use that spelling or another number",
	}
}
