package consoleview

import (
	"cmp"
	"context"
	"slices"
	"time"

	"loggia/api/console"
	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/status"
)

// Attention implements console.Views.
func (s Views) Attention(ctx context.Context, q console.Query) (out console.Attention, err error) {
	r := s.reader(ctx)
	describe := s.Board.Describer(ctx, r.view)
	var problems, running, waiting []console.Version
	outages := outagesByStore{}

	for row := range r.view.VersionsAfter(nil) {
		if !r.readsVersion(row) {
			continue
		}
		if fullyReplicated(r.view, row) {
			out.Healthy++
			continue
		}
		status := describe(row)
		if status.Healthy() {
			out.Healthy++
			continue
		}

		outages.add(row, status)
		if o := status.Outage; o != nil && o.StateOtherwise == string(gallery.AggregatedCompleted) {
			continue
		}

		version := summarize(r.view, row, status)
		hasFailed := func(c console.Cell) bool { return c.Error != "" && !c.Unavailable }
		failed := version.Error != "" || slices.ContainsFunc(version.Cells, hasFailed)
		if failed {
			problems = append(problems, version)
		}
		if slices.ContainsFunc(version.Cells, func(c console.Cell) bool { return c.Rate > 0 }) {
			running = append(running, version)
		} else if !failed {
			waiting = append(waiting, version)
		}
	}

	out.Problems, out.Transfers = paged(problems, 1, same), paged(append(running, waiting...), q.Page, same)
	out.Outages = outages.list()
	out.WithoutLatest = paged(r.imagesWithoutLatest(), 1, same)
	failing, wait := r.mirrorProblems(time.Now())
	out.FailingMirrors = paged(failing, 1, same)
	out.MirrorsWaiting = wait
	out.StoppedRollouts = paged(r.stoppedRollouts(time.Now()), 1, same)
	out.Hosts, out.AllHosts, err = s.hostProblems(ctx, r)
	return out, err
}

func (r *reader) imagesWithoutLatest() (out []console.MissingLatest) {
	for _, g := range r.view.Galleries("") {
		for _, image := range r.images(g) {
			if regions := status.RegionsWithoutLatest(r.view, image.Ref); len(regions) > 0 && len(r.versions(image)) > 0 {
				names := []string{string(g.Ref.Gallery), imageName(image.Ref)}
				out = append(out, console.MissingLatest{Regions: regions,
					Match: console.Match{Subscription: string(g.Ref.Subscription), Names: names}})
			}
		}
	}
	return out
}

// fullyReplicated reports whether every wanted replica is complete and has no fault. It is cheaper than a status.
func fullyReplicated(v *state.View, row *gallery.ImageVersion) bool {
	targets := row.Publishing.Targets()
	for _, d := range row.Disks {
		healthy := slices.DeleteFunc(v.ReplicasOfDisk(d.Disk), func(r *gallery.Replica) bool { return v.Standing(r) != state.Good })
		for _, t := range targets {
			for _, set := range t.ReplicaSets() {
				for _, slot := range gallery.SlotNumbers(set.StorageClass, set.ReplicaCount) {
					fills := func(r *gallery.Replica) bool { return r.Key.Slot == slot && r.Key.Region == t.Region }
					if !slices.ContainsFunc(healthy, fills) {
						return false
					}
				}
			}
		}
	}
	return len(row.Imports) == 0 && len(row.Disks) > 0 && len(targets) > 0
}

// summarize drops the single replicas, so that the size of a page does not depend on replica counts.
func summarize(v *state.View, row *gallery.ImageVersion, status v1.VersionStatus) console.Version {
	out := console.Version{
		Subscription: string(row.Ref.Subscription),
		Gallery:      status.Gallery,
		Image:        imageName(row.Ref.ImageRef),
		Name:         status.Name,
		Size:         status.Size,
		Published:    row.Created,
		Excluded:     len(row.Publishing.TargetRegions) > 0 && row.Publishing.ExcludedEverywhere(),
		Error:        cmp.Or(status.LastError, status.Reason),
		Cells:        []console.Cell{},
		Regions:      len(status.Regions),
		Importing:    row.Importing(),
		Revoked:      v.Revocation(row.Ref) != nil,
		Encrypted:    row.Encrypted(),
		Signed:       len(v.Signatures(row.Ref)) > 0,
		EndOfLife:    row.Publishing.EndOfLife,
	}
	out.FailedRollout = string(v.RolloutOutcome(row.Ref).FailedOn)
	out.Imports = status.Imports
	use := v.Downloads(row.Ref)
	out.Downloads = use.Count
	out.LastDownloaded = use.Last

	for _, region := range status.Regions {
		cell := summarizeRegion(region)
		if cell.Unavailable {
			cell.ServedBy = servingRegions(status.Outage, region.Region)
		}
		target, _ := row.Publishing.Target(gallery.RegionName(region.Region))
		cell.Replicas = cmp.Or(target.ReplicaCount, row.Publishing.ReplicaCount, 1)
		out.Cells = append(out.Cells, cell)
		if urgency(cell) == 0 {
			out.Complete++
		}
	}

	if len(out.Cells) > console.MaxCells {
		slices.SortStableFunc(out.Cells, func(a, b console.Cell) int { return urgency(b) - urgency(a) })
		out.Cells = out.Cells[:min(console.MaxCells, out.Regions-out.Complete)]
	}
	return out
}

// urgency orders regions: failing, receiving data, waiting, unavailable, complete.
func urgency(c console.Cell) int {
	switch {
	case c.Unavailable:
		return 1
	case c.Error != "":
		return 4
	case c.Rate > 0:
		return 3
	case c.State != string(gallery.ReplicaCompleted) || c.Step != "":
		return 2
	}
	return 0
}

func summarizeRegion(region v1.RegionStatus) console.Cell {
	cell := console.Cell{Region: region.Region, State: region.State, Percent: region.Progress, Unavailable: region.Unavailable}
	var total, left int64
	for _, replica := range region.Replicas {
		total = total + replica.Total
		left = left + replica.Left
		cell.Rate = cell.Rate + replica.Rate
		cell.ETA = max(cell.ETA, replica.ETA)
		cell.AtMost = cell.AtMost || replica.UpperBound
		cell.Step = cmp.Or(cell.Step, replica.Step)
		cell.Note = cmp.Or(cell.Note, replica.ETANote)
		if replica.Reason != "" && replica.Rate == 0 {
			cell.Error = cmp.Or(cell.Error, replica.LastError, replica.Reason)
		}
	}
	if cell.Step != "" && total > 0 { // the workers' byte counts are newer than the committed progress
		cell.Percent = int(min(99, 100*(total-left)/total))
	}
	return cell
}
