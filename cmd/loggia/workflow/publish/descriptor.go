package publish

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/transfer/image"
)

// DefinitionFor returns the settings of a new definition for a machine, with the defaults for what is unknown.
func DefinitionFor(m image.Machine) v1.Image {
	return v1.Image{
		OSType:           cmp.Or(m.OSType, "Linux"),
		OSState:          "Generalized",
		HyperVGeneration: cmp.Or(m.Generation, gallery.GenerationV2),
		Architecture:     cmp.Or(m.Architecture, "x64"),
	}
}

// settleDefinition gives a provisional definition, such as a failed import leaves behind, the machine of want. It returns
// the resulting definition.
func (p Publisher) settleDefinition(ctx context.Context, have, want v1.Image) (v1.Image, error) {
	machine := func(d v1.Image) string { return d.OSType + ", " + d.HyperVGeneration + ", " + d.Architecture }
	if !have.Provisional || want.Provisional || want.OSType == "" || machine(have) == machine(want) {
		return have, nil
	}
	patch := v1.ImagePatch{OSType: &want.OSType, HyperVGeneration: &want.HyperVGeneration, Architecture: &want.Architecture}
	settled, err := p.Client.PatchImage(ctx, have.Gallery, have.Name, patch, client.Precondition{})
	if errors.Is(err, gallery.ErrImmutable) || errors.Is(err, gallery.ErrForbidden) {
		p.warnf("the disk suggests %s, but the definition %s/%s is %s, which this command cannot change",
			machine(want), have.Gallery, have.Name, machine(have))
		return have, nil
	}
	if err == nil {
		p.note(fmt.Sprintf("the provisional image %s/%s is now %s", have.Gallery, have.Name, machine(settled)))
	}
	return settled, err
}

// CheckDescriptor warns if a machine differs from the request's definition, as it is stored or would be created.
func (p Publisher) CheckDescriptor(ctx context.Context, r Request, m image.Machine) {
	if m == (image.Machine{}) || p.Warn == nil {
		return
	}
	d, err := p.Client.Image(ctx, r.Version.Gallery, r.Version.Image)
	if errors.Is(err, gallery.ErrNotFound) {
		d = r.definition()
	} else if err != nil || d.Provisional {
		return
	}
	var declared, defined []string
	for _, pair := range [][2]string{{m.OSType, d.OSType}, {m.Generation, d.HyperVGeneration}, {m.Architecture, d.Architecture}} {
		if pair[0] != "" && pair[1] != "" && pair[0] != pair[1] {
			declared = append(declared, pair[0])
			defined = append(defined, pair[1])
		}
	}
	if len(declared) > 0 {
		firmware := strings.NewReplacer(gallery.GenerationV1, "V1 (BIOS)", gallery.GenerationV2, "V2 (UEFI)")
		p.warnf("the OVA's descriptor declares %s, but the definition %s/%s is %s, which cannot change; "+
			"use an image that does not exist yet",
			firmware.Replace(strings.Join(declared, ", ")), d.Gallery, d.Name,
			firmware.Replace(strings.Join(defined, ", ")))
	}
}

const (
	maxOVAHead        = 5 << 20 // the descriptor is an OVA's first file, and has at most 4 MiB
	descriptorTimeout = 10 * time.Second
)

// FetchDescriptor downloads the start of an OVA, and returns its descriptor. Errors omit the URL, which may be secret.
func FetchDescriptor(ctx context.Context, url string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, descriptorTimeout)
	defer cancel()
	body, err := download(ctx, url)
	if err != nil {
		return nil, err
	}
	defer body.Close()

	for archive := tar.NewReader(io.LimitReader(body, maxOVAHead)); ; {
		file, err := archive.Next()
		if err != nil {
			return nil, fmt.Errorf("not an uncompressed OVA that starts with its descriptor (%w)", err)
		}
		if name := path.Base(file.Name); strings.EqualFold(path.Ext(name), ".ovf") && !strings.HasPrefix(name, ".") {
			return io.ReadAll(io.LimitReader(archive, maxOVAHead)) // a sparse tar entry can be larger than the archive
		}
	}
}
