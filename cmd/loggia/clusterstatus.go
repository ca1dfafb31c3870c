package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/api/v1"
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
func (c statusCommands) clusterStatus(ctx context.Context, cl *client.Client, flags v1.StatusQuery, limitGiven bool) error {
	q := flags
	unfiltered := flags == v1.StatusQuery{Limit: flags.Limit, After: flags.After}
	if unfiltered && (c.format == "table" || c.format == "") {
		q.Versions = v1.VersionsUnhealthy
		if !limitGiven {
			q.Limit = statusTableLimit
		}
	}
	s, err := cl.QueryStatus(ctx, q)
	if errors.Is(err, gallery.ErrInvalid) { // the message starts with the parameter, which has the flag's name
		return fmt.Errorf("--%w", err)
	}
	if err != nil {
		return err
	}
	if s.Summary == nil && q.After == "" && len(s.Versions) > 0 && flags != (v1.StatusQuery{}) {
		return fmt.Errorf("node %s runs a release without status filters; upgrade it or omit the flags", s.Node)
	}
	c.aged(s.StateAge)
	t := statusTable(s)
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
