// Package statuscmd implements the commands that monitor and control replication: status, wait, advise, limit, pause and resume.
package statuscmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/exit"
	"loggia/cmd/loggia/workflow/param"
	"loggia/cmd/loggia/workflow/replication"
	"loggia/internal/clierr"
	"loggia/internal/printable"
)

func Status(env *cli.Env) *cobra.Command {
	var watch, wide bool
	var query v1.StatusQuery
	cmd := &cobra.Command{
		Use:   "status [GALLERY/IMAGE/VERSION]",
		Short: "Show the cluster, or the replicas of one version",
		Args:  cobra.MaximumNArgs(1),
	}
	cmd.Example = `  loggia status
  loggia status --gallery prod --region west --limit 20
  loggia status prod/debian/1.0.0 --wide
  loggia status prod/debian/1.0.0 --watch`

	addStatusFilters(cmd, &query)
	cmd.Flags().BoolVar(&watch, "watch", false, "show each change until interrupted")
	cmd.Flags().BoolVar(&wide, "wide", false, "list every region, and for a version every replica with all columns")

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		if (watch || len(args) == 1) && query != (v1.StatusQuery{}) {
			return clierr.Usagef("filter and paging flags cannot be combined with --watch or a version argument")
		}

		if len(args) == 1 {
			n, err := param.SplitName(args[0], 3)
			if err != nil {
				return err
			}
			if watch {
				return watchStatus(cmd.Context(), env.UI, cl, args[0], statusView{wide: wide})
			}

			s, err := cl.VersionReads(cmd.Context(), n[0], n[1], n[2])
			if err != nil {
				return err
			}
			warnIfStale(env.UI, s.StateAge)
			if s.StateAge == 0 {
				defer describe.WarnOfFailingHosts(cmd.Context(), env.UI, cl, n[0], n[1], s.Name)
			}

			if wide || !env.UI.PrintsTables() {
				warnIfWithheld(env.UI, s)
				if s.Outage != nil && env.UI.PrintsTables() {
					env.UI.Warnf("%s: %s", args[0], stateText(s))
				}
				return env.UI.Print(s, replicaTable(s))
			}
			return printVersionStatus(env.UI, s)
		}

		if cmd.Flags().Changed("subscription") || cmd.Flags().Changed("resource-group") {
			return clierr.Usagef("--subscription and --resource-group need a version argument; the cluster status covers all subscriptions")
		}
		if watch {
			return watchStatus(cmd.Context(), env.UI, cl, "", statusView{wide: wide})
		}
		return clusterStatus(cmd.Context(), env.UI, cl, query, cmd.Flags().Changed("limit"), wide)
	})
	return cmd
}

// ageText returns the warning that the node's state, which is age seconds old, may be stale.
func ageText(age float64) string {
	return replication.StaleText(time.Duration(age * float64(time.Second)))
}

// warnIfStale warns if a response came from a node whose state may be stale. age is the response's StateAge, in seconds.
func warnIfStale(ui *output.Printer, age float64) {
	ui.WarnIfStale(time.Duration(age * float64(time.Second)))
}

// watchStatus prints every change, as one JSON object per line or as one text line per changed region.
func watchStatus(ctx context.Context, ui *output.Printer, cl *client.Client, version string, view statusView) error {
	shown := map[string][]string{} // the latest lines of each version
	err := cl.Watch(ctx, version, func(e v1.Event) error {
		if ui.Format == "json" {
			return ui.PrintJSONLine(e)
		}
		switch {
		case e.StateAge > 0:
			fmt.Fprintf(ui.Out, "%s  %s\n", time.Now().Format(time.TimeOnly), ageText(e.StateAge))
		case e.Type == "deleted":
			delete(shown, e.Key)
			fmt.Fprintf(ui.Out, "%s  %s  deleted\n", time.Now().Format(time.TimeOnly), e.Key)
		case e.Version != nil && e.Version.Reason != "":
			fmt.Fprintf(ui.Out, "%s  %s  %s\n", time.Now().Format(time.TimeOnly), e.Key, stateText(*e.Version))
		case e.Version != nil:
			lines := view.watchLines(*e.Version)
			for _, line := range changedLines(shown[e.Key], lines) {
				fmt.Fprintf(ui.Out, "%s  %s  %s\n", time.Now().Format(time.TimeOnly), e.Key, line)
			}
			shown[e.Key] = lines
		}
		return nil
	})
	if ctx.Err() != nil {
		return exit.Interruption("stopped watching")
	}
	return err
}

