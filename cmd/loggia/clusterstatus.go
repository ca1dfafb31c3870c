package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
)

// statusTableLimit is the default page size of the table of unhealthy versions.
const statusTableLimit = 50

func addStatusFilters(cmd *cobra.Command, q *v1.StatusQuery) {
	f := cmd.Flags()
	f.StringVar(&q.Versions, "versions", "", "versions to list: all, unhealthy or none (default: unhealthy in an unfiltered table, else all)")
	f.StringVar(&q.Gallery, "gallery", "", "only versions in this gallery")
	f.StringVar(&q.Image, "image", "", "only versions of this definition (@NAME for an application)")
	f.StringVar(&q.Region, "region", "", "only versions that target this region")
	f.StringVar(&q.State, "state", "", "only versions in this state: Unknown, InProgress, Completed or Failed")
	f.IntVar(&q.Limit, "limit", 0, fmt.Sprintf("list at most this many versions (default: %d in an unfiltered table, else all)", statusTableLimit))
	f.StringVar(&q.After, "after", "", "continue at the cursor that the previous page printed")
}

// clusterStatus prints the cluster and the versions that the flags select.
func (c statusCommands) clusterStatus(ctx context.Context, cl *client.Client, flags v1.StatusQuery, limitGiven, wide bool) error {
	q := flags
	unfiltered := flags == v1.StatusQuery{Limit: flags.Limit, After: flags.After}
	if unfiltered && c.printsTables() {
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
		c.reportMirrors(ctx, cl)
	}
	if err != nil {
		return err
	}
	if s.Summary == nil && q.After == "" && len(s.Versions) > 0 && flags != (v1.StatusQuery{}) {
		return fmt.Errorf("node %s runs a release without status filters; upgrade it or omit the flags", s.Node)
	}
	c.aged(s.StateAge)
	t := statusTable(s, statusView{wide: wide, region: flags.Region})
	if sum := s.Summary; sum != nil {
		text := fmt.Sprintf("%d healthy, %d unhealthy", sum.Healthy, sum.Unhealthy)
		if sum.Healthy > 0 && q.Versions == v1.VersionsUnhealthy {
			text += " (--versions all also lists the healthy ones)"
		}
		t.add("versions", text)
	}
	if s.Next != "" {
		t.add("next page", "--after "+s.Next)
	}
	return c.print(s, t)
}

// statusView selects the regions that a cluster with more than maxRegionLines of them lists one by one.
type statusView struct {
	wide   bool   // all
	region string // this one, and those that need attention
}

func (v statusView) bars(regions []v1.RegionStatus) (bars []bar) {
	if !v.wide {
		bars = regionBars(regions)
	}
	for _, r := range regions {
		listed := slices.ContainsFunc(bars, func(b bar) bool { return b.name == r.Region })
		if !listed && (v.wide || strings.EqualFold(r.Region, v.region)) {
			bars = append(bars, regionBar(r))
		}
	}
	return bars
}

func (v statusView) addRegions(t *table, regions []v1.Region) {
	if !v.wide && len(regions) > maxRegionLines {
		var nodes, stores int
		for _, r := range regions {
			nodes, stores = nodes+r.Nodes, stores+len(r.Stores)
		}
		t.add("regions", fmt.Sprintf("%d with %d nodes and %d stores (--wide also lists the healthy ones)", len(regions), nodes, stores))
		regions = slices.DeleteFunc(slices.Clone(regions), func(r v1.Region) bool {
			return healthyRegion(r) && !strings.EqualFold(r.Name, v.region)
		})
	}
	for _, r := range regions {
		t.add("region "+r.Name, fmt.Sprintf("%d nodes, %d stores", r.Nodes, len(r.Stores)))
		addStoreProblems(t, r)
	}
	for _, r := range regions {
		if text := collectionText(r.Collection); text != "" {
			t.add("garbage collection in "+r.Name, text)
		}
		if text := checkText(r.Check); text != "" {
			t.add("scrub of "+r.Name, text)
		}
	}
}

// healthyRegion reports whether a region has nodes and working stores, and its scrubs and GC runs found nothing.
func healthyRegion(r v1.Region) bool {
	var problems table
	addStoreProblems(&problems, r)
	if c := r.Check; c != nil && (c.Lost+c.Damaged+c.Unindexed+c.Unknown > 0 || c.Failed > 0 || c.Message != "") {
		return false
	}
	return r.Nodes > 0 && len(r.Stores) > 0 && len(problems.rows) == 0 && (r.Collection == nil || len(r.Collection.Stopped) == 0)
}

func (v statusView) addLimits(t *table, limits []v1.Limit) {
	if !v.wide && len(limits) > maxRegionLines {
		t.add("limits", fmt.Sprintf("%d (see loggia limit list)", len(limits)))
		return
	}
	for _, l := range limits {
		t.add("limit "+limitSide(l.From, l.FromNode)+"->"+limitSide(l.To, l.ToNode), l.Rate)
	}
}
