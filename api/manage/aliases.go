package manage

import (
	"fmt"
	"strings"

	"loggia/api/v1"
	"loggia/gallery"
)

func regionStrings(regions []gallery.RegionName) []string {
	return each(regions, func(r gallery.RegionName) string { return string(r) })
}

func toAliases(aliases []gallery.Alias) (latestIn []string, channels []v1.VersionChannel) {
	for _, a := range aliases {
		if a.Selector.Channel == "" {
			latestIn = regionStrings(a.Regions)
		} else {
			channels = append(channels, v1.VersionChannel{Name: string(a.Selector.Channel), Regions: regionStrings(a.Regions)})
		}
	}
	return latestIn, channels
}

func toWarning(lost gallery.Alias) v1.Warning {
	w := v1.Warning{Alias: lost.Selector.String(), Regions: regionStrings(lost.Regions)}
	missing := "a latest version"
	if lost.Selector.Channel != "" {
		missing = "a version on channel " + w.Alias
	}
	w.Message = fmt.Sprintf("this change leaves %s without %s", strings.Join(w.Regions, ", "), missing)
	return w
}
