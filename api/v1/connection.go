package v1

// HomeRegionHeader names the region in which latest and channels are resolved if the request names none. A client sends
// it to the nodes of other regions. It is ignored if there is no such region.
const HomeRegionHeader = "Loggia-Home-Region"

// NodeAddress is a URL that leads to the cluster.
type NodeAddress struct {
	URL    string `json:"url"`
	Region string `json:"region,omitempty"` // empty if it is not the address of a node
}

// Connection tells an agent how to reach the cluster. It is part of the cursor.
type Connection struct {
	Addresses []NodeAddress `json:"addresses"` // the host's own, or else those of nodes, in the order of preference
	CAs       []string      `json:"cas"`       // in PEM; two during a rotation
	// Region is the report's. If that is empty or does not exist, it is the one in which the cluster resolves the host's names.
	Region string `json:"region"`
	// NodeRegion is the region that an agent adopts at its file's first address: that of the responding node, or the one that
	// the host was added for. In the second case, ServedFrom is that of the responding node.
	NodeRegion string `json:"nodeRegion"`
	ServedFrom string `json:"servedFrom,omitempty"`
	Own        bool   `json:"own,omitempty"` // Addresses are the host's own, which are not sorted by region
}

// KnownConnection is what an agent would use after a restart. A node keeps the first 31 addresses and 2 learned CAs.
type KnownConnection struct {
	Addresses []string `json:"addresses"`     // those of its file, then those that it has learned
	CAs       []string `json:"cas,omitempty"` // the SHA-256 of each CA that it has learned, as in CA.Fingerprint
	// Configured is what it trusts besides CAs. Agents up to 0.10.0 omit it.
	Configured *ConfiguredTrust `json:"configured,omitempty"`
}

// ConfiguredTrust is what a client still trusts because of its own configuration.
type ConfiguredTrust struct {
	CAs    []string `json:"cas,omitempty"`    // the SHA-256 of each, as in CA.Fingerprint; at most 16
	System bool     `json:"system,omitempty"` // it uses the system's trust store
}

// StrandedQuery describes a change of the cluster. Exactly one field is set.
type StrandedQuery struct {
	CA     string // RotateActivate or RotateRetire
	Node   string // the node to remove
	Region string // the region to remove
}

// StrandedHosts lists the hosts of all subscriptions that a change would or might cut off.
type StrandedHosts struct {
	Value []StrandedHost `json:"value"` // the first 1,000
	Total int            `json:"total"`
	// Learning counts those of Total whose agents are online, and will have learned what they lack within seconds.
	Learning int `json:"learning,omitempty"`
}

// StrandedHost is a host that is not known to keep its connection.
type StrandedHost struct {
	Name         string `json:"name"`
	Subscription string `json:"subscription"` // its id
	Reason       string `json:"reason"`
}
