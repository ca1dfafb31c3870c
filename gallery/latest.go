package gallery

// NoLatest returns the error for an image with no eligible version in region r.
func NoLatest(image ImageRef, r RegionName) *Error {
	return &Error{
		Kind:     ErrNotFound,
		Op:       "resolve latest",
		Resource: image.String(),
		Message:  "no latest version exists for the image definition in region " + string(r),
	}
}
