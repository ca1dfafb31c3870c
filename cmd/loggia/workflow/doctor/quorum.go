package doctor

import (
	"context"
	"fmt"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/internal/printable"
)

// checkConsensus checks the cluster CA and the quorum.
func (d *doctor) checkConsensus(ctx context.Context, cl *client.Client, status v1.Status) {
	var reports []v1.NodeKeys
	d.fetch(ctx, "certificate", "cluster CA", func(ctx context.Context) error {
		keys, err := cl.ClusterKeys(ctx)
		if status.ClusterVersion > command.FirstReleasedVersion { // older nodes send no report
			reports = keys.Nodes
		}
		if len(keys.CAs) > 0 {
			d.checkExpiry("cluster CA", keys.CAs[0].Expires, caWarningDays, `Rotate it: see "loggia operator ca --help".`)
		}
		return err
	})
	d.fetch(ctx, "quorum", "cluster", func(ctx context.Context) error {
		peers, err := cl.RaftPeers(ctx)
		if err == nil {
			d.checkQuorum(status, peers.Value, reports)
		}
		return err
	})
}

// checkQuorum also looks at which nodes sent their key report, because gossip is slow to declare a node dead.
func (d *doctor) checkQuorum(status v1.Status, peers []v1.RaftPeer, reports []v1.NodeKeys) {
	down := map[string]bool{}
	for _, m := range status.Members {
		if m.Alive != "alive" && m.ID != status.Node {
			down[m.ID] = true
			d.add(Warning, "gossip", m.Address, fmt.Sprintf("node %s in %s is %s", m.ID, m.Region, printable.Dash(m.Alive)),
				"Start it, and open its gossip port for TCP and UDP. If it is gone for good: loggia members remove "+m.ID)
		}
	}
	for _, report := range reports {
		if report.Error != "" && !down[report.ID] {
			down[report.ID] = true
			d.add(Warning, "connection", report.Region, "node "+report.ID+" does not respond to its peers: "+report.Error,
				"Start it, and open its TLS port to the other nodes.")
		}
	}
	voters, alive := 0, 0
	for _, peer := range peers {
		if peer.Voter {
			voters++
			if !down[peer.ID] {
				alive++
			}
		}
	}
	quorum := voters/2 + 1
	detail := fmt.Sprintf("%d of %d voters are alive; writes need %d", alive, voters, quorum)
	switch {
	case status.Leader == "":
		d.add(Failed, "quorum", "cluster", "no leader: writes fail, and reads may be stale",
			`Start or reconnect a majority of the voters. If they are lost for good, see "loggia operator recover --help".`)
	case voters < 3:
		d.add(Warning, "quorum", "cluster", detail,
			"Run 3 voters to survive the loss of one: loggia members join-token --region REGION --seat voter")
	case alive <= quorum:
		d.add(Warning, "quorum", "cluster", detail, "Bring the missing voters back before you restart any other.")
	default:
		d.add(OK, "quorum", "cluster", detail, "")
	}
}
