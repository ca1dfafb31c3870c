package node

import (
	"loggia/api/console"
	"loggia/internal/outgoing"
	"loggia/internal/steady"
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
	return console.New(console.Options{Node: n.id.Node, Secret: n.id.Secret, Verifier: who, Proxy: proxy,
		Views: consoleview.Views{State: n.machine, Reads: svc.Reads, Roles: svc.Roles, Definitions: svc.Galleries,
			Sharing: svc.Sharing, Hosts: svc.Hosts, Access: who, Board: board},
		Clock: steady.System{}, Log: n.log.With("component", "console")})
}
