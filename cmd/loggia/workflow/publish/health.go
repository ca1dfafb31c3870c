package publish

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/clierr"
)

// diskHealth sums up what the cluster knows about the replicas of one disk.
type diskHealth struct {
	replicas int      // in the version's target regions
	readable []string // the regions with a complete replica that has no known fault
	damaged  bool     // a replica has corrupt or missing data
	noSource bool     // the cluster says that no region has the disk
	pending  bool     // a replica is neither complete nor failed yet
	outage   bool     // a complete replica lacks its store or its key
	failure  string   // why a replica has failed
	stored   int64    // bytes
}

func (h *diskHealth) add(region string, r v1.Replica) {
	h.replicas++
	switch gallery.ReplicaState(r.State) {
	case gallery.ReplicaCompleted, gallery.ReplicaRetiring:
		h.readable = append(h.readable, region)
	case gallery.ReplicaFailed:
		if h.failure == "" || r.Unavailable {
			h.failure = "region " + region + ": " + cmp.Or(r.LastError, r.Reason)
		}
	default:
		h.pending = true
	}
	h.damaged = h.damaged || r.Reason == string(gallery.ReasonDamaged)
	h.noSource = h.noSource || r.Reason == string(gallery.ReasonNoSource)
	h.outage = h.outage || r.Unavailable
	h.stored = max(h.stored, r.Total)
}

// lost reports whether no region has the disk. A version whose regions were all removed has no replicas at all.
func (h diskHealth) lost() bool { return h.replicas == 0 || h.noSource && len(h.readable) == 0 }

// lacksData reports whether another upload of the disk would help.
func (h diskHealth) lacksData() bool { return h.damaged || h.lost() }

// blocked reports whether the cluster has the disk's data, but cannot read it and does not expect to be able to soon.
func (h diskHealth) blocked() bool {
	return len(h.readable) == 0 && !h.lacksData() && (h.outage || !h.pending)
}

func (h diskHealth) healed() bool { return len(h.readable) > 0 && !h.damaged }

// versionHealth has the health of a version's disks, by LUN.
type versionHealth map[int]diskHealth

func readHealth(ctx context.Context, cl *client.Client, v v1.Version) (versionHealth, error) {
	status, err := cl.VersionStatus(ctx, v.Gallery, v.Image, v.Name)
	if err != nil {
		return nil, err
	}
	return healthOf(v, status), nil
}

func healthOf(v v1.Version, status v1.VersionStatus) versionHealth {
	disks := versionHealth{}
	for _, d := range v.Disks {
		var h diskHealth
		for _, region := range status.Regions {
			for _, r := range region.Replicas {
				if r.LUN == d.LUN || r.Disk == d.Disk { // a disk that is attached twice is listed under one of its LUNs
					h.add(region.Region, r)
				}
			}
		}
		disks[d.LUN] = h
	}
	return disks
}

// checkNotBlocked fails if a disk is unreadable for a reason that no upload cures, such as a store that is down.
func (h versionHealth) checkNotBlocked(v v1.Version) error {
	for _, d := range v.Disks {
		if disk := h[d.LUN]; disk.blocked() {
			return fmt.Errorf("%w: %s exists, but cannot be read now (%s); see loggia status, and then repeat the command",
				clierr.ErrSomeFailed, nameOf(v), disk.failure)
		}
	}
	return nil
}

// readableIn returns the regions that can read every disk of the version.
func (h versionHealth) readableIn(v v1.Version) (regions []string) {
	for _, t := range v.TargetRegions {
		lacks := func(d v1.Disk) bool { return !slices.Contains(h[d.LUN].readable, t.Name) }
		if !slices.ContainsFunc(v.Disks, lacks) {
			regions = append(regions, t.Name)
		}
	}
	return regions
}

// DisksToCure returns the LUNs of the disks of an existing version that Cure would upload again. It fails as Cure does
// if the version is unreadable for another reason.
func DisksToCure(ctx context.Context, cl *client.Client, v v1.Version) (luns []int, _ error) {
	disks, err := readHealth(ctx, cl, v)
	if err != nil {
		return nil, err
	}
	for _, d := range v.Disks {
		if disks[d.LUN].lacksData() {
			luns = append(luns, d.LUN)
		}
	}
	return luns, disks.checkNotBlocked(v)
}

func nameOf(v v1.Version) string { return v.Gallery + "/" + v.Image + "/" + v.Name }
