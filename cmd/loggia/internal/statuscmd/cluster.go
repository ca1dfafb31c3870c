package statuscmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/replication"
	"loggia/gallery"
	"loggia/internal/printable"
	"loggia/internal/progress"
)

// statusTableLimit is the default page size of the table of unhealthy versions.
const statusTableLimit = 50

func addStatusFilters(cmd *cobra.Command, q *v1.StatusQuery) {
	f := cmd.Flags()
	f.StringVar(&q.Versions, "versions", "",
		"versions to list: all, unhealthy or none (default: unhealthy in an unfiltered table, else all)")
	f.StringVar(&q.Gallery, "gallery", "", "only versions in this gallery")
	f.StringVar(&q.Image, "image", "", "only versions of this definition (@NAME for an application)")
	f.StringVar(&q.Region, "region", "", "only versions that target this region")
	f.StringVar(&q.State, "state", "", "only versions in this state: Unknown, InProgress, Completed or Failed")
	f.IntVar(&q.Limit, "limit", 0,
		fmt.Sprintf("list at most this many versions (default: %d in an unfiltered table, else all)", statusTableLimit))
	f.StringVar(&q.After, "after", "", "continue at the cursor that the previous page printed")
}

// clusterStatus prints the cluster and the versions that the flags select.
func clusterStatus(ctx context.Context, ui *output.Printer, cl *client.Client, flags v1.StatusQuery, limitGiven, wide bool) error {
	q := flags
	unfiltered := flags == v1.StatusQuery{Limit: flags.Limit, After: flags.After}
	if unfiltered && ui.PrintsTables() {
		q.Versions = v1.VersionsUnhealthy
		if !limitGiven {
			q.Limit = statusTableLimit
		}
	}

	s, err := cl.QueryStatus(ctx, q)
	if errors.Is(err, gallery.ErrInvalid) { // the message starts with the parameter, which has the flag's name
		return fmt.Errorf("--%w", err)
	}
	if errors.Is(err, gallery.ErrForbidden) {
		reportMirrors(ctx, ui, cl)
	}
	if err != nil {
		return err
	}

	warnIfStale(ui, s.StateAge)
	if ui.PrintsTables() {
		for i, p := range s.Problems {
			s.Problems[i].Detail += ui.Since(p.Since)
		}
	}

	t := statusTable(s, statusView{wide: wide, region: flags.Region, nodeIDs: ui.Redirected()})
	if sum := s.Summary; sum != nil {
		text := fmt.Sprintf("%d healthy, %d unhealthy", sum.Healthy, sum.Unhealthy)
		if sum.Healthy > 0 && q.Versions == v1.VersionsUnhealthy {
			text += " (--versions all also lists the healthy ones)"
		}
		t.Add("versions", text)
	}
	if s.Next != "" {
		t.Add("next page", "--after "+s.Next)
		ui.Notef("showing the first %s; use --limit or --after for more", printable.Count(len(s.Versions), "version"))
	}

	if !wide {
		t = ui.WrapValues(t)
	}
	return ui.Print(s, t)
}

// statusView selects the regions that a cluster with more than replication.MaxRegionLines of them lists one by one.
type statusView struct {
	wide   bool   // all
	region string // this one, and those that need attention

	nodeIDs bool // outside problems, name nodes by their ID, which scripts read
}

func (v statusView) bars(regions []v1.RegionStatus) (bars []progress.Bar) {
	if !v.wide {
		bars = replication.RegionBars(regions)
	}
	for _, r := range regions {
		listed := slices.ContainsFunc(bars, func(b progress.Bar) bool { return b.Name == r.Region })
		if !listed && (v.wide || strings.EqualFold(r.Region, v.region)) {
			bars = append(bars, replication.RegionBar(r))
		}
	}
	return bars
}

func (v statusView) addRegions(t *output.Table, regions []v1.Region, members []v1.Member) {
	if !v.wide && len(regions) > replication.MaxRegionLines {
		var nodes, stores int
		for _, r := range regions {
			nodes = nodes + r.Nodes
			stores = stores + len(r.Stores)
		}
		t.Add("regions", fmt.Sprintf("%d with %s and %s (--wide also lists the healthy ones)",
			len(regions), printable.Count(nodes, "node"), printable.Count(stores, "store")))
		regions = slices.DeleteFunc(slices.Clone(regions), func(r v1.Region) bool {
			return healthyRegion(r) && !strings.EqualFold(r.Name, v.region)
		})
	}

	for _, r := range regions {
		stores := printable.Count(len(r.Stores), "store")
		if r.Witness {
			stores = "witness"
		}
		if r.Paused != nil {
			stores += ", paused since " + printable.Time(r.Paused.Since)
		}
		t.Add("region "+r.Name, printable.Count(r.Nodes, "node")+", "+stores)
		addStoreProblems(t, r)
	}

	var pairs []string
	for _, m := range members {
		pairs = append(pairs, m.ID, m.Address)
	}
	byAddress := strings.NewReplacer(pairs...) // a running job comes with the ID of its node
	for _, r := range regions {
		if text := collectionText(r.Collection); text != "" {
			t.Add("garbage collection in "+r.Name, byAddress.Replace(text))
		}
		if text := checkText(r.Check); text != "" {
			t.Add("scrub of "+r.Name, byAddress.Replace(text))
		}
	}
}

