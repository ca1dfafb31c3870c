package gallery

import (
	"encoding/json"
	"fmt"
	"strings"
)

// ExportPolicy restricts downloads through SAS URLs. Unknown values, which earlier releases stored, are restrictive.
type ExportPolicy struct {
	NetworkAccessPolicy string
	PublicNetworkAccess string
	DataAccessAuthMode  string
}

// ExportPolicyOf reads the policy from the Wire field of a resource, where every release has stored it.
func ExportPolicyOf(wire []byte) ExportPolicy {
	var body struct{ Properties ExportPolicy }
	if len(wire) > 0 && json.Unmarshal(wire, &body) != nil {
		return ExportPolicy{NetworkAccessPolicy: "DenyAll"}
	}
	return body.Properties
}

// Check returns ErrNotAllowed if exports are disabled. There are no private endpoints, so AllowPrivate admits nobody.
func (p ExportPolicy) Check() error {
	for _, setting := range []struct{ name, value, open string }{
		{"networkAccessPolicy", p.NetworkAccessPolicy, "AllowAll"},
		{"publicNetworkAccess", p.PublicNetworkAccess, "Enabled"},
	} {
		if setting.value != "" && !strings.EqualFold(setting.value, setting.open) {
			return &Error{Kind: ErrNotAllowed, Message: fmt.Sprintf("export is disabled because %s is %q; set it to %s to allow it",
				setting.name, setting.value, setting.open)}
		}
	}
	return nil
}

// NeedsToken reports whether a download needs an access token in addition to the SAS URL.
func (p ExportPolicy) NeedsToken() bool {
	return p.DataAccessAuthMode != "" && !strings.EqualFold(p.DataAccessAuthMode, "None")
}
