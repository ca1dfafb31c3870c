// Package describe builds the tables and detail views that several commands print.
package describe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/arm"
	"loggia/cmd/loggia/workflow/param"
	"loggia/gallery"
	"loggia/internal/printable"
)

// maxListedNames limits the regions or versions that a table cell or a prompt lists.
const maxListedNames = 4

// maxStateWidth limits a table's state with its reason. The detail view has the whole text.
const maxStateWidth = 48

func VersionName(v v1.Version) string { return v.Gallery + "/" + v.Image + "/" + v.Name }

// VersionTable lists versions of one image. If the table is too wide, it omits the gallery and image before it wraps.
func VersionTable(list ...v1.Version) output.Table {
	t := output.Table{Head: []string{"VERSION", "STATE", "SIZE", "REGIONS", "LATEST IN", "CHANNELS", "DOWNLOADED", "PUBLISHED"}}
	for _, v := range list {
		total := printable.Size(totalSize(v))
		if v.Encrypted {
			total += " (encrypted)"
		}
		latest := Abbreviate(v.LatestIn)
		if len(v.LatestIn) > 1 && len(v.LatestIn) == len(v.TargetRegions) {
			latest = "all"
		} else if latest == "" && (v.ExcludedEverywhere() || v.SkippedByLatest || v.Revocation != nil) {
			latest = "excluded"
		}
		if v.Outage != nil { // the state is then the widest column, and the one that matters
			t.Secondary = []string{"PUBLISHED", "DOWNLOADED"}
		}
		published := printable.Time(v.Published)
		t.Add(VersionName(v), stateCell(v), total, regionsCell(v), printable.Dash(latest), printable.Dash(ChannelText(v)),
			lastDownload(v), published[:min(len(published), len("2006-01-02 15:04"))])
	}
	if !t.Fits() { // always for a shared gallery, whose name has an id
		for i, v := range list {
			t.Rows[i][0] = v.Name
		}
	}
	return t
}

// VersionOverview lists versions of several images. It has fewer columns than VersionTable, to leave room for the names.
func VersionOverview(list ...v1.Version) output.Table {
	t := output.Table{Head: []string{"VERSION", "STATE", "SIZE", "REGIONS", "CHANNELS", "PUBLISHED"},
		Secondary: []string{"REGIONS"}}
	for _, v := range list {
		if len(v.LatestIn) > 0 {
			v.Channels = append(slices.Clip(v.Channels), v1.VersionChannel{Name: "latest", Regions: v.LatestIn})
		}
		date, _, _ := strings.Cut(printable.Time(v.Published), " ")
		t.Add(VersionName(v), stateCell(v), printable.Size(totalSize(v)), regionsCell(v), printable.Dash(ChannelText(v)), date)
	}
	return t
}

func stateCell(v v1.Version) string {
	v.State = StateWithOutage(v.State, v.Outage)
	if v.FailedRollout != "" {
		v.State += " (rollout failed)"
	}
	return printable.Dash(printable.Clip(versionStateText(v), maxStateWidth))
}

func regionsCell(v v1.Version) string {
	return Abbreviate(strings.Split(TargetText(v.TargetRegions), ","))
}

func totalSize(v v1.Version) (bytes int64) {
	for _, d := range v.Disks {
		bytes += d.Size
	}
	return bytes
}

