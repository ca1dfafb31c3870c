package manage

import (
	"errors"
	"net/url"
	"reflect"
	"testing"

	"loggia/api/v1"
	"loggia/gallery"
)

func TestFileQuery(t *testing.T) {
	got, options, err := parseFileQuery(url.Values{"regions": {"west,east=2=Premium_LRS"}, "tag": {"a=b=c", "d="},
		"excludeFromLatest": {"true"}, "member": {"disk.raw"}, "subscription": {"lab"}})
	want := v1.Version{ExcludeFromLatest: true, Tags: map[string]string{"a": "b=c", "d": ""},
		TargetRegions: []v1.TargetRegion{{Name: "west"}, {Name: "east", ReplicaCount: 2, StorageClass: "Premium_LRS"}}}
	if err != nil || !reflect.DeepEqual(got, want) || options.Member != "disk.raw" {
		t.Errorf("got %+v, %+v, %v", got, options, err)
	}
	for _, bad := range [][2]string{{"encryptionset", "k"}, {"regions", ""}, {"regions", "west=0"}, {"regions", "west=x"},
		{"tag", "a"}, {"asIs", "yes"}, {"checksum", "md5:00"}, {"endOfLifeDate", "tomorrow"}} {
		if _, _, err := parseFileQuery(url.Values{bad[0]: {bad[1]}}); !errors.Is(err, gallery.ErrInvalid) {
			t.Errorf("%s: %v", bad, err)
		}
	}
}

func FuzzFileQuery(f *testing.F) {
	f.Add("regions=west,east=2=Premium_LRS&tag=a=b&endOfLifeDate=2030-01-01T00:00:00Z")
	f.Fuzz(func(t *testing.T, text string) {
		query, _ := url.ParseQuery(text)
		if _, _, err := parseFileQuery(query); err != nil && !errors.Is(err, gallery.ErrInvalid) {
			t.Error(err)
		}
	})
}
