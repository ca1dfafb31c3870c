package machine

import (
	"loggia/fsm/command"
	"loggia/gallery"
)

func downloadHold(e *entry, c *command.DownloadHold) (*none, error) {
	return nil, e.changeCluster(func(row *gallery.Cluster) error {
		row.DownloadsHeld = c.Held
		return nil
	})
}