func replicaTable(list ...v1.VersionStatus) output.Table {
	t := output.Table{
		Wide: true,
		Head: []string{"VERSION", "REGION", "STATE", "DISK", "SLOT", "STORE", "TOTAL", "PRESENT",
			"SENT", "LEFT", "RATE", "ETA", "SOURCE", "STEP", "RETRIES", "PRIORITY", "READ", "ERROR"},
	}

	for _, v := range list {
		if v.Reason != "" { // it has no replicas yet
			row := append([]string{v.Gallery + "/" + v.Image + "/" + v.Name, "-", v.State}, slices.Repeat([]string{"-"}, len(t.Head)-4)...)
			t.Add(append(row, v.Reason+": "+v.LastError)...)
		}
		for _, r := range v.Regions {
			for _, p := range r.Replicas {
				rate := "-"
				eta := "-"
				fault := "-"
				if p.Rate > 0 {
					rate = printable.Size(int64(p.Rate)) + "/s"
				}
				if p.ETA > 0 {
					eta = (time.Duration(p.ETA * float64(time.Second))).Round(time.Second).String()
				}
				if p.ETANote != "" {
					eta = strings.TrimPrefix(eta+" ", "- ") + "(" + p.ETANote + ")"
				}
				if p.Reason != "" {
					fault = p.Reason + ": " + p.LastError
				}

				t.Add(v.Gallery+"/"+v.Image+"/"+v.Name, r.Region, shownState(p.State, p.Unavailable),
					param.DiskName(p.LUN), fmt.Sprint(p.Slot), p.Store,
					printable.Size(p.Total), printable.Size(p.Have), printable.Size(p.Sent), leftText(p), rate, eta,
					printable.Dash(sourceText(p)), printable.Dash(replication.StepText(p)), fmt.Sprint(p.Retries),
					printable.Dash(p.Priority), printable.Size(p.BytesRead), fault)
			}
		}
	}
	return t
}

// shownState is the state of a replica or a region for a table.
func shownState(state string, inOutage bool) string {
	if inOutage {
		return describe.Unavailable
	}
	return state
}

func leftText(p v1.Replica) string {
	if p.UpperBound {
		return "at most " + printable.Size(p.Left)
	}
	return printable.Size(p.Left)
}

// stateText describes a version's state in one line. It includes any outage, revocation or quarantine, and the reason
// why a disk could not be imported.
func stateText(v v1.VersionStatus) string {
	text := describe.StateWithOutage(v.State, v.Outage)
	if v.Outage != nil && v.Revocation == nil {
		text += "; " + describe.ServedBy(v.Outage)
	}
	if v.Reason != "" {
		text += ", " + v.Reason + ": " + v.LastError
	}
	if withheld := withheldText(v); withheld != "" {
		text = withheld + "; replication: " + text
	}
	return printable.Line(text)
}

// sourceText lists the sources in use. Without a progress report, it returns the source in the cluster state.
func sourceText(p v1.Replica) string {
	var out []string
	for _, s := range p.Sources {
		switch {
		case s.Failed != "":
			out = append(out, s.Name+" failed")
		case len(p.Sources) == 1 || s.Rate < 1:
			out = append(out, s.Name)
		default:
			out = append(out, fmt.Sprintf("%s %s/s", s.Name, printable.Size(int64(s.Rate))))
		}
	}
	if len(out) == 0 {
		return p.Source
	}
	return strings.Join(out, ", ")
}

