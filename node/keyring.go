package node

import (
	"net/http"

	"loggia/gallery"
	"loggia/node/data/keyring"
)

func (n *Node) newKeyring() (*keyring.Keyring, error) {
	return keyring.New(keyring.Options{Self: n.id.Node, Region: n.id.Region, Config: n.config.Encryption, DataDir: n.config.Data,
		State: n.machine.View, Watched: n.machine.Watched, Report: n.proposer.Report, Fetch: n.peers.DataKey, Probe: n.peers.UsableKeys,
		Log: n.log.With("component", "encryption")})
}

// exportDataKey decides on the current state, so that a node that was just removed gets no key.
func (r *regional) exportDataKey(request *http.Request, domain gallery.Domain) ([]byte, error) {
	caller, err := peerOf(request)
	if err == nil {
		err = r.strong(request.Context())
	}
	if err != nil {
		return nil, err
	}
	return r.keys.Export(request.Context(), caller, domain)
}
