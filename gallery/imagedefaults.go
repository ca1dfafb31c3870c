package gallery

import (
	"cmp"
	"fmt"
	"slices"
)

// ImageDefaults are the settings of an image's new versions where the publisher gives none.
type ImageDefaults struct {
	Regions       []DefaultRegion   `cbor:"1,keyasint,omitempty"`
	EncryptionSet *EncryptionSetRef `cbor:"2,keyasint,omitempty"`
}

// DefaultRegion is a target region of an image's new versions.
type DefaultRegion struct {
	Region       RegionName   `cbor:"1,keyasint"`
	ReplicaCount int          `cbor:"2,keyasint,omitempty"` // 0: 1
	StorageClass StorageClass `cbor:"3,keyasint,omitempty"` // empty: Standard_LRS
}

// Target returns the region as the target of a version.
func (r DefaultRegion) Target() TargetRegion {
	return TargetRegion{Region: r.Region, ReplicaCount: r.ReplicaCount, StorageClass: r.StorageClass}
}

// Fill completes a new version. A version without a location gets the caller's region if that is a default region,
// and otherwise the first one. The location is always a target.
func (d ImageDefaults) Fill(v *ImageVersion, caller RegionName) {
	if d.EncryptionSet != nil && !v.Encrypted() {
		v.Encryption = []DiskEncryption{{LUN: LUNOS, Set: *d.EncryptionSet}}
	}
	if len(d.Regions) == 0 || len(v.Publishing.TargetRegions) > 0 {
		return
	}
	for _, r := range d.Regions {
		v.Publishing.TargetRegions = append(v.Publishing.TargetRegions, r.Target())
	}
	if _, listed := v.Publishing.Target(caller); !listed {
		caller = d.Regions[0].Region
	}
	v.Location = cmp.Or(NormalizeRegion(string(v.Location)), caller)
	if !v.TargetsHome() {
		v.Publishing.TargetRegions = append(v.Publishing.TargetRegions, TargetRegion{Region: v.Location})
	}
}

// UsesSet reports whether set is the default encryption set.
func (d ImageDefaults) UsesSet(set EncryptionSetRef) bool {
	return d.EncryptionSet != nil && d.EncryptionSet.Equal(set)
}

// ValidateDefaults checks the defaults and the encryption requirement, as far as that needs no other row.
func (i *Image) ValidateDefaults() error {
	var f faults
	d := i.Defaults
	f.unless(i.Ref.Kind == ArtifactImage || len(d.Regions) == 0 && d.EncryptionSet == nil && !i.RequireEncryption,
		"defaults", "only image definitions can have defaults or require encryption")
	for n, t := range withinLimit(&f, "defaultRegions", d.Regions, MaxTargetRegions) {
		field := fmt.Sprintf("defaultRegions[%d]", n)
		f.region(field+".name", t.Region)
		f.unless(t.ReplicaCount >= 0 && t.ReplicaCount <= MaxReplicas, field+".regionalReplicaCount", "must be 1 to %d", MaxReplicas)
		f.class(field+".storageAccountType", t.StorageClass)
		f.unless(!slices.ContainsFunc(d.Regions[:n], func(x DefaultRegion) bool { return x.Region == t.Region }),
			field+".name", "region %q is named twice", t.Region)
	}
	if d.EncryptionSet != nil {
		f.unless(d.EncryptionSet.Validate() == nil && d.EncryptionSet.Subscription == i.Ref.Subscription,
			"defaultEncryptionSet", "must be an encryption set in the image's subscription")
	}
	return f.err()
}

// CheckEncryption fails if the image requires encryption and a disk of v has none. The image may be nil.
func (i *Image) CheckEncryption(v *ImageVersion) error {
	if i == nil || !i.RequireEncryption {
		return nil
	}
	// Every other disk falls back to the set of the OS disk.
	if _, encrypted := v.EncryptionSet(v.Location, LUNOS); encrypted {
		return nil
	}
	return &Error{
		Kind:     ErrNotAllowed,
		Resource: v.Ref.String(),
		Message: "the image requires encryption and this version has " +
			"an unencrypted disk; publish with an encryption set (--encryption-set, or diskEncryptionSetId in ARM)",
	}
}
