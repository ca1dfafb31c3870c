package incus

import (
	"context"
	"errors"
	"slices"
	"strings"

	"loggia/agent/driver"
)

// markerProperty holds an image's own fingerprint, its GALLERY/IMAGE and its root. An image that is published from an
// instance may inherit the property, but has another fingerprint.
const markerProperty = "loggia.object"

func marker(o driver.Object) string {
	return strings.Join(append([]string{o.Data[fingerprintKey], o.Image}, o.Roots...), " ")
}

// Find also marks the known images that release 0.4.0 has imported.
func (d *incus) Find(ctx context.Context, known []driver.Object) (found []driver.Found, errs error) {
	var images []struct {
		Fingerprint string
		Properties  map[string]string
	}
	if err := d.get(ctx, d.url("images")+"&recursion=1", &images); err != nil {
		return nil, err
	}
	current, err := d.aliasTarget(ctx)
	if err != nil {
		return nil, err
	}

	for _, image := range images {
		id := d.id(image.Fingerprint)
		fields := strings.Fields(image.Properties[markerProperty])
		marked := len(fields) == 3 && fields[0] == image.Fingerprint
		i := slices.IndexFunc(known, func(o driver.Object) bool { return o.ID == id })
		switch {
		case i >= 0 && !marked:
			errs = errors.Join(errs, d.send(ctx, "PATCH", d.url("images/"+image.Fingerprint),
				map[string]any{"properties": map[string]string{markerProperty: marker(known[i])}}))
		case i >= 0:
		case marked && image.Properties["loggia.alias"] == d.alias:
			found = append(found, driver.Found{
				Current: image.Fingerprint == current,
				Object: driver.Object{
					Version: image.Properties["version"],
					ID:      id,
					Image:   fields[1],
					Roots:   fields[2:],
					Data:    map[string]string{remoteKey: d.Remote, projectKey: d.Project, fingerprintKey: image.Fingerprint},
				},
			})
		case image.Fingerprint == current:
			errs = errors.Join(errs, d.errForeignAlias(current))
		}
	}
	return found, errs
}