// Abbreviate joins names for a table cell, and counts those that do not fit.
func Abbreviate(names []string) string {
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

// ChannelText lists a version's channels, with the regions of those that do not serve it in all its target regions.
func ChannelText(v v1.Version) string {
	var channels []string
	for _, channel := range v.Channels {
		if len(channel.Regions) < len(v.TargetRegions) {
			channel.Name += " (" + Abbreviate(channel.Regions) + ")"
		}
		channels = append(channels, channel.Name)
	}
	return strings.Join(channels, ", ")
}

func lastDownload(v v1.Version) string {
	if !arm.IsResourceID(v.ID) { // consumers of a shared gallery are not told
		return "-"
	}
	return printable.Ago(v.LastDownloaded, time.Now())
}

// ShowVersion prints the detail view. JSON and YAML hold only the version itself.
func ShowVersion(ctx context.Context, ui *output.Printer, cl *client.Client, n []string, region string) error {
	v, err := cl.Version(ctx, n[0], n[1], n[2], region)
	if err != nil {
		return err
	}
	if !ui.PrintsTables() {
		return ui.Print(v, output.Table{})
	}
	holders, _ := cl.VersionHolders(ctx, n[0], n[1], v.Name) // the caller may not be allowed to count hosts
	defer warnOfHolders(ui, holders, n[0]+"/"+n[1], v.Name)
	t := versionDetails(v)
	if v.FailedRollout != "" {
		t.Detail("Rollout", "failed on "+v.FailedRollout)
	}
	if holders.Passed > 0 {
		t.Detail("Check", fmt.Sprintf("passed on %d of its hosts", holders.Passed))
	}
	t.Detail("Signatures", signatureLines(ctx, cl, n[0], n[1], v.Name)...)
	if lines := bootHintLines(ctx, cl, n[0], n[1], v.Name); len(lines) > 0 {
		t.Detail("Boot hints", lines...)
	}
	if arm.IsResourceID(v.ID) {
		t.Detail("Locks", lockLines(ctx, cl, v.ID)...)
	}
	t.Detail("Id", v.ID)
	return ui.PrintTable(t)
}

// TimeAndAuthor says when and by whom something was done. It shows the author's id only if the name is unknown.
func TimeAndAuthor(t time.Time, name, id string) string {
	return strings.TrimSuffix(printable.Time(t)+" by "+cmp.Or(name, id), " by ")
}

func versionDetails(v v1.Version) (t output.Table) {
	t.Detail("Version", VersionName(v))
	v.State = StateWithOutage(v.State, v.Outage)
	t.Detail("State", versionStateText(v))
	if o := v.Outage; o != nil {
		t.Detail("Outage", o.Cause, "the version is "+ServedBy(o))
	}

	t.Detail("Published", TimeAndAuthor(v.Published, v.PublishedByName, v.PublishedBy))
	if r := v.Revocation; r != nil && r.By != "" {
		t.Detail("Revoked", TimeAndAuthor(r.Time, r.ByName, r.By))
	}
	t.Detail("Home region", v.Location)
	t.Detail("Regions", strings.ReplaceAll(TargetText(v.TargetRegions), ",", ", "))
	latest := cmp.Or(strings.Join(v.LatestIn, ", "), "no region")
	switch {
	case v.ExcludedEverywhere():
		latest += " (excluded from latest)"
	case slices.ContainsFunc(v.TargetRegions, func(t v1.TargetRegion) bool { return v.ExcludedIn(t.Name) }):
		latest += " (excluded from latest in some regions)"
	case v.SkippedByLatest:
		latest += " (latest prefers other versions, until a channel is set to this one)"
	}
	t.Detail("Latest in", latest)

	var channels []string
	for _, channel := range v.Channels {
		channels = append(channels, channel.Name+" in "+strings.Join(channel.Regions, ", "))
	}
	t.Detail("Channels", output.OrNone(channels)...)

	if v.DownloadCount > 0 {
		t.Detail("Downloads", fmt.Sprintf("%d, last at %s", v.DownloadCount, printable.Time(v.LastDownloaded)))
	} else if arm.IsResourceID(v.ID) {
		t.Detail("Downloads", "none")
	}

	end := endOfLifeText(v.EndOfLife)
	if v.BlockDeletionBeforeEOL && v.EndOfLife != nil && time.Now().Before(*v.EndOfLife) {
		end += "; deletion is blocked until then"
	}
	t.Detail("End of life", end)
	t.Detail("Tags", output.OrNone(TagLines(v.Tags))...)

	for _, d := range v.Disks {
		lines := []string{fmt.Sprintf("%s, with %s of data", printable.Size(d.Size), printable.Size(d.Data)), "digest " + d.Root}
		if v.App != nil {
			lines[0] = printable.Size(d.Size)
		}
		if d.SHA256 != "" {
			lines = append(lines, "SHA-256 "+d.SHA256)
		}
		t.Detail(diskLabel(v, d.LUN), lines...)
	}
	for _, i := range v.Imports {
		t.Detail(diskLabel(v, i.LUN), "not imported yet; see loggia status")
	}

	if a := v.App; a != nil {
		t.Detail("Install", a.Install)
		t.Detail("Update", cmp.Or(a.Update, "none (remove, then install)"))
		t.Detail("Remove", a.Remove)
	}

	encryption := "none"
	if v.EncryptionSet != "" {
		encryption = "encryption set " + LastSegment(v.EncryptionSet)
	} else if v.Encrypted || slices.ContainsFunc(v.Disks, func(d v1.Disk) bool { return d.Encrypted }) {
		encryption = "encrypted disks"
	}
	t.Detail("Encryption", encryption)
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

func bootHintLines(ctx context.Context, cl *client.Client, g, image, version string) (lines []string) {
	hints, err := cl.BootHints(ctx, g, image, version)
	if err != nil {
		return []string{unknownBecause(err)}
	}
	for _, h := range hints.Value {
		lines = append(lines, fmt.Sprintf("disk %s, recorded %s", param.DiskName(h.LUN), printable.Time(h.Recorded)))
	}
	return lines
}

func signatureLines(ctx context.Context, cl *client.Client, g, image, version string) (lines []string) {
	signatures, err := cl.Signatures(ctx, g, image, version)
	if err != nil {
		return []string{unknownBecause(err)}
	}
	for _, s := range signatures.Value {
		lines = append(lines, fmt.Sprintf("%s, key %s", s.ID, printable.Dash(s.Key)))
	}
	if len(lines) > 0 {
		lines = append(lines, "(not verified here; see loggia signature verify)")
	}
	return output.OrNone(lines)
}

// lockLines lists the locks on a resource and on what contains it.
func lockLines(ctx context.Context, cl *client.Client, id string) (lines []string) {
	locks, err := client.ARMList[arm.ManagementLock](ctx, cl, client.ARMRequest{Path: id + arm.LocksPath, APIVersion: arm.LockAPIVersion})
	if err != nil {
		return []string{unknownBecause(err)}
	}
	for _, l := range locks {
		lines = append(lines, strings.TrimSuffix(fmt.Sprintf("%s (%s on %s): %s", l.Name, l.Properties.Level,
			arm.ShortResource(strings.TrimSuffix(l.ID, arm.LocksPath+"/"+l.Name)), l.Properties.Notes), ": "))
	}
	return output.OrNone(lines)
}

// unknownBecause stands in for a part of a detail view that could not be read.
func unknownBecause(err error) string {
	if errors.Is(err, gallery.ErrForbidden) {
		return "unknown (you may not read them)"
	}
	return "unknown (" + err.Error() + ")"
}

func TargetText(list []v1.TargetRegion) string {
	var out []string
	for _, r := range list {
		s := r.Name
		if r.ReplicaCount > 1 {
			s += fmt.Sprintf("=%d", r.ReplicaCount)
		}
		out = append(out, s)
	}
	return strings.Join(out, ",")
}
