package removal

import (
	"fmt"

	"loggia/api/v1"
)

// HolderWarnings says how many hosts hold a version or an image. It returns nothing if none does.
func HolderWarnings(name string, h *v1.Holders) []v1.Warning {
	if h == nil || h.Hosts == 0 {
		return nil
	}
	subject := fmt.Sprintf("%d hosts hold", h.Hosts)
	if h.Hosts == 1 {
		subject = "1 host holds"
	}
	return []v1.Warning{{Message: fmt.Sprintf("%s %s (current on %d, offline: %d)", subject, name, h.Current, h.Offline)}}
}

// Warnings says how many hosts hold each image.
func (p Plan) Warnings() (warnings []v1.Warning) {
	for _, d := range p.Definitions {
		warnings = append(warnings, HolderWarnings(p.Gallery+"/"+d.Name, d.Hosts)...)
	}
	return warnings
}
