package v1

import "strings"

// Feature is a named property of an image definition, such as SecurityType=TrustedLaunch.
type Feature struct {
	Name            string `json:"name"`
	Value           string `json:"value"`
	StartsAtVersion string `json:"startsAtVersion,omitempty"` // the first version that has it; default: all
}

// Feature returns the image's feature with this name, in any case, or the zero Feature.
func (i Image) Feature(name string) Feature {
	for _, f := range i.Features {
		if strings.EqualFold(f.Name, name) {
			return f
		}
	}
	return Feature{}
}

// Recommended describes the machines that an image is meant to run on.
type Recommended struct {
	VCPUs  Bounds `json:"vCPUs,omitzero"`
	Memory Bounds `json:"memory,omitzero"` // GiB
}

// Bounds is an inclusive range. An absent end is open.
type Bounds struct {
	Min *int32 `json:"min,omitempty"`
	Max *int32 `json:"max,omitempty"`
}

// PurchasePlan names a marketplace plan.
type PurchasePlan struct {
	Name      string `json:"name,omitempty"`
	Publisher string `json:"publisher,omitempty"`
	Product   string `json:"product,omitempty"`
}
