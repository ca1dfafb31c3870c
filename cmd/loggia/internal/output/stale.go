package output

import (
	"fmt"
	"time"

	"loggia/internal/textinput"
)

// StaleText returns the message that the connected node has no leader, and that its cluster state has the given age.
func StaleText(age time.Duration) string {
	return fmt.Sprintf("the connected node has no leader; its state is %s old", textinput.FormatDuration(age.Round(time.Second)))
}

// WarnIfStale warns once that the output may be out of date, unless age is 0.
func (p *Printer) WarnIfStale(age time.Duration) {
	if age > 0 && !p.warnedOfStaleState {
		p.warnedOfStaleState = true
		p.Warnf("%s, so this may be out of date", StaleText(age))
	}
}
