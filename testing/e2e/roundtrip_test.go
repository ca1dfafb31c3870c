package e2e

import (
	"bytes"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"loggia/api/v1"
	"loggia/fsm/machine"
	"loggia/gallery"
	"loggia/node/recovery"
	"loggia/testing/harness/rowfields"
)

// leftOutOfBoth lists the fields that neither a bundle nor a catalog carries, by reason. docs/reference/bundles.md and
// docs/operations/rescue.md tell users the same.
var leftOutOfBoth = map[string]string{
	"the new cluster assigns them": "Gallery.Ref Gallery.Tenant Gallery.ETag Gallery.Created Gallery.Updated Gallery.CreatedBy " +
		"Gallery.UpdatedBy Image.Ref Image.ETag Image.Created Image.Updated Image.CreatedBy Image.UpdatedBy ImageVersion.Ref " +
		"ImageVersion.ETag ImageVersion.Created ImageVersion.Updated ImageVersion.CreatedBy ImageVersion.UpdatedBy " +
		"ImageVersion.Undeleted Disk.Unverified " +
		"ImageVersion.Restored ImageVersion.Operation ImageVersion.Disks.Disk Disk.ID Disk.Domain Disk.Table Disk.Stored Disk.Origin Disk.Created " +
		"Disk.Used Disk.Deduplicated Disk.ReadBackAfter Disk.Revocation Signature.Version Signature.Created Signature.CreatedBy Channel.Image Channel.ETag " +
		"Channel.Created Channel.Updated Channel.UpdatedBy Channel.History Channel.Default.Index Channel.Regional.Entries.Index",
	"they depend on the cluster's regions and stores": "Image.Location Image.Defaults.Regions ImageVersion.Publishing.ReplicaCount " +
		"ImageVersion.Publishing.StorageClass ImageVersion.Publishing.ReplicationMode ImageVersion.Publishing.Priority " +
		"ImageVersion.Publishing.TargetRegions.ReplicaCount ImageVersion.Publishing.TargetRegions.StorageClass " +
		"ImageVersion.Publishing.TargetRegions.Priority ImageVersion.Publishing.TargetRegions.Additional " +
		"ImageVersion.Safety.AllowDeletionOfReplicatedLocations ImageVersion.ExcludedByDrain",
	"they grant access or delete versions": "Gallery.Sharing Image.Retention",
	"they say where the disks came from":   "ImageVersion.Sources ImageVersion.Imports ImageVersion.BIOSOnly ImageVersion.ImportedFile",
	"it ends with the first imported disk": "Image.Provisional",
	// TestRescue checks the custom actions in these bodies.
	"only ARM has them, and Loggia does not act on them": "Gallery.Wire Gallery.SoftDelete.GraceDays Image.Wire ImageVersion.Wire " +
		"ImageVersion.App.EnableHealthCheck",
	// TestRescue checks that an import finds the sets by name.
	"they name encryption sets of the old cluster":  "Image.Defaults.EncryptionSet ImageVersion.Encryption",
	"the signed name is kept only for another name": "Signature.SignedAs",
}

// leftOutOfBundles lists what a catalog carries and a bundle does not.
var leftOutOfBundles = map[string]string{
	"a bundle holds one version": "Gallery Channel",
	"the receiver decides on them": "Image.ResourceGroup Image.RequireEncryption ImageVersion.ResourceGroup ImageVersion.Location " +
		"ImageVersion.Publishing.TargetRegions ImageVersion.Safety.BlockDeletionBeforeEndOfLife",
	"/v1 does not return it": "ImageVersion.Disks.HostCaching",
}

// Each field of a version and of what contains it survives a bundle and a store's catalog, or is listed as left out.
func TestBundlesAndCatalogsCarryEachField(t *testing.T) {
	t.Parallel()
	source, target, dir := startDev(t, "west,east"), startDev(t, "west,east"), t.TempDir()
	u := source.at("west")
	versions := furnishGallery(t, source, dir)
	original := rowsOfGallery(t, u, "golden")

	t.Run("bundle", func(t *testing.T) {
		for _, name := range versions {
			bundle := filepath.Join(t.TempDir(), "bundle")
			u.ok(t, "bundle", "create", name, "-o", bundle)
			target.at("west").ok(t, "bundle", "import", bundle, strings.Replace(name, "golden", "bundled", 1))
		}
		checkCarried(t, original, rowsOfGallery(t, target.at("west"), "bundled"), leftOutOfBoth, leftOutOfBundles)
	})
	t.Run("bundle into a definition without its features", func(t *testing.T) {
		bundle := filepath.Join(t.TempDir(), "bundle")
		u.ok(t, "bundle", "create", versions[0], "-o", bundle)
		target.at("west").ok(t, "gallery", "create", "plain")
		target.at("west").ok(t, "image", "create", "plain/os")
		target.at("west").says(t, "bundle import "+bundle+" plain/os/1.0.0", 0, "lacks features", "SecurityType=TrustedLaunch")
	})
	t.Run("copy", func(t *testing.T) {
		u.ok(t, "version", "copy", versions[0], "copied/os/1.0.0")
		if got := read[v1.Image](t, u, "image", "show", "copied/os").Feature("SecurityType").Value; got != "TrustedLaunch" {
			t.Errorf("the new definition has the security type %q", got)
		}
	})
	t.Run("catalog", func(t *testing.T) {
		store := filepath.Join(source.dir, "data", "west", "store")
		eventually(t, "the catalog", func() error {
			const want = "golden/@web/1.0.0 ok latest|golden/os/1.0.0 ok stable"
			if got := rescueListing(t, u, "--store", store); !strings.Contains(got, want) {
				return fmt.Errorf("it has %s", got)
			}
			return nil
		})
		target.at("west").ok(t, "rescue", "import", "golden", "--store", store)
		checkCarried(t, original, rowsOfGallery(t, target.at("west"), "golden"), leftOutOfBoth)
	})
}

