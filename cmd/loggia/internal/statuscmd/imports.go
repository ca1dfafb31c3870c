package statuscmd

import (
	"time"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/progress"
	"loggia/gallery"
)

// ImportBars returns a bar for each disk of a version that is being imported.
func ImportBars(s v1.VersionStatus) (bars []progress.Bar) {
	for _, i := range s.Imports {
		b := progress.Bar{
			Name:     i.Region,
			Done:     i.Done,
			Total:    i.Total,
			Rate:     i.Rate,
			ETA:      time.Duration(i.ETA * float64(time.Second)),
			Note:     "import: " + i.Step,
			KeepNote: true,
		}
		if i.LUN != gallery.LUNOS {
			b.Name += " disk " + describe.DiskName(i.LUN)
		}
		if i.LastError != "" {
			b.Note += " after: " + i.LastError
		}
		bars = append(bars, b)
	}
	return bars
}

// versionBars returns the progress of a version's imports or, once those have ended, of its replication.
func (v statusView) versionBars(s v1.VersionStatus) []progress.Bar {
	if len(s.Imports) > 0 {
		return ImportBars(s)
	}
	return v.bars(s.Regions)
}
