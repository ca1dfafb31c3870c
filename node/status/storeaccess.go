package status

import (
	"fmt"
	"slices"

	v1 "loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/printable"
	"loggia/node/health"
)

// accessProblems lists the faults of single nodes that a store's state does not show.
func accessProblems(v *state.View) (out []v1.Problem) {
	for _, s := range v.Stores("") {
		for _, a := range s.Access {
			n := v.Node(a.Node)
			if n == nil || !s.Readable() || !slices.Contains(s.Nodes, a.Node) {
				continue
			}
			add := func(kind *health.Kind, format, reason, advice string) {
				detail := gallery.ErrorText(fmt.Sprintf(format, printable.Node(n.Address, n.Region), reason))
				out = append(out, kind.New(v1.Problem{Subject: s.Path(), Store: s.Path(), Detail: detail, Advice: advice}, string(a.Node)))
			}
			mount := "Check that node's mount of " + s.Location + ", or its network link and credentials."
			switch {
			case !a.CanRead():
				add(health.ReadsFail, "node %s cannot read the store, although another node can: %s", a.Reads.Reason, mount)
				continue
			case a.Writes.Cause != "" && s.State == gallery.StoreOK:
				add(health.WritesFail, "node %s cannot write to the store, although another node can: %s", a.Writes.Reason, mount)
			}
			if a.Reads.Cause == gallery.CauseSlow {
				add(health.ReadsSlow, "the store is slow for node %s: %s", a.Reads.Reason,
					"Check the disks and the log of the server at "+s.Location+", and the network to it.")
			}
		}
	}
	return out
}
