package connection

import (
	"encoding/base64"
	"encoding/json"
	"strings"
	"sync"
	"time"
)

// identity remembers the principal as which a command started. The command keeps that principal, although other jobs of
// the same user may log in and out while it runs.
type identity struct {
	mu     sync.Mutex
	token  string // the newest token of that principal
	warned bool
}

// loginToken returns the saved login, or else a token of the service principal in the environment. After the first call,
// it returns only tokens of the same principal.
func (s *Settings) loginToken() (string, error) {
	if s.identity == nil {
		s.identity = &identity{}
	}
	own := s.identity
	own.mu.Lock()
	defer own.mu.Unlock()

	token, err := savedToken(NodeURLs(s.Addresses), time.Now())
	if own.token != "" && token != "" && claimsOf(token).Object != claimsOf(own.token).Object {
		if !own.warned && s.session.token == "" {
			own.warned = true
			s.Log.Warnf("another principal has logged in; this command keeps its own login until that expires")
		}
		token = ""
	}
	credentials := ServiceCredentialsFromEnv()
	samePrincipal := own.token == "" || s.session.token != "" || strings.EqualFold(credentials.ClientID, claimsOf(own.token).AppID)
	if token == "" && credentials.given() && !s.ignoreTokenVariable && samePrincipal {
		token, err = s.serviceToken(credentials)
	}

	if err == nil && token != "" {
		own.token = token
	}
	if err == nil {
		token = own.token
	}
	return token, err
}

// claims are the JWT claims that identify the principal of an access token.
type claims struct {
	Object string `json:"oid"`
	AppID  string `json:"appid"` // the client id of a service principal
}

// claimsOf reads an access token without verifying it. The result is empty for other tokens.
func claimsOf(token string) (c claims) {
	if parts := strings.Split(token, "."); len(parts) == 3 {
		payload, _ := base64.RawURLEncoding.DecodeString(parts[1])
		_ = json.Unmarshal(payload, &c)
	}
	return c
}
