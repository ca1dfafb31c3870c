package recovery

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"loggia/cluster/port"
	"loggia/gallery"
)

// askTimeout limits the wait for the members of a plan. Lost ones usually stay silent.
const askTimeout = 5 * time.Second

// CheckLeaderless dials the members of a plan, and the voters that the previous recovery has removed. It returns
// gallery.ErrNotAllowed if one of them responds and has a leader, because the recovery would then split
// a working cluster.
func (s *Survivor) CheckLeaderless(ctx context.Context, network port.Network, p Plan) error {
	bounded, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	client := s.client()
	client.Network = network
	running := make([]string, len(p.Members)+len(s.previous.Former))
	var calls sync.WaitGroup
	for i, address := range s.previous.Former {
		calls.Go(func() {
			if hasLeader, _ := client.HasLeader(bounded, "", address); hasLeader { // silence is the usual response
				running[len(p.Members)+i] = address
				cancel()
			}
		})
	}
	for i, m := range p.Members {
		calls.Go(func() {
			hasLeader, err := client.HasLeader(bounded, m.ID, m.Address)
			// Below the floor, the member may run a release that cannot be asked.
			unknown := err != nil && p.RaisesVersionFrom != 0 && m.ID != s.id.Node && network.Accepts(bounded, m.Address)
			if hasLeader || unknown {
				running[i] = fmt.Sprintf("%s (%s)", m.Address, m.Region)
				cancel()
			}
		})
	}
	calls.Wait()
	running = slices.DeleteFunc(running, func(name string) bool { return name == "" })
	if len(running) == 0 {
		return ctx.Err()
	}
	advice := "Start this node again, and run `loggia doctor` against that one. To give that cluster up, stop its nodes. " +
		"With --force, it keeps running unless this node is one of its voters and has all of its changes"
	if p.RaisesVersionFrom != 0 {
		return &gallery.Error{Kind: gallery.ErrNotAllowed, Message: fmt.Sprintf("a node still runs at %s, and a recovery could create "+
			"a second cluster. Stop it first. An upgrade needs no recovery: stop all nodes, and start them all with this release",
			strings.Join(running, ", "))}
	}
	if p.NewSecrets != nil { // the two clusters share no secret, so neither can stop or report the other
		advice = "Stop all nodes that you control. Add --force only if the rest are stolen, because they keep running " +
			"with the old secrets, and no problem reports them"
	}
	return &gallery.Error{
		Kind: gallery.ErrNotAllowed,
		Message: fmt.Sprintf("the cluster still has a leader, according to %s, and a recovery would create a second one. %s",
			strings.Join(running, ", "), advice),
	}
}
