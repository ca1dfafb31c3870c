package doctor

import (
	"context"
	"fmt"
	"time"

	"loggia/api/client"
	"loggia/api/v1"
)

// checkClusterTime compares cluster time, which sets all deadlines, with this machine's clock. The status may be
// several requests old, so a small offset is not reported.
func (d *doctor) checkClusterTime(_ context.Context, _ *client.Client, status v1.Status) {
	if status.ClusterTime.IsZero() { // an older release
		return
	}
	const advice = "Fix the clocks that are wrong, then run: loggia operator expiry resume"
	offset, shown := time.Until(status.ClusterTime).Round(time.Second), status.ClusterTime.UTC().Format(time.RFC3339)
	switch {
	case offset > 5*time.Minute:
		d.add(Failed, "clock", "cluster time", fmt.Sprintf("%s is %v ahead of this machine: URLs outlive their lifetime", shown, offset), advice)
	case offset < -5*time.Minute:
		d.add(Warning, "clock", "cluster time", fmt.Sprintf("%s is %v behind this machine", shown, -offset), advice)
	default:
		d.add(OK, "clock", "cluster time", shown, "")
	}
}
