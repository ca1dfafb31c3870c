package reach

import (
	"encoding/hex"
	"slices"
	"strings"

	"loggia/api/v1"
	"loggia/gallery"
)

// gallery.HostAgent.CAs holds the keys of the CAs that an agent trusts. If the agent has reported its configured ones, a
// value of v1.Host.OtherCAs follows.

// maxAddressesWithTrust leaves room for that value.
const maxAddressesWithTrust = maxKnownAddresses - 1

func caKeys(fingerprints []string) (keys []string) {
	for _, ca := range fingerprints {
		if _, err := hex.DecodeString(ca); err == nil && len(ca) >= caDigits {
			keys = append(keys, strings.ToLower(ca[:caDigits]))
		}
	}
	return keys
}

// withConfigured adds to the keys of the learned CAs as many configured ones as fit into a text of maxBytes.
func withConfigured(keys []string, configured *v1.ConfiguredTrust, maxBytes int) []string {
	if configured.System {
		return append(keys, v1.OtherCAsSystem)
	}
	maxKeys := (maxBytes - len(v1.OtherCAsMore)) / (caDigits + 1)
	for _, key := range caKeys(configured.CAs) {
		if slices.Contains(keys, key) {
			continue
		}
		if len(keys) >= maxKeys {
			return append(keys, v1.OtherCAsMore)
		}
		keys = append(keys, key)
	}
	return append(keys, v1.OtherCAsNone)
}

// Trust returns v1.Host.TrustedCAs and v1.Host.OtherCAs.
func Trust(agent gallery.HostAgent) (cas []string, others string) {
	others = v1.OtherCAsUnknown
	for field := range strings.FieldsSeq(agent.CAs) {
		if len(field) == caDigits {
			cas = append(cas, field)
		} else {
			others = field
		}
	}
	return cas, others
}
