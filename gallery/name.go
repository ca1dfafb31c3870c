package gallery

import (
	"strings"
)

// GalleryName is a gallery's name in its original case. It is unique in its subscription, ignoring case.
type GalleryName string

// ImageName is an image definition's name in its original case. It is unique in its gallery, ignoring case.
type ImageName string

// RegionName is a normalized region name: lowercase, without spaces.
type RegionName string

// Limits of names, in bytes.
const (
	MaxName       = 80 // galleries and image definitions
	MaxRegionName = 40
	MaxGroupName  = 90 // resource groups, Azure's limit
	MaxAppName    = 117
)

// DefaultGroup is the resource group that is used if none is specified.
const DefaultGroup = "default"

const (
	ruleGallery = "must be 1 to 80 letters, digits, '.' and '_' (no dash), starting and ending with a letter or digit"
	ruleImage   = "must be 1 to 80 letters, digits, '.', '_' and '-', starting and ending with a letter or digit"
	// ruleApplication follows Azure's documentation. Some Azure clients enforce a lower length limit.
	ruleApplication = "must be 1 to 117 letters, digits, '.', '_' and '-', starting with a letter or digit and not ending with '.'"
	ruleRegion      = "must be 1 to 40 lower-case letters, digits and '-', starting with a letter"
	ruleGroup       = "must be 1 to 90 letters, digits, '.', '_', '-', '(' and ')', not ending with '.'"
)

// Fold returns the name in lowercase, for keys and comparisons.
func (n GalleryName) Fold() GalleryName { return GalleryName(strings.ToLower(string(n))) }

// Fold returns the name in lowercase, for keys and comparisons.
func (n ImageName) Fold() ImageName { return ImageName(strings.ToLower(string(n))) }

// ParseGalleryName checks a gallery's name and keeps its case.
func ParseGalleryName(s string) (GalleryName, error) {
	if !madeOf(s, MaxName, "._") || !isAlnum(s[0]) || !isAlnum(s[len(s)-1]) {
		return "", invalid("name", ruleGallery)
	}
	return GalleryName(s), nil
}

// ParseImageName checks an image definition's name and keeps its case.
func ParseImageName(s string) (ImageName, error) {
	if !madeOf(s, MaxName, "._-") || !isAlnum(s[0]) || !isAlnum(s[len(s)-1]) {
		return "", invalid("name", ruleImage)
	}
	return ImageName(s), nil
}

// ParseApplicationName checks an application definition's name and keeps its case.
func ParseApplicationName(s string) (ImageName, error) {
	if !validApplication(s) {
		return "", invalid("name", ruleApplication)
	}
	return ImageName(s), nil
}

func validApplication(s string) bool {
	return madeOf(s, MaxAppName, "._-") && isAlnum(s[0]) && s[len(s)-1] != '.'
}

// NormalizeRegion converts a region name to lowercase and removes its spaces: "West US" becomes "westus".
func NormalizeRegion(s string) RegionName {
	return RegionName(strings.ToLower(strings.Join(strings.Fields(s), "")))
}

// ParseRegionName normalises a region's name and checks it.
func ParseRegionName(s string) (RegionName, error) {
	if len(s) > 2*MaxRegionName {
		return "", invalid("region", ruleRegion)
	}
	n := NormalizeRegion(s)
	if !n.valid() {
		return "", invalid("region", ruleRegion)
	}
	return n, nil
}

// valid reports whether n is a valid, normalized name.
func (n RegionName) valid() bool {
	if n == "" || len(n) > MaxRegionName || n[0] < 'a' || n[0] > 'z' {
		return false
	}
	for i := range len(n) {
		if c := n[i]; c != '-' && !isDigit(c) && (c < 'a' || c > 'z') {
			return false
		}
	}
	return true
}

func validGroup(s string) bool {
	return madeOf(s, MaxGroupName, "._-()") && s[len(s)-1] != '.'
}

// madeOf reports whether s has 1 to limit bytes, each a letter, a digit or one of extra.
func madeOf(s string, limit int, extra string) bool {
	if s == "" || len(s) > limit {
		return false
	}
	for i := range len(s) {
		if !isAlnum(s[i]) && strings.IndexByte(extra, s[i]) < 0 {
			return false
		}
	}
	return true
}

// The ID types. Each is a UUID (RFC 9562) in canonical lowercase form. IDs are never reused: a recreated object gets a
// new one.
type (
	ClusterID      string
	TenantID       string
	SubscriptionID string
	StoreID        string
	NodeID         string
	DiskID         string
	UploadID       string
	TokenID        string
	PrincipalID    string // a principal's object id
	AppID          string // a service principal's client id
	RoleID         string
	AssignmentID   string
	IssuerID       string
	OperationID    string
	ImportID       string
	AccessID       string
)

// Domain is the boundary of deduplication: a tenant, or one encryption set of a tenant.
type Domain string

// DomainOf returns the domain of a tenant's disks.
func DomainOf(t TenantID) Domain { return Domain(t) }

// ValidID reports whether s is a UUID in canonical lower-case text.
func ValidID(s string) bool {
	if len(s) != 36 {
		return false
	}
	for i := range len(s) {
		c := s[i]
		switch i {
		case 8, 13, 18, 23:
			if c != '-' {
				return false
			}
		default:
			if !isDigit(c) && (c < 'a' || c > 'f') {
				return false
			}
		}
	}
	return true
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

func isAlnum(c byte) bool {
	return isDigit(c) || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z'
}
