package v1

import "time"

// Member is a node of the cluster.
type Member struct {
	ID      string    `json:"id"`
	Region  string    `json:"region"`
	Zone    string    `json:"zone,omitempty"`
	Address string    `json:"address"` // host:port of its TLS port
	Seat    string    `json:"seat"`    // voter, standby, witness
	Leader  bool      `json:"leader"`
	Alive   string    `json:"gossip"` // alive, dead or unknown: a hint
	Version string    `json:"version"`
	Joined  time.Time `json:"joined"`
}

// Missing reports whether the responding node considers the member down.
func (m Member) Missing() bool { return m.Alive != "alive" }

// RaftPeer is a server in the Raft configuration.
type RaftPeer struct {
	ID      string `json:"id"`
	Region  string `json:"region"`
	Address string `json:"address"`
	Voter   bool   `json:"voter"`
	Leader  bool   `json:"leader"`
}

// PromoteRequest promotes a non-voter to a voter.
type PromoteRequest struct {
	ID string `json:"id"`
}

// JoinTokenRequest asks for a token with which one node may join.
type JoinTokenRequest struct {
	Region string `json:"region"`
	Zone   string `json:"zone,omitempty"`
	Seat   string `json:"seat"`                                 // voter, standby, witness
	TTL    string `json:"ttl,omitempty" omitted:"for 24 hours"` // Go duration, default 24h
}

// JoinToken is a new join token. Its text cannot be retrieved again.
type JoinToken struct {
	Token   string    `json:"token"`
	Expires time.Time `json:"expires"`
}

// TokenRequest asks for an access token.
type TokenRequest struct {
	Name string `json:"name"`
	TTL  string `json:"ttl,omitempty" omitted:"for a token that does not expire"` // Go duration; default: no expiry
	// Principal is the object id, client id or user name whose rights the token has. The default is the caller.
	Principal string `json:"principal,omitempty" omitted:"for a token with your own rights"`
}

// Token is an access token. Secret is set only in the response that creates it.
type Token struct {
	ID        string    `json:"id"`
	Name      string    `json:"name"`
	Principal string    `json:"principal,omitempty"` // object id; empty: the operator
	Secret    string    `json:"secret,omitempty"`
	Created   time.Time `json:"created"`
	Expires   time.Time `json:"expires,omitzero"`
}

// ConsoleLink logs one browser in to the web console, with the rights of the token that created it.
type ConsoleLink struct {
	URL     string    `json:"url"`
	Expires time.Time `json:"expires"`
}
