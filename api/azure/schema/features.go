package schema

import (
	"maps"
	"slices"
	"strings"
)

// sameFeatures reports whether a request repeats the stored features. Order, spacing and letter case do not count,
// and the request may omit the security type that its api-version adds by default.
func sameFeatures(v Version, stored, requested any) bool {
	was, now := featureSet(stored), featureSet(requested)
	const security = "securitytype"
	if _, given := now[security]; !given && v.Knows(securityDefaults) && was[security].value == "trustedlaunchsupported" {
		delete(was, security)
	}
	return maps.Equal(was, now)
}

type feature struct{ value, startsAt string }

func featureSet(list any) map[string]feature {
	elements, _ := list.([]any)
	set := map[string]feature{}
	for _, x := range elements {
		e, _ := x.(map[string]any)
		values := strings.Split(normal(e["value"]), ",") // such as "SCSI, NVMe"
		slices.Sort(values)
		set[normal(e["name"])] = feature{strings.Join(values, ","), normal(e["startsAtVersion"])}
	}
	return set
}
