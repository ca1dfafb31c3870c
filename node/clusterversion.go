package node

import (
	"cmp"
	"context"

	"loggia/fsm/command"
)

// versionLimit is the highest cluster version that this node accepts a raise to.
func (n *Node) versionLimit() uint32 {
	return cmp.Or(uint32(n.config.Cluster.HoldVersion), command.CurrentVersion)
}

// warnOfLateHold logs a warning if the cluster version is, or turns out to be, above this node's hold.
func (n *Node) warnOfLateHold(ctx context.Context) error {
	for {
		view, watch := n.machine.Watched()
		if cluster := view.Cluster(); cluster != nil && cluster.Version > n.versionLimit() {
			n.log.Warn("cluster.hold_version is below the cluster version, which cannot be lowered",
				"hold_version", n.config.Cluster.HoldVersion, "cluster_version", cluster.Version)
			return nil
		}
		if watch.Wait(ctx) != nil {
			return nil
		}
	}
}
