package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"loggia/gallery"
	"loggia/internal/backoff"
)

const (
	// diskTag marks a temporary disk. Its value is the fingerprint of the source gallery.
	diskTag        = "loggia-temporary-disk"
	cleanupTimeout = 10 * time.Minute
)

type object = map[string]any

// TemporaryDisk is a managed disk that exists in Azure while one disk of a version is copied.
type TemporaryDisk struct {
	ID       string `json:"id"`
	Location string `json:"location"`
	SizeGiB  int    `json:"sizeGiB"`

	disk          sourceDisk
	encryptionSet string
}

func temporaryDiskName(versionID string, lun int) string {
	if lun == gallery.LUNOS {
		return "loggia-migrate-" + fingerprint(versionID) + "-os"
	}
	return fmt.Sprintf("loggia-migrate-%s-lun%d", fingerprint(versionID), lun)
}

type managedDisk struct {
	resource[struct {
		CreationData struct {
			GalleryImageReference struct {
				ID  string
				LUN *int
			}
		}
	}]
	ManagedBy string // the VM that it is attached to
}

// isTemporary reports whether a migration of the gallery created the disk. Tags can be copied to other disks, so the
// name must fit the disk's origin too.
func (d managedDisk) isTemporary(galleryID string) bool {
	origin := d.Properties.CreationData.GalleryImageReference
	return d.Tags[diskTag] == fingerprint(galleryID) &&
		strings.EqualFold(d.Name, temporaryDiskName(origin.ID, *cmp.Or(origin.LUN, new(gallery.LUNOS))))
}

// findLeftovers returns the temporary disks of the gallery that are in a resource group.
func (a *Azure) findLeftovers(ctx context.Context, groupID, galleryID string) (ids []string, err error) {
	disks, err := list[managedDisk](ctx, a, link(groupID+"/providers/Microsoft.Compute/disks", diskAPI))
	for _, d := range disks {
		if d.isTemporary(galleryID) {
			ids = append(ids, d.ID)
		}
	}
	return ids, err
}

// checkUnlocked fails if a lock would keep a disk in the group from being created or deleted.
func (a *Azure) checkUnlocked(ctx context.Context, groupID string) error {
	const locksPath = "/providers/Microsoft.Authorization/locks"
	locks, err := list[resource[struct{ Level string }]](ctx, a, link(groupID+locksPath, lockAPI)+"&$filter=atScope()")
	if err != nil && statusOf(err) != http.StatusForbidden {
		return err
	}
	for _, lock := range locks {
		if scope, _, _ := strings.Cut(strings.ToLower(lock.ID), strings.ToLower(locksPath)); gallery.InScope(groupID, scope) {
			return &gallery.Error{Kind: gallery.ErrLocked,
				Message: fmt.Sprintf("temporary disks could not be deleted under the %s lock %s "+
					"in Azure; name a group without locks with --temporary-resource-group", lock.Properties.Level, lock.ID)}
		}
	}
	return nil
}

var errForeignDisk = errors.New("a disk with this name exists and was not created by a migration; " +
	"delete it or use --temporary-resource-group")

// createDisk creates a temporary disk from a version.
func (a *Azure) createDisk(ctx context.Context, t TemporaryDisk, galleryID string, d definition, v sourceVersion) error {
	var existing managedDisk
	if err := a.get(ctx, link(t.ID, diskAPI), &existing); err == nil {
		return errForeignDisk // a PUT would change it
	} else if statusOf(err) != http.StatusNotFound {
		return err
	}

	origin := object{"id": v.ID}
	properties := object{"creationData": object{"createOption": "FromImage", "galleryImageReference": origin},
		"networkAccessPolicy": "AllowAll", "publicNetworkAccess": "Enabled"}
	if t.disk.LUN != gallery.LUNOS {
		origin["lun"] = t.disk.LUN
	} else {
		properties["osType"] = property[string](d, "osType")
		properties["hyperVGeneration"] = cmp.Or(property[string](d, "hyperVGeneration"), "V1")
		if d.securityType() == "trustedlaunch" {
			properties["securityProfile"] = object{"securityType": "TrustedLaunch"}
		}
	}

	if t.encryptionSet != "" { // the disk keeps the version's key, and Azure decrypts the export
		var set resource[struct{ EncryptionType string }]
		if err := a.get(ctx, link(t.encryptionSet, diskAPI), &set); err != nil {
			return err
		}
		properties["encryption"] = object{"diskEncryptionSetId": t.encryptionSet,
			"type": cmp.Or(set.Properties.EncryptionType, "EncryptionAtRestWithCustomerKey")}
	}

	return a.operate(ctx, http.MethodPut, link(t.ID, diskAPI), object{"location": t.Location, "properties": properties,
		"sku": object{"name": "Standard_LRS"}, "tags": object{diskTag: fingerprint(galleryID)}}, nil)
}

// removeDisk revokes the SAS URLs of a temporary disk and deletes it, also after ctx has been canceled. It leaves any
// other disk alone.
func (a *Azure) removeDisk(ctx context.Context, id, galleryID string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	for {
		var disk managedDisk
		switch err := a.get(ctx, link(id, diskAPI), &disk); {
		case statusOf(err) == http.StatusNotFound:
			return nil
		case err != nil || !disk.isTemporary(galleryID):
			return err
		case disk.ManagedBy != "":
			return fmt.Errorf("it is attached to %s", disk.ManagedBy)
		}
		revokeErr := a.operate(ctx, http.MethodPost, link(id+"/endGetAccess", diskAPI), nil, nil)
		err := a.operate(ctx, http.MethodDelete, link(id, diskAPI), nil, nil)
		if err == nil { // a disk whose creation failed has no access to revoke
			return nil
		}
		e, _ := errors.AsType[*azureError](err)
		busy := statusOf(err) == http.StatusConflict && e.Code != "ScopeLocked" && statusOf(revokeErr) != http.StatusForbidden
		if !busy || backoff.Sleep(ctx, 5*time.Second) != nil {
			return errors.Join(revokeErr, err)
		}
	}
}
