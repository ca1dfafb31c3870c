package v1

import (
	"net/url"
	"strconv"
)

// The values of StatusQuery.Versions.
const (
	VersionsAll       = "all"
	VersionsUnhealthy = "unhealthy"
	VersionsNone      = "none"
)

// StatusQuery selects the versions in a Status. The zero value selects all.
type StatusQuery struct {
	Versions string // VersionsAll (default), VersionsUnhealthy or VersionsNone
	Gallery  string
	Image    string // definition name; @NAME for an application
	Region   string // a target region
	State    string // Unknown, InProgress, Completed or Failed
	Limit    int    // page size; 0: no limit
	After    string // Status.Next of the previous page

	// NoProblems omits Status.Problems, which take a scan of all definitions.
	NoProblems bool
}

// Values returns the query parameters of GET /v1/status.
func (q StatusQuery) Values() url.Values {
	values := url.Values{}
	for name, value := range map[string]string{
		"versions": q.Versions, "gallery": q.Gallery, "image": q.Image, "region": q.Region, "state": q.State, "after": q.After,
	} {
		if value != "" {
			values.Set(name, value)
		}
	}
	if q.NoProblems {
		values.Set("problems", "none")
	}
	if q.Limit != 0 {
		values.Set("limit", strconv.Itoa(q.Limit))
	}
	return values
}

// VersionSummary counts the versions that match a query's gallery, image, region and state, over all pages.
type VersionSummary struct {
	Healthy   int `json:"healthy"`
	Unhealthy int `json:"unhealthy"`
}

// Add counts one version.
func (s *VersionSummary) Add(v VersionStatus) {
	if v.Healthy() {
		s.Healthy++
	} else {
		s.Unhealthy++
	}
}

// Healthy reports whether every replica of the version is complete and has no error.
func (v VersionStatus) Healthy() bool {
	for _, region := range v.Regions {
		for _, replica := range region.Replicas {
			if replica.State != "Completed" || replica.Reason != "" {
				return false
			}
		}
	}
	return v.State == "Completed"
}
