package status

import (
	"slices"
	"time"

	v1 "loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/health"
)

// plainBackups reports the nodes that write plain backups while another one encrypts. Every backup has the same secrets,
// so the destinations do not matter.
func plainBackups(v *state.View, _ time.Time) (out []v1.Problem) {
	nodes := v.Nodes("")
	encrypting := slices.IndexFunc(nodes, func(n *gallery.Node) bool { return n.Health.Backups.Format == gallery.BackupEncrypted })
	if encrypting < 0 {
		return nil
	}
	for _, n := range nodes {
		if n.Health.Backups.Format == gallery.BackupPlain {
			out = append(out, health.BackupUnencrypted.New(v1.Problem{
				Subject: n.Address,
				Node:    n.Address,
				Region:  string(n.Region),
				Detail:  "the node writes unencrypted backups, while " + nodes[encrypting].Address + " encrypts the same secrets",
				Advice:  "Set backups.encryption.recipients on this node too, restart it, and delete its *.backup files.",
			}))
		}
	}
	return out
}
