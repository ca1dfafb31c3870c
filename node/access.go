package node

import (
	"context"
	"net"
	"net/url"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/outgoing"
	"loggia/node/auth/access"
	"loggia/node/auth/tokens"
	"loggia/node/raftclient"
)

// access builds the components that authenticate callers and check their permissions.
func (n *Node) access(current *raftclient.Reads) (access.Rights, *tokens.Service) {
	rows := func() access.View { return n.machine.View() }
	log := n.log.With("component", "access")
	settle := func(ctx context.Context) { _, _, _ = current.Barrier(ctx, "default") } // without a leader, the local state is used
	proxy, _ := outgoing.ParseProxy(n.config.Issuers.Proxy, n.config.Issuers.NoProxy) // checked by config.Options.Validate
	issuing := tokens.New(tokens.Options{State: func() tokens.View { return rows() }, Settle: settle, Secret: n.id.Secret, Create: n.createPrincipal, Now: time.Now, Logger: log,
		Reports: n.proposer, Proxy: proxy})
	a := access.New(access.Options{State: rows, Tokens: issuing, Settle: settle, Now: time.Now, Log: log})
	return access.Rights{Access: a, Names: access.Names{State: rows}}, issuing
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

// createPrincipal creates a user of an external OIDC provider at their first login. It runs on the leader.
func (n *Node) createPrincipal(ctx context.Context, p gallery.Principal) error {
	res, err := n.proposer.Propose(ctx, command.Header{Principal: "issuer " + string(p.External.Issuer), Time: time.Now()},
		&command.PrincipalPut{Principal: p, If: command.Precondition{Absent: true}})
	if err != nil {
		return err
	}
	return res.Failure()
}

// rotator returns the leader task that rotates the token signing keys.
func (n *Node) rotator() *tokens.Rotator {
	propose := func(ctx context.Context, c command.Command) error {
		res, err := n.proposer.Propose(ctx, command.Header{Principal: "keys", Time: time.Now()}, c)
		if err != nil {
			return err
		}
		return res.Failure()
	}
	return &tokens.Rotator{Watched: n.machine.Watched, Propose: propose, Secret: n.id.Secret, Now: time.Now, Log: n.log.With("component", "keys")}
}

func (n *Node) newSigningKey() (gallery.SigningKey, error) {
	return tokens.NewSigningKey(n.id.Secret, time.Now())
}