// healthyRegion reports whether a region has nodes and working stores, and its scrubs and GC runs found nothing.
func healthyRegion(r v1.Region) bool {
	if r.Paused != nil {
		return false
	}
	var problems output.Table
	addStoreProblems(&problems, r)
	if c := r.Check; c != nil && (c.Lost+c.Damaged+c.Unindexed+c.Unknown > 0 || c.Failed > 0 || c.Message != "") {
		return false
	}
	return r.Nodes > 0 && (len(r.Stores) > 0 || r.Witness) && len(problems.Rows) == 0 &&
		(r.Collection == nil || len(r.Collection.Stopped)+len(r.Collection.Kept) == 0)
}

func (v statusView) addLimits(t *output.Table, limits []v1.Limit) {
	if !v.wide && len(limits) > replication.MaxRegionLines {
		t.Add("limits", fmt.Sprintf("%d (see loggia limit list)", len(limits)))
		return
	}
	for _, l := range limits {
		t.Add("limit "+describe.LimitSide(l.From, l.FromNode)+"->"+describe.LimitSide(l.To, l.ToNode), l.Rate)
	}
}

// addStoreProblems adds a row to the status table for each store of a region that needs attention.
func addStoreProblems(t *output.Table, r v1.Region) {
	for _, s := range r.Stores {
		if s.State != "ok" || s.Draining {
			t.Add("store "+r.Name+"/"+s.Name, strings.TrimSuffix(describe.StoreStateText(s)+": "+s.Reason, ": "))
		}
	}
}

// collectionText describes a region's last garbage collection and any that is running.
func collectionText(c *v1.RegionCollection) string {
	if c == nil {
		return ""
	}
	var out []string
	if !c.Ended.IsZero() {
		out = append(out, "last "+printable.Time(c.Ended), printable.Size(c.Freed)+" freed")
	}
	if c.Waiting > 0 {
		out = append(out, printable.Size(c.Waiting)+" marked for deletion after the grace period")
	}
	if len(c.Kept) > 0 {
		out = append(out, describe.Kept(c.Kept))
	}
	if len(c.Stopped) > 0 {
		out = append(out, "ABORTED: "+strings.Join(c.Stopped, "; "))
	}
	if len(c.Running) > 0 {
		out = append(out, "running on "+strings.Join(c.Running, ", "))
	}
	for _, p := range c.Progress {
		out = append(out, p.Store+": "+describe.Work(p))
	}
	return strings.Join(out, ", ")
}

// checkText describes a region's last scrub and any that is running.
func checkText(c *v1.RegionCheck) string {
	if c == nil {
		return ""
	}
	var out []string
	if !c.Ended.IsZero() {
		out = append(out, "last "+printable.Time(c.Ended), findings(c))
		if c.Repaired > 0 {
			out = append(out, printable.Count(c.Repaired, "replica")+" repaired")
		}
		if c.Whole.IsZero() {
			out = append(out, fmt.Sprintf("first full scrub at %.0f%%", c.Percent))
		} else {
			out = append(out, fmt.Sprintf("last full scrub %s, next at %.0f%%", printable.Time(c.Whole), c.Percent))
		}
	}
	if c.Failed > 0 {
		out = append(out, printable.Count(c.Failed, "repository")+" FAILED")
	}
	if c.Message != "" {
		out = append(out, c.Message)
	}
	if len(c.Running) > 0 {
		out = append(out, "running on "+strings.Join(c.Running, ", "))
	}
	for _, p := range c.Progress {
		out = append(out, p.Store+": "+describe.Work(p))
	}
	return strings.Join(out, ", ")
}

func findings(c *v1.RegionCheck) string {
	var out []string
	for _, f := range []struct {
		n    int64
		what string
	}{{c.Lost, "lost"}, {c.Damaged, "damaged"}, {c.Unindexed, "unindexed"}, {c.Unknown, "unknown"}} {
		if f.n > 0 {
			out = append(out, fmt.Sprintf("%d %s", f.n, f.what))
		}
	}
	if len(out) == 0 {
		return "nothing lost or damaged"
	}
	return "FOUND " + strings.Join(out, ", ")
}

// reportMirrors names the caller's mirrors that do not keep their image current, for users who may not read the
// cluster's status. It is silent if it cannot list them.
func reportMirrors(ctx context.Context, ui *output.Printer, cl *client.Client) {
	all, _ := cl.Mirrors(ctx)
	for _, m := range all.Value {
		if reason := cmp.Or(m.Waiting, m.Error); reason != "" {
			fmt.Fprintf(ui.Err, "warning: the mirror of %s/%s is not current: %s\n", m.Gallery, m.Image, printable.Line(reason))
		}
	}
}

// versionBars returns the progress of a version's imports or, once those have ended, of its replication.
func (v statusView) versionBars(s v1.VersionStatus) []progress.Bar {
	if len(s.Imports) > 0 {
		return replication.ImportBars(s)
	}
	return v.bars(s.Regions)
}