// furnishGallery creates the gallery golden with a value in each field that can be carried, and returns its versions.
func furnishGallery(t *testing.T, c *cluster, dir string) (versions []string) {
	u, a := c.at("west"), newARM(t, c, "west")
	compute := "/subscriptions/" + c.vars["LOGGIA_SUBSCRIPTION"] + "/resourceGroups/default/providers/Microsoft.Compute"
	write := func(method, path, body string) {
		t.Helper()
		r := a.do(method, compute+"/galleries/golden"+path+"?api-version=2024-03-03", body)
		if r.status/100 != 2 {
			t.Fatalf("%s %s: %s", method, path, r.raw)
		}
		a.succeeds(r)
	}

	u.says(t, "gallery create golden --description Ours --tag team=os --max-stale 1h --soft-delete --soft-delete-days 9", 0)
	write("PUT", "/images/os", `{"location": "west", "tags": {"os": "debian"}, "properties": {
		"osType": "Linux", "osState": "Generalized", "hyperVGeneration": "V2", "architecture": "x64", "description": "Debian",
		"identifier": {"publisher": "p", "offer": "o", "sku": "s"}, "endOfLifeDate": "2099-01-01T00:00:00Z",
		"features": [{"name": "SecurityType", "value": "TrustedLaunch"},
			{"name": "DiskControllerTypes", "value": "SCSI, NVMe", "startsAtVersion": "2.0.0"}],
		"allowUpdateImage": true, "disallowed": {"diskTypes": ["Standard_LRS"]},
		"recommended": {"vCPUs": {"min": 0, "max": 8}, "memory": {"min": 4, "max": 64}},
		"purchasePlan": {"name": "n", "publisher": "p", "product": "x"}, "eula": "Terms",
		"privacyStatementUri": "https://example.org/privacy", "releaseNoteUri": "https://example.org/notes"}}`)
	disk, data := image(t, filepath.Join(dir, "os"), 1, 1), image(t, filepath.Join(dir, "data"), 1, 2)
	u.ok(t, "publish", disk, "build/os/1.0.0", "--data-disk", "2="+data, "--sha256")
	write("PUT", "/images/os/versions/1.0.0", `{"location": "west", "tags": {"build": "7"}, "properties": {
		"storageProfile": {"source": {"id": "`+compute+`/galleries/build/images/os/versions/1.0.0"},
			"osDiskImage": {"hostCaching": "ReadWrite"}},
		"safetyProfile": {"blockDeletionBeforeEndOfLife": true},
		"publishingProfile": {"endOfLifeDate": "2098-01-01T00:00:00Z", "excludeFromLatest": true,
			"targetRegions": [{"name": "west"}, {"name": "east", "excludeFromLatest": false}]}}}`)
	u.ok(t, "app", "publish", writeIn(t, dir, "web.sh", "echo web\n"), "golden/web/1.0.0", "--config", writeIn(t, dir, "web.conf", "x\n"),
		"--install", "i", "--remove", "r", "--update", "u", "--rerun-after-reboot",
		"--package-file-name", "web.sh", "--config-file-name", "web.conf")
	u.ok(t, "image", "update", "golden/os", "--require-encryption")

	key, pub := keyFiles(t)
	u.ok(t, "sign", "golden/os/1.0.0", "--key", key)
	u.ok(t, "channel", "set", "golden/os/canary", "1.0.0", "--regions", "east")
	u.ok(t, "channel", "set", "golden/os/stable", "1.0.0", "--require-key", pub, "--require-channel", "canary")
	return []string{"golden/os/1.0.0", "golden/@web/1.0.0"}
}

// rowsOfGallery returns the fields of a gallery and of all that it contains. It reads the state from a backup.
func rowsOfGallery(t *testing.T, u user, name gallery.GalleryName) rowfields.Values {
	backup, m := filepath.Join(t.TempDir(), "backup"), machine.New()
	u.ok(t, "operator", "backup", backup)
	if _, err := recovery.ReadBackup(bytes.NewReader(contents(t, backup)), m); err != nil {
		t.Fatal(err)
	}

	v, values := m.View(), rowfields.Values{}
	ref := gallery.GalleryRef{Subscription: v.Cluster().Subscription, Gallery: name}
	values.Add([]*gallery.Gallery{v.Gallery(ref)})
	values.Add(v.Artifacts(ref))
	for _, definition := range v.Artifacts(ref) {
		values.Add(v.Channels(definition.Ref))
		values.Add(v.Versions(definition.Ref))
		for _, version := range v.Versions(definition.Ref) {
			values.Add(v.Signatures(version.Ref))
			for _, d := range version.Disks {
				values.Add([]*gallery.Disk{v.Disk(d.Disk)})
			}
		}
	}
	return values
}

func checkCarried(t *testing.T, original, carried rowfields.Values, leftOut ...map[string]string) {
	t.Helper()
	var names []string
	for _, byReason := range leftOut {
		for _, list := range byReason {
			names = append(names, strings.Fields(list)...)
		}
	}
	for _, path := range slices.Sorted(maps.Keys(original)) {
		switch {
		case rowfields.Listed(path, names):
		case len(original[path]) == 0:
			t.Errorf("%s has no value: set it in furnishGallery, or list it as left out", path)
		case !slices.Equal(original[path], carried[path]):
			t.Errorf("%s is %q instead of %q: carry it, or list it as left out", path, carried[path], original[path])
		}
	}
}
