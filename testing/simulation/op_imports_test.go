//go:build full

package simulation

import (
	"context"
	"fmt"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/gallery"
)

func init() { register(operation{"replace a failed import", 3, with((*sim).replaceFailedImport)}) }

// replaceFailedImport publishes over a failed import. A refused attempt must leave it, and its settings must stay.
func (s *sim) replaceFailedImport(g galleryState) {
	v := s.newVersion(g, "os", pick(s, s.regionNames()), s.newData())
	v.encrypted = g.name == "private" && s.oneIn(2)
	put := func(what string, body v1.Version, refused refusals) bool {
		body.Gallery, body.Image, body.Name = v.gallery, v.image, v.name
		return s.write(request{by: v.owner.user, what: what + " " + v.String(), refused: refused, repeated: gallery.ErrPrecondition,
			do: func(ctx context.Context, c *session) error {
				_, err := c.PutVersion(ctx, body, client.Precondition{OnlyNew: true})
				return err
			}})
	}
	await := func(what string, holds func(v1.Version) bool) (got v1.Version) {
		s.eventually(documented, v.owner.user, s.nodeIn(), v.String()+" "+what, func(ctx context.Context, c *session) (err error) {
			if got, err = c.Version(ctx, v.gallery, v.image, v.name, ""); err == nil && !holds(got) {
				return fmt.Errorf("%+v", got)
			}
			return err
		})
		return got
	}

	// The nodes may not import from this port.
	first := v1.Version{Location: v.location, Tags: map[string]string{"run": "first"},
		Imports: []v1.Import{{LUN: v.lun(), URI: "http://" + vendorIP + ":81/disk.raw"}}}
	for _, region := range v.regions {
		first.TargetRegions = append(first.TargetRegions, v1.TargetRegion{Name: region})
	}
	if v.encrypted {
		first.EncryptionSet = v.owner.encryptionSet()
	}
	if !put("import", first, s.admission(v)) {
		return
	}
	failed := await("fails", func(got v1.Version) bool { return got.Imports[0].Replaceable })

	disk := s.upload(v.content, v1.UploadRequest{EncryptionSet: first.EncryptionSet}, nil)
	second := v1.Version{ReplacesImport: failed.ETag, Disks: []v1.Disk{{LUN: v.lun(), Disk: disk}}}
	wrong := second
	wrong.TargetRegions = []v1.TargetRegion{{Name: v.location}, {Name: "nowhere"}}
	put("replace, with an unknown region,", wrong, refusals{gallery.ErrInvalid})
	if s.oneIn(2) {
		s.startMishap()
	}
	put("replace", second, nil)
	await("keeps its settings", func(got v1.Version) bool {
		return len(got.Disks) == 1 && got.Encrypted == v.encrypted && got.Tags["run"] == "first" &&
			len(got.TargetRegions) == len(v.regions)
	})
	s.model[v.id] = v
}
