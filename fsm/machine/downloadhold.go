package machine

import (
	"loggia/fsm/command"
	"loggia/gallery"
)

func downloadHold(e *entry, c *command.DownloadHold) (*none, error) {
	return nil, changeCluster(e.Tx, func(row *gallery.Cluster) error {
		row.DownloadsHeld = c.Held
		return nil
	})
}