func statusTable(s v1.Status, view statusView) output.Table {
	t := output.Table{}
	t.Add("cluster", s.Cluster)
	members := len(s.Members)
	servedBy := nodeName(s.Members, s.Node)
	if view.nodeIDs {
		servedBy = s.Node + " in " + s.Region
		s.Members = nil // without members, nodeName returns IDs instead of addresses
	}
	t.Add("served by", servedBy)
	t.Add("leader", printable.Dash(nodeName(s.Members, s.Leader)))
	t.Add("cluster version", clusterVersionText(s))
	t.Add("applied index", fmt.Sprint(s.Applied))
	t.Add("members", fmt.Sprint(members))

	causes := describe.Causes{}
	for i, p := range s.Problems {
		marker := causes.Marker(p.ID, p.CausedBy)
		t.Add(p.Severity, marker+p.Subject+": "+p.Detail)
		sameAdviceFollows := i+1 < len(s.Problems) && s.Problems[i+1].Advice == p.Advice
		if !sameAdviceFollows {
			t.Add("", strings.Repeat(" ", len(marker))+p.Advice)
		}
	}

	view.addRegions(&t, s.Regions, s.Members)
	view.addLimits(&t, s.Limits)

	noted := map[string]bool{}
	for _, v := range s.Versions {
		t.Add("version "+v.Gallery+"/"+v.Image+"/"+v.Name, stateText(v))
		if describe.OnlyOutage(v.Outage) && !view.wide && view.region == "" {
			for _, note := range regionRemarks(v.Regions, v.Regions) {
				if !noted[note] { // an outage affects many versions alike
					noted[note] = true
					t.Add("", note)
				}
			}
			continue
		}
		for _, b := range view.versionBars(v) {
			t.Add("", b.Text())
		}
	}
	return t
}

// nodeName returns the address and region of a member, or else its ID.
func nodeName(members []v1.Member, id string) string {
	for _, m := range members {
		if m.ID == id {
			return printable.Node(m.Address, m.Region)
		}
	}
	return id
}

// clusterVersionText shows the cluster version and why it is not higher.
func clusterVersionText(s v1.Status) string {
	switch {
	case len(s.VersionHeldBy) > 0:
		var names []string
		for _, id := range s.VersionHeldBy {
			names = append(names, nodeName(s.Members, id))
		}
		return fmt.Sprintf("%d (held by %s)", s.ClusterVersion, strings.Join(names, ", "))
	case s.ClusterVersion < s.MaxClusterVersion:
		return fmt.Sprintf("%d (rises to %d once every member is upgraded and reachable)",
			s.ClusterVersion, s.MaxClusterVersion)
	}
	return fmt.Sprint(s.ClusterVersion)
}

// withheldText describes the revocation and the quarantine of a version, or is empty.
func withheldText(s v1.VersionStatus) string {
	var parts []string
	if r := s.Revocation; r != nil {
		parts = append(parts, "Revoked ("+r.Reason+")")
	}
	if q := s.Quarantine; q != nil {
		parts = append(parts, "Quarantined ("+q.Details+")")
	}
	return strings.Join(parts, ", ")
}

// warnIfWithheld warns if a version is revoked or quarantined. It is for output that would otherwise present such a
// version as ready.
func warnIfWithheld(ui *output.Printer, s v1.VersionStatus) {
	if text := withheldText(s); text != "" {
		ui.Warnf("%s/%s/%s: %s", s.Gallery, s.Image, s.Name, text)
	}
}

// watchLines describes a version for status --watch. The first line is withheldText.
func (v statusView) watchLines(s v1.VersionStatus) []string {
	lines := []string{printable.Line(withheldText(s))}
	for _, b := range v.versionBars(s) {
		lines = append(lines, b.Text())
	}
	return lines
}

// changedLines returns what to print when the watchLines of a version change.
func changedLines(before, after []string) (changed []string) {
	if len(before) > 0 && before[0] != "" && after[0] == "" {
		changed = append(changed, "no longer withheld")
	}
	for _, line := range after {
		if line != "" && !slices.Contains(before, line) {
			changed = append(changed, line)
		}
	}
	return changed
}
