package node

import (
	"strings"
	"time"

	"loggia/api/console"
	"loggia/gallery"
	"loggia/internal/outgoing"
	"loggia/node/auth/access"
	"loggia/node/consoleview"
	"loggia/node/service"
	"loggia/node/status"
)

func (n *Node) newConsole(svc service.Services, who *access.Access, board *status.Board) (*console.Console, error) {
	proxy, err := outgoing.ParseProxy(n.config.Issuers.Proxy, n.config.Issuers.NoProxy)
	if err != nil {
		return nil, err
	}
	return console.New(console.Options{Node: n.id.Node, Secret: n.id.Secret, Verifier: who, Issuer: n.issuerNamed, Proxy: proxy,
		Views: consoleview.Views{State: n.machine, Reads: svc.Reads, Roles: svc.Roles, Definitions: svc.Galleries,
			Sharing: svc.Sharing, Hosts: svc.Hosts, Access: who, Board: board},
		Now: time.Now, Log: n.log.With("component", "console")})
}

func (n *Node) issuerNamed(name string) *gallery.Issuer {
	for _, issuer := range n.machine.View().Issuers() {
		if strings.EqualFold(issuer.Name, name) {
			return issuer
		}
	}
	return nil
}
