package publish

import (
	"errors"
	"slices"
	"testing"

	v1 "loggia/api/v1"
	"loggia/internal/clierr"
)

func TestHealthOfAnExistingVersion(t *testing.T) {
	var (
		complete    = v1.Replica{State: "Completed"}
		replicating = v1.Replica{State: "Replicating"}
		damaged     = v1.Replica{State: "Failed", Reason: "Damaged"}
		noSource    = v1.Replica{State: "Failed", Reason: "NoSource"}
		storeDown   = v1.Replica{State: "Failed", Reason: "StoreUnavailable", Unavailable: true}
		unreachable = v1.Replica{State: "Failed", Reason: "Unreachable"}
	)
	for name, c := range map[string]struct {
		replicas       []v1.Replica // in the regions a and b
		lacks, blocked bool
		readable       []string
	}{
		"complete":                   {replicas: []v1.Replica{complete, replicating}, readable: []string{"a"}},
		"on its way from the upload": {replicas: []v1.Replica{replicating}},
		"one store is down":          {replicas: []v1.Replica{storeDown, complete}, readable: []string{"b"}},
		"damaged in one region":      {replicas: []v1.Replica{damaged, complete}, readable: []string{"b"}, lacks: true},
		"no region has it":           {replicas: []v1.Replica{noSource, noSource}, lacks: true},
		"all regions were removed":   {lacks: true},
		"the only store is down":     {replicas: []v1.Replica{storeDown, replicating}, blocked: true},
		"the source is unreachable":  {replicas: []v1.Replica{unreachable}, blocked: true},
	} {
		// The same disk is attached twice, and the status lists it under the second LUN.
		v := v1.Version{Disks: []v1.Disk{{LUN: 1, Disk: "d"}, {LUN: 2, Disk: "d"}}}
		var status v1.VersionStatus
		for i, r := range c.replicas {
			region := string(rune('a' + i))
			r.Disk = "d"
			r.LUN = 2
			v.TargetRegions = append(v.TargetRegions, v1.TargetRegion{Name: region})
			status.Regions = append(status.Regions, v1.RegionStatus{Region: region, Replicas: []v1.Replica{r}})
		}

		h := healthOf(v, status)
		blocked := errors.Is(h.checkNotBlocked(v), clierr.ErrSomeFailed)
		if h[1].lacksData() != c.lacks || blocked != c.blocked || !slices.Equal(h.readableIn(v), c.readable) {
			t.Errorf("%s: lacks data %v, blocked %v, readable in %v", name, h[1].lacksData(), blocked, h.readableIn(v))
		}
	}
}
