package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/printable"
)

// statusCommands shows the state of the cluster and of replication.
type statusCommands struct{ *cli }

func (c statusCommands) statusCommand() *cobra.Command {
	var watch bool
	var query v1.StatusQuery
	cmd := &cobra.Command{Use: "status [GALLERY/IMAGE/VERSION]", Short: "Show the cluster, or the replicas of one version", Args: cobra.MaximumNArgs(1)}
	cmd.Example = `  loggia status
  loggia status --gallery prod --region west --limit 20
  loggia status prod/debian/1.0.0 --watch`
	addStatusFilters(cmd, &query)
	cmd.Flags().BoolVar(&watch, "watch", false, "show each change until interrupted")
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		if (watch || len(args) == 1) && query != (v1.StatusQuery{}) {
			return usageError{errors.New("filter and paging flags cannot be combined with --watch or a version argument")}
		}
		if len(args) == 1 {
			n, err := names(args[0], 3)
			if err != nil {
				return err
			}
			if watch {
				return c.follow(cmd.Context(), cl, args[0])
			}
			s, err := cl.VersionReads(cmd.Context(), n[0], n[1], n[2])
			if err != nil {
				return err
			}
			c.aged(s.StateAge)
			return c.print(s, replicaTable(s))
		}
		if cmd.Flags().Changed("subscription") || cmd.Flags().Changed("resource-group") {
			return usageError{errors.New("--subscription and --resource-group need a version argument; the cluster status covers all subscriptions")}
		}
		if watch {
			return c.follow(cmd.Context(), cl, "")
		}
		return c.clusterStatus(cmd.Context(), cl, query, cmd.Flags().Changed("limit"))
	})
	return cmd
}

// ageText says of a state of so many seconds that it may be old.
func ageText(age float64) string {
	return fmt.Sprintf("the connected node has no leader; its state is %s old", time.Duration(age*float64(time.Second)).Round(time.Second))
}

// aged tells a person that an answer may be old.
func (c *cli) aged(age float64) {
	if age > 0 {
		fmt.Fprintln(c.err, ageText(age))
	}
}

// follow prints every change: one JSON object a line for programs, a line per region for people.
func (c statusCommands) follow(ctx context.Context, cl *client.Client, version string) error {
	return c.stream(ctx, cl, version, func(e v1.Event) error {
		if c.format == "json" {
			return c.line(e)
		}
		switch {
		case e.StateAge > 0:
			fmt.Fprintf(c.out, "%s  %s\n", time.Now().Format(time.TimeOnly), ageText(e.StateAge))
		case e.Type == "deleted":
			fmt.Fprintf(c.out, "%s  %s  deleted\n", time.Now().Format(time.TimeOnly), e.Key)
		case e.Version != nil && e.Version.Reason != "":
			fmt.Fprintf(c.out, "%s  %s  %s\n", time.Now().Format(time.TimeOnly), e.Key, stateText(*e.Version))
		case e.Version != nil:
			for _, r := range e.Version.Regions {
				fmt.Fprintf(c.out, "%s  %s  %s\n", time.Now().Format(time.TimeOnly), e.Key, regionBar(r).text())
			}
		}
		return nil
	})
}

