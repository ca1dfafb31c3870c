package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/remedy"
	"loggia/internal/textinput"
)

// UseDescriptor warns if an OVA's descriptor differs from the request's definition. With adopt, it first makes the
// descriptor's settings those of a definition that the request creates, as far as chosen leaves them open.
func (p Publisher) UseDescriptor(ctx context.Context, r *Request, descriptor []byte, adopt bool,
	chosen Attributes) error {
	machine := ParseDescriptor(descriptor)
	if adopt {
		if machine == (Machine{}) {
			return clierr.Usagef("%s: the image must be an OVA that declares its OS or firmware; %s",
				remedy.FromDescriptor, remedy.ChooseDefinition)
		}
		r.Definition = chosen.Over(machine.Definition())
	}
	p.CheckDescriptor(ctx, *r, machine)
	return nil
}

// Attributes are the immutable settings of an image definition that decide how its versions boot. An empty one is open.
type Attributes struct{ OSType, OSState, HyperVGeneration, Architecture string }

// Over returns the definition d with the attributes that are not open.
func (a Attributes) Over(d v1.Image) v1.Image {
	d.OSType = cmp.Or(textinput.Choice(a.OSType, "Linux", "Windows"), d.OSType)
	d.OSState = cmp.Or(textinput.Choice(a.OSState, "Generalized", "Specialized"), d.OSState)
	d.HyperVGeneration = cmp.Or(textinput.Choice(a.HyperVGeneration, "V1", "V2"), d.HyperVGeneration)
	d.Architecture = cmp.Or(textinput.Choice(a.Architecture, "x64", "Arm64"), d.Architecture)
	return d
}

// CheckAttributes fails if the attributes are invalid, or if the definition of v exists with other ones.
func (p Publisher) CheckAttributes(ctx context.Context, v v1.Version, want Attributes) error {
	if want == (Attributes{}) {
		return nil
	}
	if err := checkDefinition(Request{Version: v, Definition: want.Over(Machine{}.Definition())}.definition()); err != nil {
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
