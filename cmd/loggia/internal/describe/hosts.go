package describe

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/output"
	"loggia/internal/hostreport"
	"loggia/internal/printable"
)

// HostCounts summarizes hosts in one line, such as "5 hosts: 3 ready, 1 failed, 1 offline".
func HostCounts(c v1.HostCounts) string {
	switch c.Total {
	case 0:
		return "no hosts"
	case 1:
		return "1 host: " + hostStates(c)
	}
	return printable.Count(c.Total, "host") + ": " + hostStates(c)
}

func hostStates(c v1.HostCounts) string {
	var parts []string
	for _, count := range []struct {
		n    int
		what string
	}{
		{c.Ready, v1.HostReady}, {c.Updating, v1.HostUpdating}, {c.Failed, v1.HostFailed}, {c.Offline, v1.HostOffline},
		{c.New, v1.HostNew}, {c.Revoked, "with a revoked version"}, {c.Duplicate, "with a shared credential"},
		{c.Pinned, "pinned"}, {c.Away, "downloading from another region"},
	} {
		if count.what == v1.HostReady && c.AwaitingRollout > 0 {
			count.what += fmt.Sprintf(" (%d on the old version, not reached by a rollout yet)", c.AwaitingRollout)
		}
		if count.n > 0 {
			parts = append(parts, fmt.Sprint(count.n, " ", count.what))
		}
	}
	return strings.Join(parts, ", ")
}

// HostFailure says why a host has failed on a name. Of a check's output, it has only the verdict.
func HostFailure(i v1.HostImage) string {
	return cmp.Or(i.Obstacle, hostreport.Summary(i.Error), "it has not withdrawn a revoked version that it holds under another name")
}

// WarnOfFailingHosts says so if hosts or a rollout have failed on a version. It ignores errors, since the caller may not be
// allowed to count hosts.
func WarnOfFailingHosts(ctx context.Context, ui *output.Printer, cl *client.Client, galleryName, image, version string) {
	holders, _ := cl.VersionHolders(ctx, galleryName, image, version)
	warnOfHolders(ui, holders, galleryName+"/"+image, version)
}

func warnOfHolders(ui *output.Printer, holders v1.Holders, image, version string) {
	if holders.Warning != "" {
		ui.Warn(holders.Warning)
	}
}
