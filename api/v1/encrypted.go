package v1

import "slices"

// HasEncryptedDisks reports whether the cluster encrypts any disk of the version.
func (v Version) HasEncryptedDisks() bool {
	return v.Encrypted || v.EncryptionSet != "" || slices.ContainsFunc(v.Disks, func(d Disk) bool { return d.Encrypted })
}
