package describe

import (
	"fmt"
	"strings"

	v1 "loggia/api/v1"
)

// HostCounts summarizes hosts in one line, such as "5 hosts: 3 ready, 1 failed, 1 offline".
func HostCounts(c v1.HostCounts) string {
	switch c.Total {
	case 0:
		return "no hosts"
	case 1:
		return "1 host: " + hostStates(c)
	}
	return fmt.Sprintf("%d hosts: %s", c.Total, hostStates(c))
}

func hostStates(c v1.HostCounts) string {
	var parts []string
	for _, count := range []struct {
		n    int
		what string
	}{
		{c.Ready, v1.HostReady}, {c.Updating, v1.HostUpdating}, {c.Failed, v1.HostFailed}, {c.Offline, v1.HostOffline},
		{c.New, v1.HostNew}, {c.Revoked, "with a revoked version"}, {c.Duplicate, "with a shared credential"},
	} {
		if count.n > 0 {
			parts = append(parts, fmt.Sprint(count.n, " ", count.what))
		}
	}
	return strings.Join(parts, ", ")
}
