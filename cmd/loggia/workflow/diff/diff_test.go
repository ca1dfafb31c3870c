package diff

import (
	"errors"
	"reflect"
	"testing"

	"loggia/api/v1"
	"loggia/gallery"
)

func TestCompare(t *testing.T) {
	disk := func(lun int, chunks string) v1.Disk {
		return v1.Disk{LUN: lun, Root: chunks, Size: 100, Data: int64(letterBytes * len(chunks))}
	}
	from := v1.Version{Tags: map[string]string{"old": ""}, TargetRegions: []v1.TargetRegion{{Name: "a"}, {Name: "b"}},
		Disks: []v1.Disk{disk(-1, "abcd"), disk(0, "x"), disk(1, "yy")}}
	to := v1.Version{Priority: "normal", ExcludeFromLatest: true, TargetRegions: []v1.TargetRegion{{Name: "a", ReplicaCount: 1}},
		Disks: []v1.Disk{disk(-1, "cabbe"), disk(0, "x"), disk(2, "zzz")}}
	got, err := Compare(t.Context(), &letterManifests{}, from, to)
	wantSettings := []Setting{{"excludeFromLatest", "false", "true"}, {"regions.b", "1 x Standard_LRS", ""}, {"tags.old", `""`, ""}}
	wantDisks := []Disk{
		{LUN: -1, Change: "changed", FromSize: 100, ToSize: 100, Bytes: &Bytes{Added: letterBytes, Removed: letterBytes, Shared: 4 * letterBytes}},
		{LUN: 0, Change: "unchanged", FromSize: 100, ToSize: 100, Bytes: &Bytes{Shared: letterBytes}},
		{LUN: 1, Change: "removed", FromSize: 100, Bytes: &Bytes{Removed: 2 * letterBytes}},
		{LUN: 2, Change: "added", ToSize: 100, Bytes: &Bytes{Added: 3 * letterBytes}},
	}
	if err != nil || !reflect.DeepEqual(got.Settings, wantSettings) || !reflect.DeepEqual(got.Disks, wantDisks) {
		t.Errorf("got %+v, %v", got, err)
	}

	got, err = Compare(t.Context(), &letterManifests{err: gallery.ErrRevoked}, from, to)
	if err != nil || got.Disks[0].Bytes != nil || got.Disks[0].Note == "" {
		t.Errorf("with a revoked version: got %+v, %v", got.Disks, err)
	}
	if _, err := Compare(t.Context(), &letterManifests{err: gallery.ErrUnavailable}, from, to); !errors.Is(err, gallery.ErrUnavailable) {
		t.Errorf("without a node: got %v", err)
	}
}
