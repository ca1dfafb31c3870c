package publish

import (
	"slices"
	"testing"

	"loggia/api/v1"
)

func TestOlderClusterNeedsEachSettingNamed(t *testing.T) {
	failed := v1.Version{
		Location: "east", Encrypted: true, EncryptionSet: "key", Priority: "low", Tags: map[string]string{"hold": "1"},
		TargetRegions: []v1.TargetRegion{{Name: "east", ReplicaCount: 2, ExcludeFromLatest: new(true)}},
		Imports:       []v1.Import{{Reason: "SourceMissing"}}, ETag: "7",
	}
	bare := Request{}.inheriting(&failed, "west").Version
	if bare.ReplacesImport != "" || bare.Location != "east" || targetIn(bare, "east").ReplicaCount != 2 {
		t.Errorf("the request is %+v", bare)
	}
	want := []string{"encryption set", `tag "hold"`, "exclusion from latest", "priority"}
	if got := lostSettings(failed, bare); !slices.Equal(got, want) {
		t.Errorf("lost %q, want %q", got, want)
	}
	named := Request{Version: v1.Version{EncryptionSet: "other", Priority: "high", Tags: failed.Tags, ExcludeFromLatest: true}}
	if got := lostSettings(failed, named.inheriting(&failed, "west").Version); got != nil {
		t.Errorf("lost %q, although all are named", got)
	}
}
