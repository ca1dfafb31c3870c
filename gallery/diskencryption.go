package gallery

// DiskEncryption assigns an encryption set to one disk of a version in one region. The set in the version's location
// selects the domain and thus the data key. The sets in other regions only wrap that key.
type DiskEncryption struct {
	Region RegionName       `cbor:"1,keyasint"`
	LUN    int              `cbor:"2,keyasint"`
	Set    EncryptionSetRef `cbor:"3,keyasint"`
}

// Encrypted reports whether any disk of the version is encrypted.
func (v *ImageVersion) Encrypted() bool { return len(v.Encryption) > 0 }

// EncryptionSet returns the set of a disk in a region. A data disk without its own uses that of the OS disk.
func (v *ImageVersion) EncryptionSet(region RegionName, lun int) (set EncryptionSetRef, ok bool) {
	for _, e := range v.Encryption {
		if e.Region == region && e.LUN == lun {
			return e.Set, true
		}
		if e.Region == region && e.LUN == LUNOS {
			set, ok = e.Set, true
		}
	}
	return set, ok
}

// EncryptionSetID returns the ARM id of a disk's set in the version's location, or "".
func (v *ImageVersion) EncryptionSetID(lun int) string {
	if set, ok := v.EncryptionSet(v.Location, lun); ok {
		return set.Scope()
	}
	return ""
}
