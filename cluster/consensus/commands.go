package consensus

import "github.com/hashicorp/raft"

// OldestCommand returns the first command in the log on disk, or nil if there is none. It may be uncommitted.
func (n *Node) OldestCommand() ([]byte, error) {
	first, err := n.stores.FirstIndex()
	if err != nil || first == 0 {
		return nil, err
	}
	last, err := n.stores.LastIndex()
	for index := first; index <= last && err == nil; index++ {
		var entry raft.Log
		if err = n.stores.GetLog(index, &entry); err == nil && entry.Type == raft.LogCommand {
			return entry.Data, nil
		}
	}
	return nil, err
}
