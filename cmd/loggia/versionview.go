package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/display"
	"loggia/gallery"
	"loggia/internal/printable"
)

// maxListedNames limits the regions or versions that a table cell or a prompt lists.
const maxListedNames = 4

func versionName(v v1.Version) string { return v.Gallery + "/" + v.Image + "/" + v.Name }

// resolveVersion looks up a version, and says which one latest or a channel stands for.
func resolveVersion(ctx context.Context, cl *client.Client, n []string, region string, log io.Writer) (v1.Version, error) {
	v, err := cl.Version(ctx, n[0], n[1], n[2], region)
	if err == nil && invalidVersion(n[2]) {
		fmt.Fprintln(log, printable.Line(strings.Join(n, "/")+" is version "+v.Name))
	}
	return v, err
}

func versionTable(list ...v1.Version) table {
	t := table{head: []string{"VERSION", "STATE", "SIZE", "REGIONS", "LATEST IN", "CHANNELS", "DOWNLOADED", "PUBLISHED"}}
	for _, v := range list {
		var bytes int64
		for _, d := range v.Disks {
			bytes += d.Size
		}
		total := display.Size(bytes)
		if v.Encrypted {
			total += " (encrypted)"
		}
		latest := abbreviate(v.LatestIn)
		if len(v.LatestIn) > maxListedNames && len(v.LatestIn) == len(v.TargetRegions) {
			latest = "all"
		} else if latest == "" && (v.ExcludeFromLatest || v.Revocation != nil) {
			latest = "excluded"
		}
		t.add(versionName(v), display.Dash(versionStateText(v)), total, abbreviate(strings.Split(targetText(v.TargetRegions), ",")),
			display.Dash(latest), display.Dash(channelText(v)), lastDownload(v), display.Time(v.Published))
	}
	return t
}

func abbreviate(names []string) string {
	if len(names) > maxListedNames {
		return fmt.Sprintf("%s +%d", strings.Join(names[:maxListedNames-1], ","), len(names)-maxListedNames+1)
	}
	return strings.Join(names, ",")
}

func versionStateText(v v1.Version) string {
	if r := v.Revocation; r != nil {
		v.State = "Revoked (" + r.Reason + ")"
	}
	if q := v.Quarantine; q != nil {
		v.State += " (quarantined: " + q.Details + ")"
	}
	return v.State
}

// channelText lists a version's channels, with the regions of those that do not serve it in all its target regions.
func channelText(v v1.Version) string {
	var channels []string
	for _, channel := range v.Channels {
		if len(channel.Regions) < len(v.TargetRegions) {
			channel.Name += " (" + abbreviate(channel.Regions) + ")"
		}
		channels = append(channels, channel.Name)
	}
	return strings.Join(channels, ", ")
}

func lastDownload(v v1.Version) string {
	if !isResourceID(v.ID) { // consumers of a shared gallery are not told
		return "-"
	}
	return display.Ago(v.LastDownloaded, time.Now())
}

// showVersion prints the detail view. JSON and YAML hold only the version itself.
func (c *cli) showVersion(ctx context.Context, cl *client.Client, n []string, region string) error {
	v, err := cl.Version(ctx, n[0], n[1], n[2], region)
	if err != nil {
		return err
	}
	if !c.printsTables() {
		return c.print(v, table{})
	}
	t := versionDetails(v)
	t.detail("Signatures", signatureLines(ctx, cl, n[0], n[1], v.Name)...)
	if isResourceID(v.ID) {
		t.detail("Locks", lockLines(ctx, cl, v.ID)...)
	}
	t.detail("Id", v.ID)
	return c.printTable(t)
}

