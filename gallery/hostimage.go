package gallery

import "slices"

// Is reports whether this is a version with the given number and OS disk. An unknown root matches any.
func (h HeldVersion) Is(version, root string) bool {
	return h.Version == version && (h.Root == "" || root == "" || h.Root == root)
}

// CurrentVersion returns the current version with its root. It is zero if there is none.
func (i *HostImage) CurrentVersion() HeldVersion {
	if at := slices.IndexFunc(i.Versions, func(h HeldVersion) bool { return h.Version == i.Current }); at >= 0 {
		return i.Versions[at]
	}
	return HeldVersion{Version: i.Current}
}

// Held returns the versions on the host, including a current one that the report does not list.
func (i *HostImage) Held() []HeldVersion {
	if current := i.CurrentVersion(); i.Current != "" && !slices.Contains(i.Versions, current) {
		return append(slices.Clip(i.Versions), current)
	}
	return i.Versions
}

// Holds reports whether the host holds a version.
func (i *HostImage) Holds(version, root string) bool {
	return slices.ContainsFunc(i.Held(), func(h HeldVersion) bool { return h.Is(version, root) })
}
