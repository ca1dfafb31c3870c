package machine

import (
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

func downloadReport(e *entry, c *command.DownloadReport) (*none, error) {
	for _, d := range c.Entries {
		version, row := e.Version(d.Version), e.Downloads(d.Version)
		if deleted := e.DeletedVersion(d.Version); deleted != nil {
			version = &deleted.Version
		}
		if version == nil || !version.Created.Equal(d.Published) || row.Batch == c.Batch {
			continue
		}
		row.Version, row.Batch, row.Count = version.Ref, c.Batch, row.Count+int64(d.Count)
		if d.Last.After(row.Last) {
			row.Last = d.Last.UTC()
		}
		if row.Last.IsZero() || row.Last.After(e.Now()) { // a node's clock can be ahead
			row.Last = e.Now()
		}
		state.Put(e.Tx, &row)
	}
	return nil, nil
}

// dropDownloads deletes the download count of a deleted version, unless the version can still be restored.
func dropDownloads(tx *state.Tx, ref gallery.VersionRef) {
	if row := tx.Downloads(ref); !row.Last.IsZero() && tx.DeletedVersion(ref) == nil {
		state.Delete(tx, &row)
	}
}
