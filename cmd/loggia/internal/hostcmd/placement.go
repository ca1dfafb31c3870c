package hostcmd

import (
	"cmp"
	"slices"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/workflow/connection"
)

func addPlacementFlags(cmd *cobra.Command) {
	cmd.Flags().String("region", "", "the region from which the host downloads (default: that of the node at its first address)")
	addAddressFlag(cmd, " (default: this command's, and the other nodes)")
}

// placement decides the region of a host, and the addresses in its file.
type placement struct {
	region string   // --region
	own    []string // --agent-address; if it is set, the rest is not

	known       []string // the command's addresses, and those of the other nodes
	nodes       []v1.NodeAddress
	firstRegion string // of the node at the first of known; empty for a load balancer
}

func newPlacement(cmd *cobra.Command, env *cli.Env, cl *client.Client) (p placement, err error) {
	f := cmd.Flags()
	p.region, _ = f.GetString("region")
	if f.Changed("agent-address") {
		p.own, err = agentAddresses(cmd)
		return p, err
	}
	found, _ := env.Conn.Fallbacks(cmd.Context(), cl) // the given addresses are enough
	p.known = slices.Concat(connection.NodeURLs(env.Conn.Addresses), found.Fallbacks)
	p.firstRegion = found.Region
	for _, node := range found.Remote {
		p.known = append(p.known, node.URL)
	}
	me, err := cl.Me(cmd.Context())
	if i := slices.IndexFunc(me.Nodes, func(n v1.NodeAddress) bool { return n.URL == p.known[0] }); i >= 0 {
		p.firstRegion = me.Nodes[i].Region // another node may have responded
	}
	p.nodes = me.Nodes
	return p, err
}

// hostRegion returns the region to record for a host: that of --region, or else that of the node at the first address.
func (p placement) hostRegion() string { return cmp.Or(p.region, p.firstRegion) }

// addresses returns the addresses for the configuration file of a host in a region. Those from --agent-address are used
// as they are. Otherwise, if the first known address is a node of another region, the nodes of the host's region are
// put before it, because an agent adopts the region of its first address.
func (p placement) addresses(region string, nodes []v1.NodeAddress) []string {
	if p.own != nil {
		return p.own
	}
	var home []string
	for _, node := range slices.Concat(nodes, p.nodes) {
		if node.Region == region && p.firstRegion != region && p.firstRegion != "" && !slices.Contains(home, node.URL) {
			home = append(home, node.URL)
		}
	}
	return append(home, slices.DeleteFunc(slices.Clone(p.known), func(a string) bool { return slices.Contains(home, a) })...)
}
