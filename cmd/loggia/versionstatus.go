package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/display"
	"loggia/internal/printable"
)

// The size limits of `status VERSION` without --wide.
const (
	statusWidth     = 100
	maxRegionRows   = 20
	regionNameWidth = 24
)

// printVersionStatus prints a row per region, followed by the errors and limits, which are too long for a column.
func (c statusCommands) printVersionStatus(s v1.VersionStatus) error {
	c.printWrapped(fmt.Sprintf("%s/%s/%s: %s", s.Gallery, s.Image, s.Name, stateText(s)))
	c.printWrapped("regions: " + conditionCounts(s.Regions))
	listed := s.Regions
	if len(listed) > maxRegionRows {
		listed = mostUrgent(listed, maxRegionRows)
	}
	if len(listed) > 0 {
		fmt.Fprintln(c.out)
		if err := c.printTable(regionProgressTable(listed)); err != nil {
			return err
		}
	}
	notes := regionRemarks(listed, s.Regions)
	if hidden := len(s.Regions) - len(listed); hidden > 0 {
		notes = append(notes, fmt.Sprintf("%d of %d regions are not listed; --wide lists every replica", hidden, len(s.Regions)))
	}
	if len(notes) > 0 {
		fmt.Fprintln(c.out)
	}
	for _, note := range notes {
		c.printWrapped(note)
	}
	return nil
}

func regionProgressTable(regions []v1.RegionStatus) table {
	t := table{head: []string{"REGION", "STATE", "REPLICAS", "DONE", "SENT", "RATE", "ETA", "STEP"}}
	for _, r := range regions {
		b := regionBar(r)
		var complete int
		var sent int64
		for _, p := range r.Replicas {
			if sent += p.Sent; p.State == "Completed" {
				complete++
			}
		}
		done, rate, eta := b.percent(), "-", "-"
		if r.State == "Completed" {
			done = 100
		}
		if b.rate > 0 {
			rate = display.Size(int64(b.rate)) + "/s"
		}
		if b.eta > 0 {
			eta = b.eta.Round(time.Second).String()
		}
		p, _ := decisiveReplica(r)
		t.add(clip(r.Region, regionNameWidth), r.State, fmt.Sprintf("%d/%d", complete, len(r.Replicas)), fmt.Sprintf("%d%%", done),
			display.Size(sent), rate, eta, display.Dash(activityText(p)))
	}
	t.clipLastColumn(statusWidth)
	return t
}

// regionRemarks returns each remark of the listed regions once, after the names of all regions that have it.
func regionRemarks(listed, all []v1.RegionStatus) (notes []string) {
	names := map[string][]string{}
	for _, r := range all {
		p, _ := decisiveReplica(r)
		names[remarkText(p)] = append(names[remarkText(p)], r.Region)
	}
	for _, r := range listed {
		p, _ := decisiveReplica(r)
		if remark := remarkText(p); remark != "" && names[remark] != nil {
			notes = append(notes, abridge(names[remark], 5)+": "+remark)
			delete(names, remark)
		}
	}
	return notes
}

// clipLastColumn shortens the last cell of each row so that the printed table fits width.
func (t *table) clipLastColumn(width int) {
	last := len(t.head) - 1
	for column := range last {
		length := func(row []string) int { return utf8.RuneCountInString(printable.Line(row[column])) }
		longest := slices.MaxFunc(t.rows, func(a, b []string) int { return cmp.Compare(length(a), length(b)) })
		width -= max(length(t.head), length(longest)) + 2
	}
	for _, row := range t.rows {
		row[last] = clip(row[last], max(width, len(t.head[last])))
	}
}

// clip escapes text and shortens it to width characters, which must be at least 3.
func clip(text string, width int) string {
	runes := []rune(printable.Line(text))
	if len(runes) <= width {
		return string(runes)
	}
	return string(runes[:width-3]) + "..."
}

// printWrapped prints text within statusWidth columns, and indents the lines after the first.
func (c statusCommands) printWrapped(text string) {
	const indent = "  "
	for rest := []rune(printable.Line(text)); ; {
		if len(rest) <= statusWidth {
			fmt.Fprintln(c.out, string(rest))
			return
		}
		end := statusWidth
		for i := statusWidth; i > statusWidth/2; i-- {
			if rest[i] == ' ' {
				end = i
				break
			}
		}
		fmt.Fprintln(c.out, string(rest[:end]))
		rest = []rune(indent + strings.TrimLeft(string(rest[end:]), " "))
	}
}
