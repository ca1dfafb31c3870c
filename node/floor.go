package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"loggia/api/peer"
	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/node/health"
)

const floorPollInterval = 2 * time.Second

// floor enforces command.FloorVersion. Below it, a node takes part in Raft only with nodes that have the same floor, and
// serves only what an operator needs to get the cluster version raised.
type floor struct {
	n       *Node
	awaited atomic.Value // string: the members that did not respond to the last poll
}

// reached is false both below the floor and while the node has no state.
func (f *floor) reached() bool { return f.n.clusterVersion() >= command.FloorVersion }

// below reports whether the node has a state that is too old to serve.
func (f *floor) below() bool {
	version := f.n.clusterVersion()
	return version > 0 && version < command.FloorVersion
}

// refusal returns why the node does not serve its state, or nil.
func (f *floor) refusal() error {
	if !f.below() {
		return nil
	}
	message := fmt.Sprintf("the cluster has version %d, and this release serves from version %d. The version rises once "+
		"all members run this release", f.n.clusterVersion(), command.FloorVersion)
	if awaited, _ := f.awaited.Load().(string); awaited != "" {
		message += fmt.Sprintf(". Waiting for %s: upgrade and start each, or run `loggia members remove` for one that is lost", awaited)
	}
	return &gallery.Error{Kind: gallery.ErrUnavailable, Message: message}
}

// Problems implements health.Source.
func (f *floor) Problems() []v1.Problem {
	if err := f.refusal(); err != nil {
		return []v1.Problem{f.n.problem(health.UpgradePending, err.Error(), "Upgrade and start all members, or remove the lost ones.")}
	}
	return nil
}

// after delays a loop until the cluster version has reached the floor.
func (f *floor) after(loop func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for {
			v, watch := f.n.machine.Watched()
			if c := v.Cluster(); c != nil && c.Version >= command.FloorVersion {
				return loop(ctx)
			}
			if watch.Wait(ctx) != nil {
				return nil
			}
		}
	}
}

// admitRaftPeer keeps this node from asking an earlier release for its vote. As that node's leader, it would stall a
// cluster that is still serving.
func (f *floor) admitRaftPeer(ctx context.Context, id gallery.NodeID) error {
	if f.reached() {
		return nil
	}
	versions, err := f.n.peers.Versions(ctx, id)
	if err == nil && versions.Floor < command.FloorVersion {
		return fmt.Errorf("node %s runs an earlier release, and this node's state is below cluster version %d", id, command.FloorVersion)
	}
	return err
}

// checkAtStart refuses a rolling upgrade from below the floor before the node gossips or serves.
func (f *floor) checkAtStart(ctx context.Context) error {
	if f.reached() {
		return nil
	}
	earlier, newest := f.poll(ctx)
	// A state that was not resumed may be far behind the node's log.
	if f.below() && f.n.raft.raft.Resumed() || earlier != "" && newest < command.FloorVersion {
		return f.obstacle(earlier)
	}
	return nil
}

// watch polls the members until the floor is reached. It stops the node for an obstacle that the start could not see.
func (f *floor) watch(ctx context.Context) error {
	for backoff.Sleep(ctx, floorPollInterval) == nil && !f.reached() {
		earlier, _ := f.poll(ctx)
		// The barrier tells a cluster below the floor from a new node that is replaying the old part of the log.
		if err := f.obstacle(earlier); err != nil && f.n.reads.Confirm(ctx) && f.below() {
			f.n.die(err)
			return nil
		}
	}
	return nil
}

// obstacle returns why this node must not run if its cluster is below the floor. earlier is a result of poll.
func (f *floor) obstacle(earlier string) error {
	if earlier == "" {
		return checkHold(f.n.config.Cluster.HoldVersion)
	}
	return fmt.Errorf("refusing a rolling upgrade: the cluster is below version %[1]d, which this release needs, and an earlier "+
		"release still runs at %[2]s. Either start this node with its former release again, and first upgrade node by node to %[3]s, "+
		"until `loggia status` shows cluster version %[1]d. Or stop all nodes, and start them all with this release",
		command.FloorVersion, earlier, command.FloorRelease)
}

// checkHold refuses a hold that would keep a cluster below the floor.
func checkHold(hold int) error {
	if hold == 0 || hold >= command.FloorVersion {
		return nil
	}
	return &gallery.Error{Kind: gallery.ErrInvalid, Field: "cluster.hold_version", Message: fmt.Sprintf(
		"%d: this release serves from cluster version %d; remove the setting, or use release %s to stay below that",
		hold, command.FloorVersion, command.FloorRelease)}
}

// poll asks the other members for their versions, and records the silent ones. It returns the address of a member that
// runs an earlier release, if there is one, and the newest cluster version that this member accepts.
func (f *floor) poll(ctx context.Context) (earlier string, newest uint32) {
	ctx, cancel := context.WithTimeout(ctx, f.n.dialTimeout())
	defer cancel()
	members := f.otherMembers()
	versions := make([]peer.Versions, len(members))
	errs := make([]error, len(members))
	var calls sync.WaitGroup
	for i, id := range members {
		calls.Go(func() { versions[i], errs[i] = f.n.peers.Versions(ctx, id) })
	}
	calls.Wait()

	var awaited []string
	for i, id := range members {
		address, _ := f.n.address(string(id))
		if errs[i] == nil && versions[i].Floor >= command.FloorVersion {
			continue
		}
		awaited = append(awaited, cmp.Or(address, string(id)))
		if errs[i] == nil {
			earlier, newest = address, versions[i].Newest
		}
	}
	f.awaited.Store(strings.Join(awaited, ", "))
	return earlier, newest
}

// otherMembers falls back on the Raft configuration, because a node may start without a state.
func (f *floor) otherMembers() (ids []gallery.NodeID) {
	for _, row := range f.n.machine.View().Nodes("") {
		ids = append(ids, row.ID)
	}
	if len(ids) == 0 {
		servers, _ := f.n.raft.servers() // fails only during shutdown
		for _, s := range servers {
			ids = append(ids, gallery.NodeID(s.ID))
		}
	}
	return slices.DeleteFunc(ids, func(id gallery.NodeID) bool { return id == f.n.id.Node })
}
