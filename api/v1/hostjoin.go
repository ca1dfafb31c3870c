package v1

import "time"

// HostJoinTokenRequest creates a token with which machines add themselves as hosts.
type HostJoinTokenRequest struct {
	Scope     []string          `json:"scope"` // these three are as in Host
	Labels    map[string]string `json:"labels,omitempty"`
	Addresses []string          `json:"addresses,omitempty"`
	Region    string            `json:"region,omitempty"`                     // as in HostRequest
	Uses      int               `json:"uses"`                                 // how many hosts may join
	TTL       string            `json:"ttl,omitempty" omitted:"for 24 hours"` // default 24h, at most 365d

	// HostName is the name with which a host is to join. The request fails if it is invalid or taken. The token is not bound to it.
	HostName string `json:"hostName,omitempty"`
	Channel  string `json:"channel,omitempty"` // for Follow in the response; default stable
}

// HostJoinToken describes a join token of hosts.
type HostJoinToken struct {
	ID        string            `json:"id"`
	Scope     []string          `json:"scope"`
	Labels    map[string]string `json:"labels,omitempty"`
	Addresses []string          `json:"addresses,omitempty"`
	Region    string            `json:"region,omitempty"`
	Uses      int               `json:"uses"`
	Used      int               `json:"used"`
	Created   time.Time         `json:"created"`
	CreatedBy string            `json:"createdBy,omitempty"`
	Expires   time.Time         `json:"expires"`
	Obstacle  string            `json:"obstacle,omitempty"` // why no host can join with it

	// Only the response that creates the token has these four.
	Follow []string      `json:"follow,omitempty"` // the values of loggia agent join --follow
	Secret string        `json:"secret,omitempty"`
	CAs    []string      `json:"cas,omitempty"`   // the cluster's, in PEM
	Nodes  []NodeAddress `json:"nodes,omitempty"` // as in Host
}

// HostJoinRequest adds the calling machine as a host. It can be repeated, also after the join token has ended.
type HostJoinRequest struct {
	Secret string `json:"secret"` // of the join token
	Name   string `json:"name"`
	// HostSecret is 32 random bytes, from which the host's credential follows. The host stores them before it sends them.
	HostSecret []byte `json:"hostSecret"`
}

// HostJoinResult is what a host needs for its file.
type HostJoinResult struct {
	Token string   `json:"token"`         // the host's credential
	CAs   []string `json:"cas,omitempty"` // the cluster's, in PEM
}
