package schema

// Render returns the response for a tree. It is a copy with the members added that some clients crash without.
func Render(k Kind, v Version, t Tree) Tree {
	out, _ := clone(t).(Tree)
	ensureChild(out, "tags") // az cannot set a tag without it
	p, _ := out["properties"].(Tree)
	if p == nil {
		return out
	}
	switch k {
	case Gallery:
		profile, _ := p["sharingProfile"].(Tree)
		delete(profile, "groups") // returned only with $expand or $select
		if p["softDeletePolicy"] == nil {
			p["softDeletePolicy"] = Tree{"isSoftDeleteEnabled": false}
		}
	case ManagedDisk:
		if p["networkAccessPolicy"] == nil {
			p["networkAccessPolicy"] = "AllowAll"
		}
	case ImageVersion, ApplicationVersion:
		if p["safetyProfile"] == nil {
			p["safetyProfile"] = Tree{"allowDeletionOfReplicatedLocations": false}
		}
	}
	if k == ImageVersion {
		showLegacySource(v, p)
	}
	return out
}
