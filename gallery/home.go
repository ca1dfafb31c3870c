package gallery

// TargetsHome reports whether the version's location is one of its target regions. It is, unless an operator drained or
// removed that region.
func (v *ImageVersion) TargetsHome() bool {
	_, ok := v.Publishing.Target(v.Location)
	return ok
}
