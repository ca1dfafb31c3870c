package compat

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"loggia/blobstore/filesystem"
	"loggia/cmd/loggia/workflow/rescue"
	"loggia/node/config"
	"loggia/node/data/keyring"
)

func TestReleasedCatalogsAreRescued(t *testing.T) {
	eachFixture(t, catalogReleases, allStages, func(t *testing.T, f fixture) { f.checkRescue(t) })
}

// A node of this release rewrites the entries that it would write differently. That must lose nothing.
func TestReleasedCatalogsAreRescuedAfterAnUpgrade(t *testing.T) {
	eachFixture(t, catalogReleases, anyStage, func(t *testing.T, f fixture) {
		synctest.Test(t, func(t *testing.T) { newServer(t, f).start()() })
		f.checkRescue(t)
	})
}

// checkRescue compares what rescue finds in the fixture's store with what the release's own command has listed.
func (f fixture) checkRescue(t *testing.T) {
	var released struct {
		Versions []struct {
			Name, State string
			Aliases     []string
			Encrypted   bool
		}
	}
	check(t, json.Unmarshal(f.read(t, "rescue.json"), &released))
	r := f.openRescue(t)
	if len(r.Damaged) > 0 || len(r.Locked) > 0 || !r.Catalogs[0].Complete {
		t.Errorf("the catalog %+v has the damage %v, and the locked domains %v", *r.Catalogs[0], r.Damaged, r.Locked)
	}

	var got, want []string
	aliases := r.Aliases()
	for _, v := range r.Versions {
		got = append(got, fmt.Sprintln(v.Name, v.State(), aliases[v], v.Encrypted()))
	}
	for _, v := range released.Versions {
		want = append(want, fmt.Sprintln(v.Name, v.State, v.Aliases, v.Encrypted))
	}
	if !slices.Equal(got, want) {
		t.Errorf("rescue lists\n%s\nbut the release listed\n%s", got, want)
	}

	hashes := map[string]string{
		"g/i/1.0.0":         "sha256/1.0.0",
		"f/encrypted/1.0.0": "sha256/1.0.2",
		"r/os/1.1.0":        "release/1.1.0.sha256",
	}
	for name, hashFile := range hashes {
		i := slices.IndexFunc(r.Versions, func(v *rescue.Version) bool { return v.Name == name })
		if i < 0 {
			t.Fatalf("rescue does not list %s", name)
		}
		if rescuedSHA256(t, r, r.Versions[i]) != f.line(t, hashFile) {
			t.Errorf("%s differs from the published image", name)
		}
		if strings.HasPrefix(name, "r/os/") {
			entry, err := r.Entry(t.Context(), r.Versions[i])
			check(t, err)
			_, err = r.Verify(r.Versions[i], entry, f.signingPolicy(t))
			check(t, err)
		}
	}
}

func (f fixture) openRescue(t *testing.T) *rescue.Rescue {
	store, err := filesystem.OpenReadOnly(f.path("store"))
	check(t, err)
	keys, err := keyring.NewOffline(config.Encryption{KeyFile: f.path("data/encryption.key")}, "")
	check(t, err)
	r, err := rescue.Open(t.Context(), rescue.Options{
		Stores:  []rescue.Store{{Name: "store", Objects: store}},
		Keys:    []rescue.KeyProvider{keys},
		TempDir: t.TempDir(),
	})
	check(t, err)
	t.Cleanup(r.Close)
	return r
}

func rescuedSHA256(t *testing.T, r *rescue.Rescue, v *rescue.Version) string {
	disk, err := r.OpenDisk(t.Context(), v.Disks[0])
	check(t, err)
	hash := sha256.New()
	_, err = io.Copy(hash, io.NewSectionReader(disk, 0, v.Disks[0].Size))
	check(t, err)
	return fmt.Sprintf("%x", hash.Sum(nil))
}
