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

// JoinToken describes a join token of nodes.
type JoinToken struct {
	Token   string    `json:"token,omitempty"` // only in the response that creates it
	Expires time.Time `json:"expires"`

	ID        string    `json:"id,omitempty"`
	Region    string    `json:"region,omitempty"`
	Zone      string    `json:"zone,omitempty"`
	Seat      string    `json:"seat,omitempty"`
	Created   time.Time `json:"created,omitzero"`
	CreatedBy string    `json:"createdBy,omitempty"` // absent for a token from before cluster version 18
	Obstacle  string    `json:"obstacle,omitempty"`  // why no node can join with it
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
	// Obstacle says why a listed token is refused: it has expired, or its principal is disabled.
	Obstacle string `json:"obstacle,omitempty"`
	// Node and Region are set if the token was written to, or issued from, a data directory at cluster version 18 or later.
	Node   string `json:"node,omitempty"`
	Region string `json:"region,omitempty"`
}

// NodeToken is an operator token that was written to, or issued from, the data directory of a node.
type NodeToken struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	Node string `json:"node,omitempty"` // absent if it is not known which removed node had the token
	// Presumed means that the token is from before cluster version 18, and that its node or region is not certain.
	Presumed bool `json:"presumed,omitempty"`
	// Ends means that the removal of the node ends the token.
	Ends bool `json:"ends,omitempty"`
	// Obstacle says why the caller cannot remove the node while it has this token.
	Obstacle string `json:"obstacle,omitempty"`
}

// TokenDependents is what stops working when an access token is deleted, because it was created with that token.
type TokenDependents struct {
	Mirrors       []DependentMirror `json:"mirrors"`
	HiddenMirrors int               `json:"hiddenMirrors"` // further ones, which the caller may not read
	DownloadURLs  int               `json:"downloadUrls"`
	SASURLs       int               `json:"sasUrls,omitempty"`
	JoinTokens    int               `json:"joinTokens"` // of nodes and hosts
}

// DependentMirror names a mirror.
type DependentMirror struct {
	Subscription string `json:"subscription"`
	Gallery      string `json:"gallery"`
	Image        string `json:"image"`
}

// ConsoleLink logs one browser in to the web console, with the rights of the token that created it.
type ConsoleLink struct {
	URL     string    `json:"url"`
	Expires time.Time `json:"expires"`
}
