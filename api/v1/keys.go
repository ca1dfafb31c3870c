package v1

import "time"

// ClusterKeys describes the cluster's CA and gossip key. It contains no secrets.
type ClusterKeys struct {
	CAPhase     string     `json:"caPhase"`
	GossipPhase string     `json:"gossipPhase"`
	CAs         []CA       `json:"cas"` // every trusted CA, the active one first
	Nodes       []NodeKeys `json:"nodes"`
}

// The phases of a rotation.
const (
	RotationIdle      = "idle"      // there is one key
	RotationPrepared  = "prepared"  // a new key is accepted, and the old one is in use
	RotationActivated = "activated" // the new key is in use, and the old one is accepted
)

// CA is a certificate authority that the nodes trust.
type CA struct {
	Role        string    `json:"role"`        // active, next or previous
	Fingerprint string    `json:"fingerprint"` // SHA-256, in hex
	Expires     time.Time `json:"expires"`
	PEM         string    `json:"pem"`
	// Exposed means that the CA is from before the cluster's secrets were replaced. Only clients still trust it.
	Exposed bool `json:"exposed,omitempty"`
}

// NodeKeys says whether a node has installed the cluster's current keys.
type NodeKeys struct {
	ID                 string    `json:"id"`
	Region             string    `json:"region"`
	Current            bool      `json:"current"`
	CertificateExpires time.Time `json:"certificateExpires,omitzero"`
	Error              string    `json:"error,omitempty"` // why the node did not report
}

// RotateRequest runs one step of a rotation. Repeating a step changes nothing.
type RotateRequest struct {
	Key  string `json:"key"`
	Step string `json:"step"`
}

// The values of RotateRequest.
const (
	RotateCA     = "ca"
	RotateGossip = "gossip"

	RotatePrepare  = "prepare"
	RotateActivate = "activate"
	RotateRetire   = "retire"
	RotateAbort    = "abort"
)
