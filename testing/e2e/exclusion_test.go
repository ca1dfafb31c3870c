package e2e

import (
	"path/filepath"
	"slices"
	"testing"

	"loggia/api/client"
	v1 "loggia/api/v1"
)

func TestRegionalExclusions(t *testing.T) {
	t.Parallel()
	c := startDev(t, "a,b")
	file := image(t, filepath.Join(c.dir, "image"), 1, 1)
	c.ok(t, "publish", file, "g/i/1.0.0", "--regions", "a,b")
	cl, err := client.New(client.Options{Addresses: []string{c.address("a")}, Token: c.value("LOGGIA_TOKEN"), CACert: c.value("LOGGIA_CACERT")})
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	patch := func(global, inA, inB bool) {
		t.Helper()
		targets := []v1.TargetRegion{{Name: "a", ExcludeFromLatest: &inA}, {Name: "b", ExcludeFromLatest: &inB}}
		change := v1.VersionPatch{ExcludeFromLatest: &global, TargetRegions: &targets}
		if _, err := cl.PatchVersion(t.Context(), "g", "i", "1.0.0", change, client.Precondition{}); err != nil {
			t.Fatal(err)
		}
	}
	wantLatestIn := func(want ...string) v1.Version {
		t.Helper()
		v := read[v1.Version](t, c.user, "version", "show", "g/i/1.0.0")
		if !slices.Equal(v.LatestIn, want) {
			t.Errorf("it is latest in %v, want %v", v.LatestIn, want)
		}
		return v
	}
	wantBundled := func(name string, excluded bool) {
		t.Helper()
		bundle := filepath.Join(c.dir, name)
		c.ok(t, "bundle", "create", "g/i/1.0.0", "-o", bundle)
		if v := read[v1.Version](t, c.user, "bundle", "import", bundle, "g/"+name+"/1.0.0"); v.ExcludeFromLatest != excluded {
			t.Errorf("%s: the imported version is excluded: %t", name, v.ExcludeFromLatest)
		}
	}

	patch(true, false, false)
	wantLatestIn("a", "b")
	wantBundled("staged", false)
	c.ok(t, "version", "update", "g/i/1.0.0", "--exclude-from-latest")
	if v := wantLatestIn(); v.TargetRegions[0].ExcludeFromLatest != nil {
		t.Errorf("a region has kept a flag: %+v", v.TargetRegions)
	}
	patch(false, false, true)
	wantBundled("elsewhere", false)
	patch(false, true, false)
	wantBundled("here", true)
	c.ok(t, "version", "update", "g/i/1.0.0", "--exclude-from-latest=false")
	wantLatestIn("a", "b")

	// A bundle follows the rule for repeats.
	c.ok(t, "publish", file, "g/staged/1.0.1")
	c.ok(t, "channel", "set", "g/staged/stable", "1.0.0")
	c.ok(t, "channel", "set", "g/staged/stable", "1.0.1")
	c.fails(t, 5, []string{"channel stable has left it"}, "bundle", "import", filepath.Join(c.dir, "staged"), "g/staged/1.0.0")
}
