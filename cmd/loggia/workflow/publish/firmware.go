package publish

import (
	"context"
	"fmt"

	"loggia/gallery"
	"loggia/transfer/image"
)

// checkFirmware warns if a local OS disk cannot boot with the firmware that its definition names.
func (p Publisher) checkFirmware(ctx context.Context, r Request) {
	for _, s := range r.Sources {
		if s.LUN == gallery.LUNOS && s.Remote == nil && r.Version.App == nil && image.BIOSOnly(s.Disk) {
			p.warnIfUEFI(ctx, r.Version.Gallery, r.Version.Image, r.Version.Name)
		}
	}
}

// CheckImportedFirmware warns if the OS disk that a node has imported cannot boot with the firmware that its definition
// names. The version may be empty.
func (p Publisher) CheckImportedFirmware(ctx context.Context, g, i, version string) {
	if version == "" {
		return
	}
	if v, err := p.Client.Version(ctx, g, i, version, ""); err == nil && v.BIOSOnly {
		p.warnIfUEFI(ctx, g, i, version)
	}
}

func (p Publisher) warnIfUEFI(ctx context.Context, g, i, version string) {
	d, err := p.Client.Image(ctx, g, i)
	if err != nil || p.Warn == nil || d.HyperVGeneration != gallery.GenerationV2 || d.Architecture == gallery.ArchArm64 {
		return
	}
	p.Warn(fmt.Sprintf("%s has an MBR and no EFI partition, but %s/%s has the generation V2, which boots with UEFI; "+
		"for BIOS, use a new definition: loggia image create %[2]s/%[3]s-bios --os-type %s --generation V1", version, g, i, d.OSType))
}
