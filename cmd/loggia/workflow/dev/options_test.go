package dev

import (
	"errors"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"loggia/internal/clierr"
	"loggia/node/config"
)

func TestParseAccounts(t *testing.T) {
	got, err := parseAccounts([]string{"golden=https://blobs.test/a=b", "ci-2=http://127.0.0.1:9000"})
	want := map[string]config.Account{"golden": {URL: "https://blobs.test/a=b"}, "ci-2": {URL: "http://127.0.0.1:9000"}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
	for _, value := range []string{"", "a", "a=", "=https://b.test", "A=https://b.test", "-a=https://b.test",
		strings.Repeat("a", 64) + "=https://b.test", "a=b.test", "a=ftp://b.test", "a=https:///path", "a=https://b.test/%",
		"a=https://user:secret@b.test", "a=https://b.test?sig=secret", "https://b.test?sig=secret",
	} {
		if _, err := parseAccounts([]string{value}); !errors.Is(err, clierr.ErrUsage) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v, want a usage error without the credentials", value, err)
		}
	}
}

func TestRegionNames(t *testing.T) {
	for value, want := range map[string][]string{"2": {"region1", "region2"}, "west,east": {"west", "east"}} {
		if got, err := regionNames(value); err != nil || !slices.Equal(got, want) {
			t.Errorf("%q: got %q, %v", value, got, err)
		}
	}
}

func TestBadOptionsCreateNothing(t *testing.T) {
	for want, o := range map[string]Options{
		"--regions: 0":    {Regions: "0", Zones: 1},
		"--regions: 10":   {Regions: "10", Zones: 1},
		"--zones 4":       {Regions: "1", Zones: 4},
		"--imports-allow": {Regions: "1", Zones: 1, ImportNetworks: []string{"nonsense"}},
		"used twice":      {Regions: "1", Zones: 1, Accounts: []string{"a=https://b.test", "a=https://c.test"}},
	} {
		o.Data = t.TempDir()
		err := Run(t.Context(), o, func(Cluster) error { return errors.New("started") })
		if files, _ := os.ReadDir(o.Data); !errors.Is(err, clierr.ErrUsage) || !strings.Contains(err.Error(), want) || len(files) > 0 {
			t.Errorf("%s: %v, and %d files", want, err, len(files))
		}
	}
}
