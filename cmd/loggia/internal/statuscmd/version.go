package statuscmd

import (
	"fmt"
	"strings"
	"time"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/replication"
	"loggia/internal/printable"
)

// The size limits of `status VERSION` without --wide.
const (
	maxRegionRows   = 20
	regionNameWidth = 24
)

// printVersionStatus prints a row per region, followed by the errors and limits, which are too long for a column.
func printVersionStatus(ui *output.Printer, s v1.VersionStatus) error {
	printWrapped(ui, fmt.Sprintf("%s/%s/%s: %s", s.Gallery, s.Image, s.Name, stateText(s)))
	printWrapped(ui, "regions: "+replication.ConditionCounts(s.Regions))
	for _, b := range replication.ImportBars(s) {
		printWrapped(ui, b.Text())
	}
	listed := s.Regions
	if len(listed) > maxRegionRows {
		listed = replication.MostUrgent(listed, maxRegionRows)
	}
	if len(listed) > 0 {
		fmt.Fprintln(ui.Out)
		t := regionProgressTable(listed)
		t.ClipLastColumn(max(ui.Width(), output.TableWidth)) // on a narrow terminal, the step moves below its row
		if err := ui.PrintTable(t); err != nil {
			return err
		}
	}
	notes := regionRemarks(listed, s.Regions)
	if hidden := len(s.Regions) - len(listed); hidden > 0 {
		notes = append(notes, fmt.Sprintf("%d of %d regions are not listed; --wide lists every replica", hidden, len(s.Regions)))
	}
	if len(notes) > 0 {
		fmt.Fprintln(ui.Out)
	}
	for _, note := range notes {
		printWrapped(ui, note)
	}
	return nil
}

func regionProgressTable(regions []v1.RegionStatus) output.Table {
	t := output.Table{Head: []string{"REGION", "STATE", "REPLICAS", "DONE", "SENT", "RATE", "ETA", "STEP"}, Secondary: []string{"STEP"}}
	for _, r := range regions {
		b := replication.RegionBar(r)
		var complete int
		var sent int64
		for _, p := range r.Replicas {
			sent += p.Sent
			if p.State == "Completed" {
				complete++
			}
		}

		done := b.Percent()
		rate := "-"
		eta := "-"
		if r.State == "Completed" || r.Unavailable {
			done = 100
		}
		if b.Rate > 0 {
			rate = printable.Size(int64(b.Rate)) + "/s"
		}
		if b.ETA > 0 {
			eta = b.ETA.Round(time.Second).String()
		}

		p, _ := replication.DecisiveReplica(r)
		t.Add(printable.Clip(r.Region, regionNameWidth), shownState(r.State, r.Unavailable),
			fmt.Sprintf("%d/%d", complete, len(r.Replicas)), fmt.Sprintf("%d%%", done),
			printable.Size(sent), rate, eta, printable.Dash(replication.ActivityText(p)))
	}
	return t
}

// regionRemarks returns each remark of the listed regions once, after the names of all regions that have it.
func regionRemarks(listed, all []v1.RegionStatus) (notes []string) {
	names := map[string][]string{}
	for _, r := range all {
		p, _ := replication.DecisiveReplica(r)
		names[replication.RemarkText(p)] = append(names[replication.RemarkText(p)], r.Region)
	}
	for _, r := range listed {
		p, _ := replication.DecisiveReplica(r)
		if remark := replication.RemarkText(p); remark != "" && names[remark] != nil {
			notes = append(notes, printable.Abridge(names[remark], 5)+": "+remark)
			delete(names, remark)
		}
	}
	return notes
}

// printWrapped prints text within the output's width, and indents the lines after the first.
func printWrapped(ui *output.Printer, text string) {
	const indent = "  "
	fmt.Fprintln(ui.Out, strings.Join(ui.Wrap(text, ui.Width()-len(indent)), "\n"+indent))
}
