package gossip

import (
	"bytes"
	"errors"

	"github.com/hashicorp/memberlist"
)

// startFilter drops the messages about this node's previous process until memberlist has started. Peers repeat them.
//
// memberlist listens before it marks its own node as alive. If it refutes such a message just then, it discards that mark
// as outdated. It later forgets its own node, and panics in UpdateNode and Leave.
type startFilter struct {
	name    string
	meta    []byte // of this process, with its start time
	created <-chan struct{}
}

var errStarting = errors.New("it describes another process, and this one is still starting")

// NotifyAlive implements memberlist.AliveDelegate.
func (f startFilter) NotifyAlive(n *memberlist.Node) error {
	select {
	case <-f.created:
	default:
		if n.Name == f.name && !bytes.Equal(n.Meta, f.meta) {
			return errStarting
		}
	}
	return nil
}
