package sts

import (
	"context"
	"encoding/json"
	"time"

	"loggia/gallery"
)

// Service is what the handlers need from the node.
type Service interface {
	// Names returns the cluster's names for the documents. It fails before bootstrap.
	Names() (Names, error)
	// Keys returns the public keys that tokens may be signed with, each a JWK.
	Keys() []json.RawMessage
	// Token issues a token for a grant. It returns an *Error, or ErrWrite if the leader must serve the grant.
	Token(ctx context.Context, g Grant) (Answer, error)
}

// Names are the cluster's names in tokens and documents.
type Names struct {
	Cluster  gallery.ClusterID
	Tenant   gallery.TenantID // the default one
	Issuer   string           // of access tokens
	Audience string           // of access tokens
}

// Grant is a well-formed token request.
type Grant struct {
	Type         string   // GrantClient or GrantExchange
	Tenant       string   // from the path; empty means any
	Client       string   // the client id
	Secret       string   // a client has either a secret or an assertion
	Assertion    string   // RFC 7523
	Audiences    []string // the valid audiences of the assertion
	SubjectToken string   // an external provider's ID token
	Write        bool     // this node is the leader and may write
}

// The grants.
const (
	GrantClient   = "client_credentials"
	GrantExchange = "urn:ietf:params:oauth:grant-type:token-exchange"
)

// Answer is an access token.
type Answer struct {
	Token           string
	Issued, Expires time.Time
}
