package resource

import (
	"time"

	"loggia/api/v1"
	"loggia/gallery"
)

// DescribeRetention returns a policy in the form of /v1.
func DescribeRetention(p gallery.RetentionPolicy) v1.RetentionPolicy {
	out := v1.RetentionPolicy{
		Keep:            p.Keep,
		MaxVersions:     p.MaxVersions,
		MaxAgeSeconds:   int64(p.MaxAge / time.Second),
		KeepUsedSeconds: int64(p.KeepUsed / time.Second),
	}
	if periods := p.ReleasePeriods(); len(periods) > 0 {
		seconds := map[string]int64{}
		for _, spared := range periods {
			seconds[string(spared.Channel)] = int64(spared.Period / time.Second)
		}
		out.KeepReleasedSeconds = &seconds
	}
	return out
}
