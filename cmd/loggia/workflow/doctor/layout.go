package doctor

import (
	"fmt"
	"maps"
	"slices"

	v1 "loggia/api/v1"
)

// checkLayout names each region whose loss would leave the other regions without a quorum. It counts the votes of the
// Raft configuration, because a node that waits for its promotion does not help.
func (d *doctor) checkLayout(peers []v1.RaftPeer) {
	votes := map[string]int{}
	regions := map[string]bool{}
	total := 0
	for _, p := range peers {
		if p.Region != "" { // a node that is being removed has none
			regions[p.Region] = true
		}
		if p.Voter {
			votes[p.Region]++
			total++
		}
	}
	if len(regions) < 2 {
		return
	}

	remedy := `Voters are added in pairs, with "loggia operator raft promote NODE" or "loggia members join-token --seat voter".`
	if len(regions) == 2 {
		remedy = `Run as many voters in one region as in the other, and a witness at a third site: "loggia init --witness".`
	}
	for _, region := range slices.Sorted(maps.Keys(regions)) {
		if 2*votes[region] >= total {
			d.add(Warning, "layout", region,
				fmt.Sprintf("writes stop in all regions if %s is lost: it has %d of %d voters", region, votes[region], total),
				"Give each region less than half of the voters. "+remedy)
		}
	}
}
