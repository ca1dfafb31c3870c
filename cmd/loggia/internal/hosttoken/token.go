// Package hosttoken is the text of a host's join token.
package hosttoken

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// Token holds all that a machine needs to become a host. Unlike a node's token it has whole CAs instead of a hash,
// because a load balancer does not send its CA. Without any, the system's apply.
type Token struct {
	Secret     string   `json:"secret"`
	Scope      []string `json:"scope"` // for early errors; the cluster enforces its own copy
	Addresses  []string `json:"addresses"`
	ClusterCAs string   `json:"clusterCAs,omitempty"` // in PEM; the host's file gets those of the time of its join
	OtherCAs   string   `json:"otherCAs,omitempty"`   // in PEM
}

const (
	prefix  = "loggia-host1."
	sumSize = 4
	maxSize = 128 << 10
	// MaxCAs limits Token.OtherCAs, in bytes.
	MaxCAs = 32 << 10
)

// Format returns a prefix and base64url of the content and its checksum, as for a node's token.
func (t Token) Format() string {
	body, _ := json.Marshal(t) // it holds only text
	sum := sha256.Sum256(body)
	return prefix + base64.RawURLEncoding.EncodeToString(append(body, sum[:sumSize]...))
}

// Parse reads the result of Format, which may have been quoted or wrapped. Its errors never include the text.
func Parse(file []byte) (t Token, _ error) {
	const advice = "use the output of loggia host join-token"
	text, ok := strings.CutPrefix(strings.Trim(string(bytes.Join(bytes.Fields(file), nil)), "\"'\x1a"), prefix)
	switch {
	case strings.HasPrefix(text, "loggia1."):
		return t, errors.New("is the join token of a node; " + advice)
	case !ok || len(text) > maxSize || strings.Contains(text, prefix):
		return t, fmt.Errorf("must hold only one token, which begins with %q and has at most %d KiB; %s", prefix, maxSize>>10, advice)
	}
	raw, err := base64.RawURLEncoding.DecodeString(text)
	body := raw[:max(0, len(raw)-sumSize)]
	if sum := sha256.Sum256(body); err != nil || !bytes.Equal(raw[len(body):], sum[:sumSize]) || json.Unmarshal(body, &t) != nil {
		return Token{}, errors.New("the token is incomplete or damaged; copy it again")
	}
	return t, nil
}
