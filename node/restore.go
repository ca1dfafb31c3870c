package node

import (
	"fmt"
	"io"
	"log/slog"

	"loggia/gallery"
	"loggia/internal/feature"
	"loggia/node/config"
	"loggia/node/recovery"
)

// RestoreHeld is Restore for a cluster that serves no downloads until an operator resumes them. It raises the cluster
// version to one that has this hold, and returns gallery.ErrInvalid if the options forbid that.
func RestoreHeld(o config.Options, version string, from io.Reader, log *slog.Logger) (recovery.Restored, error) {
	if limit := o.Cluster.HoldVersion; limit != 0 && limit < feature.DownloadHold {
		return recovery.Restored{}, &gallery.Error{Kind: gallery.ErrInvalid, Field: "cluster.hold_version",
			Message: fmt.Sprintf("%d: holding downloads needs cluster version %d; remove the setting, or keep hosts out with a firewall",
				limit, feature.DownloadHold)}
	}
	return recovery.RestoreHeld(local(o, version, log), from)
}