// stream follows events and connects again, to another node too, when the stream breaks.
func (c *cli) stream(ctx context.Context, cl *client.Client, version string, fn func(v1.Event) error) error {
	broken := 0
	for {
		stop := errors.New("")
		err := cl.Events(ctx, version, func(e v1.Event) error {
			broken = 0
			if err := fn(e); err != nil {
				stop = err
				return err
			}
			return nil
		})
		if ctx.Err() != nil || errors.Is(err, stop) || errors.Is(err, gallery.ErrUnauthenticated) ||
			errors.Is(err, gallery.ErrForbidden) || errors.Is(err, gallery.ErrNotFound) || errors.Is(err, gallery.ErrInvalid) {
			return err
		}
		if broken++; broken > 60 {
			return err
		}
		cl.Next()
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// regions shows each region of a version that was told from a state of that age.
func (b *board) regions(s v1.VersionStatus, age float64) {
	for _, r := range s.Regions {
		n := regionBar(r)
		if age > 0 {
			n.note += "; " + ageText(age)
		}
		b.set(n)
	}
}

// regionBar sums a region's replicas up as one bar.
func regionBar(r v1.RegionStatus) bar {
	b := bar{name: r.Region, note: r.State}
	for _, p := range r.Replicas {
		b.total += p.Total
		b.done += p.Have + p.Sent
		b.rate += p.Rate
		b.eta = max(b.eta, time.Duration(p.ETA*float64(time.Second)))
		if p.Source != "" && p.State == "Replicating" {
			b.note = "from " + sourceText(p)
		}
		if p.Step != "" && p.Step != "copying" {
			b.note = stepText(p)
		}
		if p.ETANote != "" && p.State != "Completed" {
			b.note += ", " + p.ETANote
		}
		if p.Reason != "" && p.State != "Completed" && p.Paused == nil {
			b.note = p.Reason + ": " + p.LastError
		}
	}
	if r.State == "Completed" {
		b.done, b.rate, b.eta = b.total, 0, 0
	}
	return b
}

func replicaTable(list ...v1.VersionStatus) table {
	t := table{head: []string{"VERSION", "REGION", "STATE", "DISK", "SLOT", "STORE", "TOTAL", "PRESENT", "SENT", "LEFT", "RATE", "ETA", "SOURCE", "STEP", "RETRIES", "PRIORITY", "READ", "ERROR"}}
	for _, v := range list {
		if v.Reason != "" { // it has no replicas yet
			row := append([]string{v.Gallery + "/" + v.Image + "/" + v.Name, "-", v.State}, slices.Repeat([]string{"-"}, len(t.head)-4)...)
			t.add(append(row, v.Reason+": "+v.LastError)...)
		}
		for _, r := range v.Regions {
			for _, p := range r.Replicas {
				rate, eta, fault := "-", "-", "-"
				if p.Rate > 0 {
					rate = size(int64(p.Rate)) + "/s"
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
				t.add(v.Gallery+"/"+v.Image+"/"+v.Name, r.Region, p.State, lun(p.LUN), fmt.Sprint(p.Slot), p.Store,
					size(p.Total), size(p.Have), size(p.Sent), size(p.Left), rate, eta, dash(sourceText(p)), dash(stepText(p)), fmt.Sprint(p.Retries), dash(p.Priority), size(p.BytesRead), fault)
			}
		}
	}
	return t
}

// stateText is a version's state, and why a disk of it could not be imported.
func stateText(v v1.VersionStatus) string {
	if v.Reason == "" {
		return v.State
	}
	return printable.Line(v.State + ", " + v.Reason + ": " + v.LastError)
}

// sourceText lists the sources in use, the one of the log's word where nobody tells of them.
func sourceText(p v1.Replica) string {
	var out []string
	for _, s := range p.Sources {
		switch {
		case s.Failed != "":
			out = append(out, s.Name+" failed")
		case len(p.Sources) == 1 || s.Rate < 1:
			out = append(out, s.Name)
		default:
			out = append(out, fmt.Sprintf("%s %s/s", s.Name, size(int64(s.Rate))))
		}
	}
	if len(out) == 0 {
		return p.Source
	}
	return strings.Join(out, ", ")
}

// stepText says what happens, or what comes next and when.
func stepText(p v1.Replica) string {
	text := p.Step
	switch {
	case p.Paused != nil:
		text += " since " + p.Paused.Since.Local().Format(time.TimeOnly)
		if p.Paused.By != "" {
			text += " by " + p.Paused.By
		}
	case !p.StepAt.IsZero():
		text += " at " + p.StepAt.Local().Format(time.TimeOnly)
	}
	if p.Age > 0 {
		text += fmt.Sprintf(" (%.0f s ago)", p.Age)
	}
	return text
}

func lun(n int) string {
	if n < 0 {
		return "os"
	}
	return fmt.Sprint(n)
}

func statusTable(s v1.Status) table {
	t := table{}
	t.add("cluster", s.Cluster)
	t.add("served by", s.Node+" in "+s.Region)
	t.add("leader", dash(s.Leader))
	t.add("cluster version", clusterVersionText(s))
	t.add("applied index", fmt.Sprint(s.Applied))
	t.add("members", fmt.Sprint(len(s.Members)))
	for _, p := range s.Problems {
		t.add(p.Severity, p.Subject+": "+p.Detail)
		t.add("", p.Advice)
	}
	for _, r := range s.Regions {
		t.add("region "+r.Name, fmt.Sprintf("%d nodes, %d stores", r.Nodes, len(r.Stores)))
		addStoreProblems(&t, r)
	}
	for _, r := range s.Regions {
		if text := collectionText(r.Collection); text != "" {
			t.add("garbage collection in "+r.Name, text)
		}
		if text := checkText(r.Check); text != "" {
			t.add("scrub of "+r.Name, text)
		}
	}
	for _, l := range s.Limits {
		t.add("limit "+limitSide(l.From, l.FromNode)+"->"+limitSide(l.To, l.ToNode), l.Rate)
	}
	for _, v := range s.Versions {
		t.add("version "+v.Gallery+"/"+v.Image+"/"+v.Name, stateText(v))
		for _, r := range v.Regions {
			t.add("", regionBar(r).text())
		}
	}
	return t
}

// clusterVersionText shows the cluster version and why it is not higher.
func clusterVersionText(s v1.Status) string {
	switch {
	case s.ClusterVersion == 0: // an older server
		return "-"
	case len(s.VersionHeldBy) > 0:
		return fmt.Sprintf("%d (held by %s)", s.ClusterVersion, strings.Join(s.VersionHeldBy, ", "))
	case s.ClusterVersion < s.MaxClusterVersion:
		return fmt.Sprintf("%d (rises to %d once every member is upgraded and reachable)",
			s.ClusterVersion, s.MaxClusterVersion)
	}
	return fmt.Sprint(s.ClusterVersion)
}
