package gallery

// Candidate is a version that `latest` may resolve to, with its regional status.
type Candidate struct {
	Version *ImageVersion
	Regions []RegionStatus // the result of Version.Status
}

// InLatest reports whether `latest` may resolve to v in region r. The region must be a target, have a complete replica
// of every disk, and not exclude the version. Unlike Azure, it does not require provisioningState Succeeded, so neither
// a failure in another region nor adding a replica changes `latest`.
//
// Deprecated: InLatest ignores revocation and quarantine. Use View.Resolve in package loggia/fsm/state, or request the
// version "latest" through package loggia/api/client.
func InLatest(v *ImageVersion, regions []RegionStatus, r RegionName) bool {
	if v.Publishing.ExcludedFromLatest(r) {
		return false
	}
	for _, s := range regions {
		if s.Region == r {
			return s.Present
		}
	}
	return false
}

// Latest returns the highest version by number that InLatest admits in region r, or nil.
//
// Deprecated: Latest ignores revocation and quarantine, so it can return a revoked version. Use View.Resolve in package
// loggia/fsm/state, or request the version "latest" through package loggia/api/client.
func Latest(r RegionName, of []Candidate) *ImageVersion {
	var best *ImageVersion
	for _, c := range of {
		if (best == nil || best.Ref.Version.Compare(c.Version.Ref.Version) < 0) && InLatest(c.Version, c.Regions, r) {
			best = c.Version
		}
	}
	return best
}

// NoLatest returns the error for an image with no eligible version in region r.
func NoLatest(image ImageRef, r RegionName) *Error {
	return &Error{
		Kind:     ErrNotFound,
		Op:       "resolve latest",
		Resource: image.String(),
		Message:  "no latest version exists for the image definition in region " + string(r),
	}
}
