package gallery

import "strings"

// Limits of Host.Addresses, and of the texts HostAgent.Addresses and HostAgent.CAs.
const (
	MaxHostAddresses    = 16
	MaxHostAddressBytes = 1024 // all addresses together
	maxHostKnown        = 256
)

func checkHostAddresses(addresses []string) error {
	if size := len(strings.Join(addresses, "")); len(addresses) > MaxHostAddresses || size > MaxHostAddressBytes {
		return invalid("addresses", "at most %d with %d bytes in all, got %d with %d",
			MaxHostAddresses, MaxHostAddressBytes, len(addresses), size)
	}
	return nil
}
