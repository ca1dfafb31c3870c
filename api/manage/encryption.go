package manage

import (
	"strings"

	"loggia/gallery"
)

// setEncryption assigns a set to all disks in the version's location. The service extends it to the other regions.
func setEncryption(v *gallery.ImageVersion, setID string) error {
	if setID == "" || strings.EqualFold(setID, v.EncryptionSetID(gallery.LUNOS)) {
		return nil
	}
	set, err := gallery.ParseEncryptionSetID("encryptionSet", setID)
	v.Encryption = []gallery.DiskEncryption{{LUN: gallery.LUNOS, Set: set}}
	return err
}
