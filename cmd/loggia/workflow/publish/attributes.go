package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/param"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/remedy"
	"loggia/transfer/image"
)

// UseMachine makes a definition that the request creates fit a machine, as far as chosen leaves its settings open. It
// warns if the OVA's descriptor differs from the definition. With required, the descriptor must declare something.
func (p Publisher) UseMachine(ctx context.Context, r *Request, m image.Machine, descriptor []byte, required bool,
	chosen Attributes) error {
	declared := image.ParseDescriptor(descriptor)
	if required && declared == (image.Machine{}) {
		return clierr.Usagef("%s: the image must be an OVA that declares its OS or firmware; %s",
			remedy.FromDescriptor, remedy.ChooseDefinition)
	}
	if strings.EqualFold(chosen.Architecture, gallery.ArchArm64) {
		m.Generation = "" // it has no BIOS
	}
	r.Definition = chosen.Over(DefinitionFor(m))
	p.CheckDescriptor(ctx, *r, declared)
	return nil
}

// UseOSDisk is UseMachine for the local OS disk of a request. It first refuses a blank disk, unless asIs is set.
func (p Publisher) UseOSDisk(ctx context.Context, r *Request, asIs, descriptorRequired bool, chosen Attributes) error {
	source := r.Sources[0]
	m, err := MachineOf(ctx, source, asIs)
	if err != nil {
		return err
	}
	return p.UseMachine(ctx, r, m, source.Disk.Image.Descriptor, descriptorRequired, chosen)
}

// MachineOf returns what a local OS disk reveals about its machine. It refuses a blank disk, unless asIs is set.
func MachineOf(ctx context.Context, s Source, asIs bool) (image.Machine, error) {
	if !asIs {
		if err := s.Disk.Image.CheckNotBlank(ctx); err != nil {
			return image.Machine{}, fmt.Errorf("%s: %w", s.Path, err)
		}
	}
	return s.Disk.Image.Machine(), nil
}

// Attributes are the immutable settings of an image definition that decide how its versions boot. An empty one is open.
type Attributes struct{ OSType, OSState, HyperVGeneration, Architecture string }

// Over returns the definition d with the attributes that are not open.
func (a Attributes) Over(d v1.Image) v1.Image {
	d.OSType = cmp.Or(param.Choice(a.OSType, "Linux", "Windows"), d.OSType)
	d.OSState = cmp.Or(param.Choice(a.OSState, "Generalized", "Specialized"), d.OSState)
	d.HyperVGeneration = cmp.Or(param.Choice(a.HyperVGeneration, "V1", "V2"), d.HyperVGeneration)
	d.Architecture = cmp.Or(param.Choice(a.Architecture, "x64", "Arm64"), d.Architecture)
	return d
}

// CheckAttributes fails if the attributes are invalid, or if the definition of v exists with other ones.
func (p Publisher) CheckAttributes(ctx context.Context, v v1.Version, want Attributes) error {
	if want == (Attributes{}) {
		return nil
	}
	if err := checkDefinition(Request{Version: v, Definition: want.Over(DefinitionFor(image.Machine{}))}.definition()); err != nil {
		return err
	}
	have, err := p.Client.Image(ctx, v.Gallery, v.Image)
	if errors.Is(err, gallery.ErrNotFound) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("compare the attributes of %s/%s: %w", v.Gallery, v.Image, err)
	}
	text := func(d v1.Image) string {
		return strings.Join([]string{d.OSType, d.OSState, d.HyperVGeneration, d.Architecture}, ", ")
	}
	if text(want.Over(have)) == text(have) {
		return nil
	}
	return &gallery.Error{
		Kind:     gallery.ErrConflict,
		Op:       "publish",
		Resource: v.Gallery + "/" + v.Image,
		Message: fmt.Sprintf("the definition is (%s), not (%s), and that cannot change; publish under another image name",
			text(have), text(want.Over(have))),
	}
}
