package machine

import (
	"loggia/fsm/command"
	"loggia/gallery"
)

func clusterSetKeys(e *entry, c *command.ClusterSetKeys) (*none, error) {
	return nil, changeCluster(e.Tx, func(row *gallery.Cluster) error {
		keys := c.Keys
		if keys.Serial != row.CurrentKeys().Serial+1 {
			return fail(gallery.ErrConflict, "", "another rotation step ran at the same time; check the status and retry")
		}
		row.Keys, row.CACert, row.CAKey = &keys, keys.CA.Active.Cert, keys.CA.Active.Key
		return nil
	})
}
