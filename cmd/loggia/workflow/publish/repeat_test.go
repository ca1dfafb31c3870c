package publish

import (
	"testing"

	"loggia/api/v1"
)

func TestRepeatedPublishNamesTheFlagThatDiffers(t *testing.T) {
	have := v1.Version{Location: "west", ReplicaCount: 2, Tags: map[string]string{"a": "1", "b": "2"},
		TargetRegions: []v1.TargetRegion{{Name: "west"}, {Name: "east"}}}
	region := func(r v1.TargetRegion) v1.Version { return v1.Version{TargetRegions: []v1.TargetRegion{r}} }
	for _, c := range []struct {
		want v1.Version
		flag string
	}{
		{v1.Version{Location: "West", Priority: "normal", Tags: map[string]string{"a": "1"}}, ""},
		{region(v1.TargetRegion{Name: "East", ReplicaCount: 2, StorageClass: "Standard_LRS"}), ""},
		{region(v1.TargetRegion{Name: "south"}), "--regions"},
		{region(v1.TargetRegion{Name: "east", ReplicaCount: 1}), "--regions"},
		{region(v1.TargetRegion{Name: "east", StorageClass: "Premium_LRS"}), "--regions"},
		{v1.Version{Tags: map[string]string{"a": "2"}}, "--tag"},
		{v1.Version{Tags: map[string]string{"c": ""}}, "--tag"},
		{v1.Version{Location: "east"}, "--location"},
		{v1.Version{ExcludeFromLatest: true}, "--exclude-from-latest"},
		{v1.Version{Priority: "high"}, "--priority"},
	} {
		if got := unmetFlag(c.want, have); string(got) != c.flag {
			t.Errorf("%+v: got %q, want %q", c.want, got, c.flag)
		}
	}
}
