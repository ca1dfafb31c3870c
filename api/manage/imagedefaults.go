package manage

import (
	"fmt"

	"loggia/api/v1"
	"loggia/gallery"
)

func showDefaults(i gallery.Image, out *v1.Image) {
	for _, r := range i.Defaults.Regions {
		out.DefaultRegions = append(out.DefaultRegions,
			v1.TargetRegion{Name: string(r.Region), ReplicaCount: r.ReplicaCount, StorageClass: string(r.StorageClass)})
	}
	if set := i.Defaults.EncryptionSet; set != nil {
		out.DefaultEncryptionSet = new(set.Scope())
	}
	if i.RequireEncryption {
		out.RequireEncryption = new(true)
	}
}

func patchDefaults(i *gallery.Image, p v1.ImagePatch) error {
	assign(&i.RequireEncryption, p.RequireEncryption)
	if p.DefaultRegions != nil {
		i.Defaults.Regions = nil
		for n, t := range *p.DefaultRegions {
			if t.Priority != "" || t.ExcludeFromLatest != nil {
				return &gallery.Error{Kind: gallery.ErrInvalid, Field: fmt.Sprintf("defaultRegions[%d]", n),
					Message: "can have only a name, a replica count and a storage class"}
			}
			i.Defaults.Regions = append(i.Defaults.Regions, gallery.DefaultRegion{Region: gallery.NormalizeRegion(t.Name),
				ReplicaCount: t.ReplicaCount, StorageClass: storageClass(t.StorageClass)})
		}
	}
	switch id := p.DefaultEncryptionSet; {
	case id == nil:
	case *id == "":
		i.Defaults.EncryptionSet = nil
	default:
		set, err := gallery.ParseEncryptionSetID("defaultEncryptionSet", *id)
		i.Defaults.EncryptionSet = &set
		return err
	}
	return nil
}
