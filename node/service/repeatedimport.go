package service

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"

	"loggia/api/resource"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/checksum"
)

// inheritFromFailedImport gives a new version the settings that it leaves empty from the failed import that w replaces.
// It returns that import's etag, or 0 if w replaces nothing.
func inheritFromFailedImport(v *state.View, w resource.Write, row *gallery.ImageVersion) (etag uint64, _ error) {
	if w.Replaces == "" {
		return 0, nil
	}
	stored := v.Version(row.Ref)
	if stored == nil || strconv.FormatUint(stored.ETag, 10) != w.Replaces {
		return 0, errorf(gallery.ErrPrecondition, "replacesImport %.40q is not the etag of %s; read it again", w.Replaces, row.Ref)
	}
	if !v.ReplaceableImport(stored) {
		return 0, errorf(gallery.ErrConflict, "%s cannot be replaced: that needs a failed import without disks; "+
			"delete it, or use another number", row.Ref)
	}
	failed, err := deepCopy(stored)
	if err != nil {
		return 0, err
	}

	row.Location = cmp.Or(gallery.NormalizeRegion(string(row.Location)), failed.Location)
	if failed.Tags != nil {
		maps.Copy(failed.Tags, row.Tags)
		row.Tags = failed.Tags
	}
	keepSetting(&row.Safety.AllowDeletionOfReplicatedLocations, failed.Safety.AllowDeletionOfReplicatedLocations)
	keepSetting(&row.Safety.BlockDeletionBeforeEndOfLife, failed.Safety.BlockDeletionBeforeEndOfLife)
	keepPublishing(&row.Publishing, failed.Publishing)
	keepEncryption(row, &failed)
	return failed.ETag, keepARMProperties(row, &failed)
}

// keepSetting gives an empty setting its earlier value.
func keepSetting[T comparable](setting *T, earlier T) { *setting = cmp.Or(*setting, earlier) }

func keepPublishing(p *gallery.PublishingProfile, failed gallery.PublishingProfile) {
	if len(p.TargetRegions) == 0 {
		for _, t := range failed.TargetRegions {
			p.TargetRegions = append(p.TargetRegions, gallery.TargetRegion{Region: t.Region})
		}
	}
	// The version's own field cannot tell false from absent, so a request lifts its exclusion by including every region.
	notIncluded := func(t gallery.TargetRegion) bool { return t.ExcludeFromLatest == nil || *t.ExcludeFromLatest }
	lifted := failed.ExcludeFromLatest && !p.ExcludeFromLatest && len(p.TargetRegions) > 0 &&
		!slices.ContainsFunc(p.TargetRegions, notIncluded)
	for i := range p.TargetRegions {
		t := &p.TargetRegions[i]
		was := resource.StoredTarget(&failed, gallery.NormalizeRegion(string(t.Region)))
		keepSetting(&t.ReplicaCount, was.ReplicaCount)
		keepSetting(&t.StorageClass, was.StorageClass)
		keepSetting(&t.Additional, was.Additional)
		// A region's earlier value must not override what the request names for the whole version.
		if p.Priority == "" {
			keepSetting(&t.Priority, was.Priority)
		}
		if lifted {
			t.ExcludeFromLatest = nil // it would override a later exclusion of the version
		} else if !p.ExcludeFromLatest {
			keepSetting(&t.ExcludeFromLatest, was.ExcludeFromLatest)
		}
	}
	keepSetting(&p.ReplicaCount, failed.ReplicaCount)
	keepSetting(&p.StorageClass, failed.StorageClass)
	keepSetting(&p.ReplicationMode, failed.ReplicationMode)
	keepSetting(&p.ExcludeFromLatest, failed.ExcludeFromLatest && !lifted)
	keepSetting(&p.EndOfLife, failed.EndOfLife)
	keepSetting(&p.Priority, failed.Priority)
}

// keepEncryption keeps the sets of all regions and disks, unless the request names another set.
func keepEncryption(row, failed *gallery.ImageVersion) {
	home, _ := failed.EncryptionSet(failed.Location, gallery.LUNOS)
	if slices.ContainsFunc(row.Encryption, func(d gallery.DiskEncryption) bool { return !d.Set.Equal(home) }) {
		return
	}
	row.Encryption = nil
	for _, d := range failed.Encryption {
		hasDisk := slices.ContainsFunc(row.Disks, func(x gallery.VersionDisk) bool { return x.LUN == d.LUN }) ||
			slices.ContainsFunc(row.Imports, func(x gallery.DiskImport) bool { return x.LUN == d.LUN })
		switch {
		case !hasDisk:
		case d.Region == failed.Location: // these sets select the data keys, so they move with the home region
			d.Region = row.Location
			row.Encryption = append(row.Encryption, d)
		case d.Region != row.Location:
			row.Encryption = append(row.Encryption, d)
		}
	}
}

// keepARMProperties keeps what only ARM knows, such as the keys for Secure Boot, without the sources.
func keepARMProperties(row, failed *gallery.ImageVersion) (err error) {
	var body struct {
		Properties map[string]any `json:"properties"`
	}
	if len(failed.Wire) == 0 {
		return nil
	}
	if err := json.Unmarshal(failed.Wire, &body); err != nil {
		return err
	}
	delete(body.Properties, "storageProfile")
	publishing, _ := body.Properties["publishingProfile"].(map[string]any)
	delete(publishing, "source") // of an application
	if len(row.Wire) > 0 {
		if err := json.Unmarshal(row.Wire, &body); err != nil { // overwrites the properties that the request has
			return err
		}
	}
	row.Wire, err = json.Marshal(body)
	return err
}

// checkImportedFile checks a write that records the source file of an existing version.
func checkImportedFile(row, old *gallery.ImageVersion) error {
	if old == nil || row.ImportedFile == old.ImportedFile {
		return nil
	}
	_, err := checksum.Parse(row.ImportedFile.Checksum)
	switch {
	case err != nil:
		return errorf(gallery.ErrInvalid, "importedFile.checksum: %v", err)
	case len(row.ImportedFile.Member) > gallery.MaxText:
		return errorf(gallery.ErrInvalid, "importedFile.member: must be at most %d bytes", gallery.MaxText)
	case old.ImportedFile.Checksum != "" || len(old.Imports) > 0:
		return errorf(gallery.ErrImmutable, "importedFile: %s has recorded a file or is an unfinished import; omit the field", row.Ref)
	}
	return nil
}
