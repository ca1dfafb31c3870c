package rescue

import (
	"strings"
	"time"

	v1 "loggia/api/v1"
	"loggia/internal/signature"
	"loggia/node/data/catalog"
)

// The functions of this file turn entries into the API's types.

func apiGallery(e *catalog.Gallery, location string) v1.Gallery {
	g := v1.Gallery{Name: e.Name, Location: location, Description: e.Description, Tags: e.Tags, MaxStale: e.MaxStale}
	if e.SoftDeleteDays > 0 {
		g.SoftDelete = new(true)
		g.SoftDeleteDays = new(e.SoftDeleteDays)
	}
	return g
}

// apiImage leaves out the location and the rules of encryption.
func apiImage(e *catalog.Definition) v1.Image {
	galleryName, name, _ := strings.Cut(e.Name, "/")
	image := v1.Image{
		Gallery:             galleryName,
		Name:                name,
		OSType:              e.OSType,
		OSState:             e.OSState,
		Publisher:           e.Publisher,
		Offer:               e.Offer,
		SKU:                 e.SKU,
		HyperVGeneration:    e.Generation,
		Architecture:        e.Architecture,
		Description:         e.Description,
		Tags:                e.Tags,
		DisallowedDiskTypes: e.DisallowedDiskTypes,
	}
	image.EndOfLife = optionalTime(e.EndOfLife)
	image.AllowUpdateImage = optional(e.AllowUpdate)
	image.Recommended = optional(v1.Recommended{VCPUs: v1.Bounds(e.VCPUs), Memory: v1.Bounds(e.Memory)})
	image.PurchasePlan = optional(v1.PurchasePlan(e.PurchasePlan))
	image.EULA = optional(e.EULA)
	image.PrivacyStatementURI = optional(e.PrivacyURI)
	image.ReleaseNoteURI = optional(e.ReleaseNoteURI)
	for _, f := range e.Features {
		image.Features = append(image.Features, v1.Feature(f))
	}
	return image
}

// apiVersion leaves out the disks, the regions and the encryption set.
func apiVersion(v *Version, e *catalog.Version) v1.Version {
	galleryName, image, _ := strings.Cut(v.Parent(), "/")
	return v1.Version{
		Gallery:                galleryName,
		Image:                  image,
		Name:                   v.ref.Version.String(),
		App:                    (*v1.App)(e.App),
		Tags:                   e.Tags,
		ExcludeFromLatest:      e.ExcludeFromLatest,
		EndOfLife:              optionalTime(e.EndOfLife),
		BlockDeletionBeforeEOL: e.BlockDeletion,
	}
}

func apiActions(actions []catalog.Action) (out []v1.CustomAction) {
	for _, a := range actions {
		action := v1.CustomAction{Name: a.Name, Script: a.Script, Description: a.Description}
		for _, p := range a.Parameters {
			action.Parameters = append(action.Parameters, v1.ActionParameter(p))
		}
		out = append(out, action)
	}
	return out
}

func apiSignatures(e *catalog.Version) (out []v1.Signature) {
	for _, s := range e.Signatures {
		parsed, _ := signature.ParseBundle(s.Bundle) // checked by Decode
		out = append(out, v1.Signature{SignedAs: s.SignedAs, Key: parsed.KeyHint, Bundle: s.Bundle})
	}
	return out
}

// optional returns nil for the zero value.
func optional[T comparable](value T) *T {
	var zero T
	if value == zero {
		return nil
	}
	return &value
}

func optionalTime(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}
