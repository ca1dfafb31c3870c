package machine

import (
	"fmt"

	"loggia/fsm/command"
	"loggia/gallery"
)

// checkSupported refuses a cluster version whose apply rules this binary does not know. Continuing would let its
// state diverge even if it could decode every entry.
func checkSupported(version uint32) error {
	if version <= command.CurrentVersion {
		return nil
	}
	return &gallery.Error{Kind: gallery.ErrNotAllowed, Message: fmt.Sprintf(
		"the cluster has version %d, and this release of Loggia supports up to %d: install a newer release",
		version, command.CurrentVersion)}
}

// versionSetBy returns the cluster version that a command sets, or 0.
func versionSetBy(c command.Command) uint32 {
	switch c := c.(type) {
	case *command.ClusterInit:
		return c.Cluster.Version
	case *command.ClusterSetVersion:
		return c.Version
	}
	return 0
}
