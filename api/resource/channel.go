package resource

import (
	"fmt"
	"strings"

	"loggia/api/v1"
	"loggia/gallery"
)

// ChannelRef names a channel.
type ChannelRef struct {
	Image gallery.ImageRef
	Name  gallery.ChannelName
}

// String writes gallery/image/channel.
func (r ChannelRef) String() string { return r.Image.String() + "/" + string(r.Name) }

// Warnings describes the aliases that a change leaves without a version.
func Warnings(lost []gallery.Alias) (warnings []v1.Warning) {
	for _, alias := range lost {
		w := v1.Warning{Alias: alias.Selector.String()}
		for _, region := range alias.Regions {
			w.Regions = append(w.Regions, string(region))
		}
		missing := "a latest version"
		if alias.Selector.Channel != "" {
			missing = "a version on channel " + w.Alias
		}
		w.Message = fmt.Sprintf("this change leaves %s without %s", strings.Join(w.Regions, ", "), missing)
		warnings = append(warnings, w)
	}
	return warnings
}
