package schema

import (
	"strings"

	"loggia/api/azure/fault"
)

// storageSourceSince is the api-version that moved an image version's source from publishingProfile to storageProfile.
const storageSourceSince Version = "2019-07-01"

func legacySourceField() field {
	return members("source", members("managedImage", sourceText("id"))).fixed().
		but("`managedImage.id` is the old name of `storageProfile.source.id`; returned before " + string(storageSourceSince))
}

// moveLegacySource moves publishingProfile.source.managedImage.id of a request to storageProfile.source.id.
func (d *decoder) moveLegacySource(t Tree) {
	profile := child(t, "properties", "publishingProfile")
	id, _ := child(profile, "source", "managedImage")["id"].(string)
	delete(profile, "source")
	if id == "" {
		return
	}
	source := ensureChild(t, "properties", "storageProfile", "source")
	if other, _ := source["id"].(string); other != "" && !strings.EqualFold(other, id) {
		d.bad(fault.InvalidParameter, string(ImageVersion)+".properties.publishingProfile.source",
			"The source differs from storageProfile.source.id. Specify only one of them.")
	}
	source["id"] = id
}

// showLegacySource gives clients of the first api-versions the source where they expect it.
func showLegacySource(v Version, properties Tree) {
	if id := child(properties, "storageProfile", "source")["id"]; id != nil && !v.Knows(storageSourceSince) {
		ensureChild(properties, "publishingProfile", "source", "managedImage")["id"] = id
	}
}

// child returns the object at a path, or nil.
func child(t Tree, path ...string) Tree {
	for _, name := range path {
		t, _ = t[name].(Tree)
	}
	return t
}

// ensureChild returns the object at a path, and creates what is missing.
func ensureChild(t Tree, path ...string) Tree {
	for _, name := range path {
		if child(t, name) == nil {
			t[name] = Tree{}
		}
		t = child(t, name)
	}
	return t
}
