package armid

import (
	"fmt"
	"net/url"
	"strings"

	"loggia/gallery"
)

// Limits of an id.
const (
	MaxLength = 2048 // bytes, decoded
	MaxDepth  = 40   // segments; the deepest that clients send have about 16
)

// Parse reads a request path that is still percent-encoded (url.URL.EscapedPath). It decodes it once.
//
// An encoded slash is refused except in the first segment, where lock clients encode a whole scope. Errors are
// *gallery.Error: ErrInvalid for a malformed id, and ErrNotFound for an unknown first segment.
func Parse(rawPath string) (ID, error) {
	if len(rawPath) > 3*MaxLength {
		return ID{}, invalid(fmt.Sprintf("must be at most %d bytes", MaxLength))
	}
	if encodedSlash(rawPath) {
		return ID{}, invalid("names must not contain an encoded slash")
	}
	plain, err := url.PathUnescape(rawPath)
	if err != nil {
		return ID{}, invalid("a percent sign must be followed by two hexadecimal digits")
	}
	return ParseID(plain)
}

// encodedSlash reports whether the path has an encoded slash after its first segment.
func encodedSlash(rawPath string) bool {
	_, rest, _ := strings.Cut(strings.TrimLeft(rawPath, "/"), "/")
	return strings.Contains(rest, "%2F") || strings.Contains(rest, "%2f")
}

// ParseID reads an id from a request body, where nothing is percent-encoded. Its errors are those of Parse.
func ParseID(id string) (ID, error) {
	if len(id) > MaxLength {
		return ID{}, invalid(fmt.Sprintf("must be at most %d bytes", MaxLength))
	}
	if id == "" || id[0] != '/' {
		return ID{}, invalid("must begin with a slash")
	}
	parts, err := split(id)
	if err != nil {
		return ID{}, err
	}
	if err := canonicalize(parts); err != nil {
		return ID{}, err
	}
	return newID(parts), nil
}

// split returns the non-empty segments of an id.
func split(id string) ([]string, error) {
	var parts []string
	for s := range strings.SplitSeq(id, "/") {
		if s == "" {
			continue
		}
		if len(parts) == MaxDepth {
			return nil, invalid(fmt.Sprintf("must have at most %d segments", MaxDepth))
		}
		if !validSegment(s) {
			return nil, invalid(ruleSegment)
		}
		parts = append(parts, s)
	}
	return parts, nil
}

// validSegment reports whether s is a valid segment. It refuses text that later code could interpret in two ways, and
// characters that no name contains.
func validSegment(s string) bool {
	if s == "." || s == ".." || s[0] == ' ' || s[len(s)-1] == ' ' {
		return false
	}
	for i := range len(s) {
		switch c := s[i]; {
		case c < ' ' || c > '~', c == '%', c == '\\', c == '?', c == '#', c == '*':
			return false
		}
	}
	return true
}

// canonicalize corrects the case of the fixed segments in place, and checks their positions.
func canonicalize(parts []string) error {
	if len(parts) == 0 {
		return nil
	}
	root, ok := roots[fold(parts[0])]
	if !ok {
		return &gallery.Error{Kind: gallery.ErrNotFound, Field: "id", Message: "must begin with subscriptions, providers or tenants"}
	}
	parts[0] = root
	for i := 2; i < len(parts); i += 2 {
		parts[i] = spellType(root, parts[i])
	}
	for i := 0; i < len(parts)-1; i += 2 {
		if beginsBlock(parts[i:]) && parts[i+2] == segProviders {
			return invalid("a resource type must follow each provider namespace")
		}
		name := spellName(parts[i], parts[i+1])
		if !validSegment(name) {
			return invalid(ruleSegment)
		}
		parts[i+1] = name
	}
	return nil
}

const ruleSegment = "segments must be printable ASCII without % \\ ? # * or surrounding spaces, and must not be . or .."

func invalid(rule string) error {
	return &gallery.Error{Kind: gallery.ErrInvalid, Field: "id", Message: rule}
}

// ParseShared reads the unique id of a shared or community gallery, image or version.
func ParseShared(text string) (ref gallery.SharedRef, ok bool) {
	id, err := ParseID(text)
	if err != nil || id.IsRoot() {
		return ref, false
	}
	var parts [7]string
	copy(parts[:], strings.Split(id.String(), "/"))
	ref = gallery.SharedRef{Gallery: gallery.SharedName{Kind: gallery.SharedDirect, Name: parts[2]}, Image: parts[4], Version: parts[6]}
	if parts[1] == communityGalleries {
		ref.Gallery.Kind = gallery.SharedCommunity
	}
	return ref, ref.ID() == id.String()
}
