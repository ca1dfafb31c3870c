package replication

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/param"
	"loggia/gallery"
	"loggia/internal/printable"
	"loggia/internal/progress"
	"loggia/internal/textinput"
)

// Progress has a line per region for up to MaxRegionLines regions. For more, it has a total and a line for each of the
// foldedRegionLines regions that need attention most.
const (
	MaxRegionLines    = 10
	foldedRegionLines = 5
)

// Condition classifies a region's replication. Lower values need attention more.
type Condition int

const (
	Failing Condition = iota
	Unavailable
	Paused
	Waiting
	Copying
	Completed
)

func (c Condition) String() string {
	return [...]string{"with errors", "unavailable", "paused", "waiting", "copying", "completed"}[c]
}

func replicaCondition(p v1.Replica) Condition {
	switch {
	case p.Paused != nil:
		return Paused
	case p.Unavailable:
		return Unavailable
	case p.Reason != "" || p.State == "Failed":
		return Failing
	case p.State == "Completed":
		return Completed
	case p.Step == "copying" || p.Step == "comparing":
		return Copying
	}
	return Waiting
}

// DecisiveReplica returns the replica that explains a region's state best: one with an error or a pause, else one that
// is being copied, since the others usually wait for it.
func DecisiveReplica(r v1.RegionStatus) (v1.Replica, Condition) {
	for _, c := range []Condition{Failing, Paused, Copying, Waiting, Unavailable} {
		if i := slices.IndexFunc(r.Replicas, func(p v1.Replica) bool { return replicaCondition(p) == c }); i >= 0 {
			return r.Replicas[i], c
		}
	}
	switch r.State {
	case "Completed":
		return v1.Replica{}, Completed
	case "Failed":
		return v1.Replica{}, Failing
	}
	return v1.Replica{}, Waiting
}

func RegionCondition(r v1.RegionStatus) Condition {
	_, c := DecisiveReplica(r)
	return c
}

// RegionOutlook reports whether a version is complete in a region. If it is not, obstacle is the error or the pause
// that holds it back, or empty if its replication is under way.
func RegionOutlook(s v1.VersionStatus, region string) (complete bool, obstacle string) {
	if s.Reason != "" {
		return false, strings.TrimSuffix(s.Reason+": "+s.LastError, ": ")
	}
	i := slices.IndexFunc(s.Regions, func(r v1.RegionStatus) bool { return r.Region == region })
	if i < 0 {
		return false, ""
	}
	switch p, c := DecisiveReplica(s.Regions[i]); c {
	case Failing, Unavailable:
		obstacle = cmp.Or(RemarkText(p), "failed")
	case Paused:
		obstacle = "paused"
	}
	return s.Regions[i].State == "Completed", obstacle
}

// MostUrgent returns up to limit regions that are not complete, those that need attention most first.
func MostUrgent(regions []v1.RegionStatus, limit int) []v1.RegionStatus {
	open := slices.DeleteFunc(slices.Clone(regions), func(r v1.RegionStatus) bool { return RegionCondition(r) == Completed })
	slices.SortStableFunc(open, func(a, b v1.RegionStatus) int { return cmp.Compare(RegionCondition(a), RegionCondition(b)) })
	return open[:min(limit, len(open))]
}

// ConditionCounts returns a text such as "60 completed, 38 copying, 2 with errors".
func ConditionCounts(regions []v1.RegionStatus) string {
	var counts [Completed + 1]int
	for _, r := range regions {
		counts[RegionCondition(r)]++
	}
	var parts []string
	for c := Completed; c >= Failing; c-- {
		if counts[c] > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", counts[c], c))
		}
	}
	return strings.Join(parts, ", ")
}

// RegionBars returns the progress of a version in at most MaxRegionLines bars.
func RegionBars(regions []v1.RegionStatus) (bars []progress.Bar) {
	if len(regions) > MaxRegionLines {
		total := progress.Bar{Name: fmt.Sprintf("%d regions", len(regions)), Note: ConditionCounts(regions), KeepNote: true, Complete: true}
		for _, r := range regions {
			b := RegionBar(r)
			total.Complete = total.Complete && b.Complete
			total.Done = total.Done + b.Done
			total.Total = total.Total + b.Total
			total.Rate = total.Rate + b.Rate
			total.ETA = max(total.ETA, b.ETA)
		}
		bars, regions = append(bars, total), MostUrgent(regions, foldedRegionLines)
	}
	for _, r := range regions {
		bars = append(bars, RegionBar(r))
	}
	return bars
}

