package output

import (
	"time"

	"loggia/cmd/loggia/workflow/replication"
)

// WarnIfStale warns once that the output may be out of date, unless age is 0.
func (p *Printer) WarnIfStale(age time.Duration) {
	if age > 0 && !p.warnedOfStaleState {
		p.warnedOfStaleState = true
		p.Warnf("%s, so this may be out of date", replication.StaleText(age))
	}
}
