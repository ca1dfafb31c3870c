package gallery

import "slices"

// RegionStatus summarizes a version's replicas in one target region.
type RegionStatus struct {
	Region   RegionName
	State    ReplicaState // Unknown, Replicating, Completed, Failed
	Progress int          // percent; 100 only when Completed
	// Present means that the region has a complete replica of every disk. The version can be pulled and booted there,
	// even while more replicas are being created.
	Present  bool
	Reason   Reason // of a replica that failed
	Replicas []Replica
}

// AggregatedState summarizes a version over all its target regions.
type AggregatedState string

// The aggregated states.
const (
	AggregatedUnknown    AggregatedState = "Unknown"
	AggregatedInProgress AggregatedState = "InProgress"
	AggregatedCompleted  AggregatedState = "Completed"
	AggregatedFailed     AggregatedState = "Failed"
)

// Status summarizes v in each target region, in target order. replicas are the rows for v's disks in all regions. Rows
// that belong only to other versions with the same disk are ignored.
func (v *ImageVersion) Status(replicas []Replica) []RegionStatus {
	targets := v.Publishing.Targets()
	out := make([]RegionStatus, 0, len(targets))
	byRegion := make(map[RegionName][]*Replica, len(targets))
	for i := range replicas {
		r := &replicas[i]
		byRegion[r.Key.Region] = append(byRegion[r.Key.Region], r)
	}
	for _, t := range targets {
		out = append(out, v.regionStatus(t, byRegion[t.Region]))
	}
	return out
}

func (v *ImageVersion) regionStatus(t TargetRegion, replicas []*Replica) RegionStatus {
	s := RegionStatus{Region: t.Region}
	var slots []int
	for _, set := range t.ReplicaSets() {
		slots = append(slots, SlotNumbers(set.StorageClass, set.ReplicaCount)...)
	}
	whole := make(map[DiskID]bool, len(v.Disks))
	for _, r := range replicas {
		if !v.hasDisk(r.Key.Disk) {
			continue
		}
		if r.Whole() {
			whole[r.Key.Disk] = true
		}
		if slices.Contains(slots, r.Key.Slot) {
			s.Replicas = append(s.Replicas, *r)
		}
	}
	s.Present = len(v.Disks) > 0 && len(v.Imports) == 0
	for _, d := range v.Disks {
		s.Present = s.Present && whole[d.Disk]
	}
	if len(v.Imports) > 0 {
		s.State = ReplicaUnknown
		return s
	}
	s.sum(v.diskCount() * len(slots))
	return s
}

// Aggregated summarizes v over all regions. It is InProgress while a disk is being imported, although no replica exists
// yet.
func (v *ImageVersion) Aggregated(regions []RegionStatus) AggregatedState {
	switch {
	case v.ImportFailed():
		return AggregatedFailed
	case v.Importing():
		return AggregatedInProgress
	}
	return Aggregate(regions)
}

// sum sets State, Progress and Reason from the replicas. want is the expected number of replicas.
func (s *RegionStatus) sum(want int) {
	var done, moving, failed, percent int
	for _, r := range s.Replicas {
		switch r.State {
		case ReplicaCompleted, ReplicaRetiring:
			done++
			percent += 100
			continue
		case ReplicaReplicating:
			moving++
		case ReplicaFailed:
			failed++
			if s.Reason == "" {
				s.Reason = r.Reason
			}
		}
		percent += r.Progress.Percent()
	}

	switch {
	case want > 0 && done >= want:
		s.State = ReplicaCompleted
		s.Progress = 100
		return
	case failed > 0 && done+failed >= want:
		s.State = ReplicaFailed
	case moving+done+failed > 0:
		s.State = ReplicaReplicating
	default:
		s.State = ReplicaUnknown
	}
	if want > 0 {
		s.Progress = min(percent/want, 99)
	}
}

// Percent returns the progress from 0 to 99. Completion is reported only by the replica's state.
func (p Progress) Percent() int {
	have := min(max(p.Have, 0), 1<<56) + min(max(p.Sent, 0), 1<<56)
	if p.Total <= 0 || have <= 0 {
		return 0
	}
	if have >= p.Total {
		return 99
	}
	if p.Total < 1<<40 {
		return int(have * 100 / p.Total)
	}
	return int(min(have/(p.Total/100), 99))
}

func (v *ImageVersion) hasDisk(d DiskID) bool {
	return slices.ContainsFunc(v.Disks, func(x VersionDisk) bool { return x.Disk == d })
}

// diskCount counts different disks: two LUNs may share one.
func (v *ImageVersion) diskCount() int {
	n := 0
	for i, d := range v.Disks {
		if !slices.ContainsFunc(v.Disks[:i], func(x VersionDisk) bool { return x.Disk == d.Disk }) {
			n++
		}
	}
	return n
}

// Aggregate combines the states of the regions. The result is Unknown if there are no regions or all are Unknown.
// Otherwise it is InProgress if any region is running or not started, Failed if any has failed, and else Completed.
func Aggregate(regions []RegionStatus) AggregatedState {
	var unknown, failed, done int
	for _, r := range regions {
		switch r.State {
		case ReplicaReplicating:
			return AggregatedInProgress
		case ReplicaFailed:
			failed++
		case ReplicaCompleted:
			done++
		default:
			unknown++
		}
	}
	switch {
	case unknown == len(regions):
		return AggregatedUnknown
	case unknown > 0:
		return AggregatedInProgress
	case failed > 0:
		return AggregatedFailed
	}
	return AggregatedCompleted
}
