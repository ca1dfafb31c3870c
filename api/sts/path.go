package sts

import "strings"

// endpoint is a document or an endpoint of the token service.
type endpoint int

const (
	nowhere endpoint = iota
	metadataEndpoint
	discoveryEndpoint
	tokenEndpoint
	keysEndpoint
)

// maxPath limits the length of a path, in bytes.
const maxPath = 512

// Owns reports whether a path is served here.
func Owns(path string) bool {
	p, _ := locate(path)
	return p != nowhere
}

// tails maps the ends of paths to endpoints. They follow a prefix, which is a tenant or, for the Azure CLI, "adfs".
var tails = map[string]endpoint{
	".well-known/openid-configuration":      discoveryEndpoint,
	"v2.0/.well-known/openid-configuration": discoveryEndpoint,
	"oauth2/token":                          tokenEndpoint,
	"oauth2/v2.0/token":                     tokenEndpoint,
	"discovery/keys":                        keysEndpoint,
	"discovery/v2.0/keys":                   keysEndpoint,
}

// locate returns a path's endpoint, and its prefix as it was written. It ignores letter case and repeated slashes.
func locate(path string) (endpoint, []string) {
	if len(path) > maxPath {
		return nowhere, nil
	}
	segments := strings.FieldsFunc(path, func(r rune) bool { return r == '/' })
	if strings.EqualFold(strings.Join(segments, "/"), "metadata/endpoints") {
		return metadataEndpoint, nil
	}
	for n := 1; n <= 2 && n < len(segments); n++ {
		p, ok := tails[strings.ToLower(strings.Join(segments[n:], "/"))]
		if ok && isPrefix(segments[:n]) {
			return p, segments[:n]
		}
	}
	return nowhere, nil
}

// isPrefix reports whether segments are a valid prefix: /adfs, /{tenant}, /adfs/adfs or /adfs/{tenant}.
func isPrefix(segments []string) bool {
	if len(segments) == 2 {
		return strings.EqualFold(segments[0], "adfs") && isTenant(segments[1])
	}
	return isTenant(segments[0])
}

// isTenant reports whether a segment can name a tenant.
func isTenant(s string) bool {
	switch strings.ToLower(s) {
	case "adfs", "common", "organizations":
		return true
	}
	return isUUID(s)
}

func isUUID(s string) bool {
	if len(s) != 36 {
		return false
	}
	for i := range len(s) {
		dash := i == 8 || i == 13 || i == 18 || i == 23
		if dash != (s[i] == '-') || !dash && !strings.ContainsRune("0123456789abcdefABCDEF", rune(s[i])) {
			return false
		}
	}
	return true
}

// tenantOf returns the tenant that a prefix names, or "" for any.
func tenantOf(prefix []string) string {
	if last := strings.ToLower(prefix[len(prefix)-1]); isUUID(last) {
		return last
	}
	return ""
}
