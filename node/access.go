package node

import (
	"net"
	"net/url"

	"loggia/internal/outgoing"
	"loggia/internal/steady"
	"loggia/node/auth/access"
	"loggia/node/auth/tokens"
)

// access builds the components that authenticate callers and check their permissions.
func (n *Node) access() (access.Rights, *tokens.Service) {
	rows := func() access.View { return n.machine.View() }
	proxy, _ := outgoing.ParseProxy(n.config.Issuers.Proxy, n.config.Issuers.NoProxy) // checked by config.Options.Validate
	issuer := tokens.New(tokens.Options{
		State:   func() tokens.View { return n.machine.View() },
		Reads:   n.reads,
		Writer:  n.proposer,
		Reports: n.proposer,
		Secret:  n.id.Secret,
		Proxy:   proxy,
		Clock:   steady.System{},
		Logger:  n.logger("access"),
	})
	checks := access.New(access.Options{
		State:  rows,
		Reads:  n.reads,
		Tokens: issuer,
		Clock:  steady.System{},
		Log:    n.logger("access"),
	})
	return access.Rights{Access: checks, Names: access.Names{State: rows}}, issuer
}

// ownOrigin reports whether an origin names this node: it is the configured URL, or its host is in a certificate.
func (n *Node) ownOrigin(origin string) bool {
	if n.config.API.URL != "" && origin == n.config.API.URL {
		return true
	}
	u, err := url.Parse(origin)
	if err != nil || u.Scheme != "https" {
		return false
	}
	host := u.Host
	if h, _, err := net.SplitHostPort(u.Host); err == nil {
		host = h
	}
	return n.hasHost(host)
}

// rotator returns the leader task that rotates the token signing keys.
func (n *Node) rotator() *tokens.Rotator {
	return &tokens.Rotator{State: n.machine, Writer: n.proposer, Secret: n.id.Secret, Log: n.logger("keys")}
}