func versionDetails(v v1.Version) (t table) {
	t.detail("Version", versionName(v))
	t.detail("State", versionStateText(v))
	t.detail("Published", display.Time(v.Published))
	t.detail("Home region", v.Location)
	t.detail("Regions", strings.ReplaceAll(targetText(v.TargetRegions), ",", ", "))
	latest := cmp.Or(strings.Join(v.LatestIn, ", "), "no region")
	if v.ExcludeFromLatest {
		latest += " (excluded from latest)"
	}
	t.detail("Latest in", latest)
	var channels []string
	for _, channel := range v.Channels {
		channels = append(channels, channel.Name+" in "+strings.Join(channel.Regions, ", "))
	}
	t.detail("Channels", orNone(channels)...)
	if v.DownloadCount > 0 {
		t.detail("Downloads", fmt.Sprintf("%d, last at %s", v.DownloadCount, display.Time(v.LastDownloaded)))
	} else if isResourceID(v.ID) {
		t.detail("Downloads", "none")
	}
	end := endOfLifeText(v.EndOfLife)
	if v.BlockDeletionBeforeEOL && v.EndOfLife != nil && time.Now().Before(*v.EndOfLife) {
		end += "; deletion is blocked until then"
	}
	t.detail("End of life", end)
	t.detail("Tags", orNone(tagLines(v.Tags))...)
	for _, d := range v.Disks {
		lines := []string{fmt.Sprintf("%s, with %s of data", display.Size(d.Size), display.Size(d.Data)), "digest " + d.Root}
		if v.App != nil {
			lines[0] = display.Size(d.Size)
		}
		if d.SHA256 != "" {
			lines = append(lines, "SHA-256 "+d.SHA256)
		}
		t.detail(diskLabel(v, d.LUN), lines...)
	}
	for _, i := range v.Imports {
		t.detail(diskLabel(v, i.LUN), "not imported yet; see loggia status")
	}
	if a := v.App; a != nil {
		t.detail("Install", a.Install)
		t.detail("Update", cmp.Or(a.Update, "none (remove, then install)"))
		t.detail("Remove", a.Remove)
	}
	encryption := "none"
	if v.EncryptionSet != "" {
		encryption = "encryption set " + lastSegment(v.EncryptionSet)
	} else if v.Encrypted || slices.ContainsFunc(v.Disks, func(d v1.Disk) bool { return d.Encrypted }) {
		encryption = "encrypted disks"
	}
	t.detail("Encryption", encryption)
	return t
}

func diskLabel(v v1.Version, lun int) string {
	switch {
	case v.App != nil && lun == gallery.LUNConfig:
		return "Configuration"
	case v.App != nil:
		return "Package"
	case lun == gallery.LUNOS:
		return "OS disk"
	}
	return fmt.Sprint("Data disk ", lun)
}

func signatureLines(ctx context.Context, cl *client.Client, g, image, version string) (lines []string) {
	signatures, err := cl.Signatures(ctx, g, image, version)
	if err != nil {
		return []string{unknownBecause(err)}
	}
	for _, s := range signatures.Value {
		lines = append(lines, fmt.Sprintf("%s, key %s", s.ID, display.Dash(s.Key)))
	}
	if len(lines) > 0 {
		lines = append(lines, "(not verified here; see loggia signature verify)")
	}
	return orNone(lines)
}

// lockLines lists the locks on a resource and on what contains it.
func lockLines(ctx context.Context, cl *client.Client, id string) (lines []string) {
	locks, err := client.ARMList[managementLock](ctx, cl, client.ARMRequest{Path: id + locksPath, APIVersion: lockAPIVersion})
	if err != nil {
		return []string{unknownBecause(err)}
	}
	for _, l := range locks {
		lines = append(lines, strings.TrimSuffix(fmt.Sprintf("%s (%s on %s): %s", l.Name, l.Properties.Level,
			shortResource(strings.TrimSuffix(l.ID, locksPath+"/"+l.Name)), l.Properties.Notes), ": "))
	}
	return orNone(lines)
}

// unknownBecause stands in for a part of a detail view that could not be read.
func unknownBecause(err error) string {
	if errors.Is(err, gallery.ErrForbidden) {
		return "unknown (you may not read them)"
	}
	return "unknown (" + err.Error() + ")"
}
