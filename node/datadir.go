package node

import (
	"loggia/node/config"
	"loggia/node/member"
)

// withPendingBootstrap turns cluster.bootstrap on if loggia init prepared the data directory for a new cluster.
func withPendingBootstrap(o config.Options) config.Options {
	o.Cluster.Bootstrap = o.Cluster.Bootstrap || len(o.Cluster.Join) == 0 && member.Dir(o.Data).BootstrapPending()
	return o
}
