package diff

import (
	"context"
	"testing"

	"loggia/api/v1"
)

type oneReplica v1.Replica

func (r oneReplica) VersionStatus(context.Context, string, string, string) (v1.VersionStatus, error) {
	return v1.VersionStatus{Regions: []v1.RegionStatus{{Replicas: []v1.Replica{v1.Replica(r)}}}}, nil
}

func TestHint(t *testing.T) {
	for name, c := range map[string]struct {
		added, shared, have, sent int64 // MiB
		want                      bool
	}{
		"a new key":                {200, 0, 0, 200, true},
		"a deleted archive":        {85, 170, 60, 71, true},
		"new programs":             {500, 700, 220, 180, false},
		"a small disk":             {8, 0, 0, 8, false},
		"a small part":             {60, 1200, 400, 60, false},
		"an upload without a base": {500, 700, 0, 400, false},
	} {
		report := Report{Disks: []Disk{{Change: "changed", Bytes: &Bytes{Added: c.added << 20, Shared: c.shared << 20}}}}
		replica := oneReplica{Have: c.have << 20, Sent: c.sent << 20, Compressed: (c.have + c.sent) << 20}
		if hint := report.Hint(t.Context(), replica, v1.Version{}); (hint != "") != c.want {
			t.Errorf("%s: %q", name, hint)
		}
	}
}