// RegionBar combines a region's replicas into one bar.
func RegionBar(r v1.RegionStatus) progress.Bar {
	b := progress.Bar{Name: r.Region, Note: r.State}
	for _, p := range r.Replicas {
		b.Total += p.Total
		b.Done += p.Have + p.Sent
		b.Rate += p.Rate
		b.ETA = max(b.ETA, time.Duration(p.ETA*float64(time.Second)))
	}
	if r.State == "Completed" || r.Unavailable {
		b.Done = b.Total
		b.Rate = 0
		b.ETA = 0
		b.Complete = true
	}
	p, c := DecisiveReplica(r)
	b.Note = cmp.Or(ActivityText(p), b.Note)
	switch remark := RemarkText(p); {
	case c <= Unavailable && remark != "":
		b.Note = remark
	case c == Copying && remark != "":
		b.Note = remark + ", " + b.Note // a narrow terminal cuts the end
	case remark != "":
		b.Note += ", " + remark
	}
	if slices.ContainsFunc(r.Replicas, func(p v1.Replica) bool { return p.ReadingBack }) {
		b.Note = "reading back"
		b.Complete = false
	}
	b.KeepNote = c < Copying || RemarkText(p) != ""
	return b
}

// ActivityText is a replica's step, with the main sources in place of "copying".
func ActivityText(p v1.Replica) string {
	if sources := mainSources(p); sources != "" && p.State == "Replicating" && (p.Step == "copying" || p.Step == "") {
		p.Step = "from " + sources
	}
	return StepText(p)
}

// RemarkText is a replica's error, or else what holds it back: a bandwidth limit or a queue.
func RemarkText(p v1.Replica) string {
	switch {
	case p.Reason != "" && p.Paused == nil:
		return strings.TrimSuffix(p.Reason+": "+p.LastError, ": ")
	case strings.HasPrefix(p.ETANote, "at the rate of"):
		return ""
	}
	return p.ETANote
}

// mainSources names the working sources that have sent most.
func mainSources(p v1.Replica) string {
	sources := slices.DeleteFunc(slices.Clone(p.Sources), func(s v1.ReplicaSource) bool { return s.Failed != "" })
	slices.SortStableFunc(sources, func(a, b v1.ReplicaSource) int { return cmp.Compare(b.Bytes, a.Bytes) })
	var names []string
	for _, s := range sources {
		if !slices.Contains(names, s.Name) && (s.Bytes > 0 || s.InFlight > 0) {
			names = append(names, s.Name)
		}
	}
	return cmp.Or(printable.Abridge(names, 2), p.Source)
}

// ImportBars returns a bar for each disk of a version that is being imported.
func ImportBars(s v1.VersionStatus) (bars []progress.Bar) {
	for _, i := range s.Imports {
		b := progress.Bar{
			Name:     i.Region,
			Done:     i.Done,
			Total:    i.Total,
			Rate:     i.Rate,
			ETA:      time.Duration(i.ETA * float64(time.Second)),
			Note:     "import: " + i.Step,
			KeepNote: true,
		}
		if i.LUN != gallery.LUNOS {
			b.Name += " disk " + param.DiskName(i.LUN)
		}
		if i.LastError != "" {
			b.Note += " after: " + i.LastError
		}
		bars = append(bars, b)
	}
	return bars
}

// Bars returns the progress of a version. If age is set, the first bar says that the state may be stale.
func Bars(s v1.VersionStatus, age float64) []progress.Bar {
	bars := ImportBars(s)
	if len(bars) == 0 {
		bars = RegionBars(s.Regions)
	}
	if age > 0 && len(bars) > 0 {
		bars[0].Note = bars[0].Note + "; " + StaleText(time.Duration(age*float64(time.Second)))
		bars[0].KeepNote = true
	}
	return bars
}

// StepText describes a replica's current step, or its next step and when that starts.
// StepText is a replica's step, with its time.
func StepText(p v1.Replica) string {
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

// StaleText returns the message that the connected node has no leader, and that its cluster state has the given age.
func StaleText(age time.Duration) string {
	return fmt.Sprintf("the connected node has no leader; its state is %s old", textinput.FormatDuration(age.Round(time.Second)))
}
