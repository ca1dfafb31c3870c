package gallery

import (
	"slices"
	"strings"
)

// ScopeName returns what a resource id refers to and the name that people use for it, such as "channel" and
// "golden/debian/stable". The name of a subscription is its id. The noun is empty for an id of any other form.
func ScopeName(scope string) (noun, name string) {
	// /subscriptions/2/resourceGroups/4/providers/6/galleries/8/images/10/versions/12
	parts := strings.Split(scope, "/")
	switch {
	case len(parts) == 3 && strings.EqualFold(parts[1], "subscriptions"):
		return "subscription", parts[2]
	case len(parts) == 5 && strings.EqualFold(parts[3], "resourceGroups"):
		return "resource group", parts[4]
	case len(parts) < 9 || len(parts)%2 == 0:
		return "", scope
	}
	var names []string
	for i := 8; i < len(parts); i += 2 {
		noun = scopeNouns[strings.ToLower(parts[i-1])]
		if noun == "" {
			return "", scope
		}
		if noun == "application" {
			parts[i] = "@" + parts[i]
		}
		names = append(names, parts[i])
	}
	if noun == "image" && len(names) == 1 {
		noun = "managed image"
	}
	return noun, strings.Join(names, "/")
}

var scopeNouns = map[string]string{
	"galleries": "gallery", "images": "image", "applications": "application", "versions": "version", "channels": "channel",
	"snapshots": "snapshot", "disks": "managed disk", "diskencryptionsets": "encryption set",
}

// DescribeScope names a resource for a caller who knows its subscription, as in "version golden/debian/1.0.0".
func DescribeScope(scope string) string {
	noun, name := ScopeName(scope)
	if noun == "subscription" {
		return "the subscription"
	}
	return strings.TrimSpace(noun + " " + name)
}

// ScopeOfName returns the id of GALLERY[/IMAGE[/CHANNEL or VERSION]], given the id of that gallery.
func ScopeOfName(galleryID, name string) (string, error) {
	parts := strings.Split(name, "/")
	if len(parts) > 3 || slices.Contains(parts, "") {
		return "", invalid("scope", "%.200q must be GALLERY, GALLERY/IMAGE, GALLERY/IMAGE/CHANNEL or GALLERY/IMAGE/VERSION", name)
	}
	if _, err := ParseGalleryName(parts[0]); err != nil || len(parts) == 1 {
		return galleryID, err
	}
	image, err := ParseImageRef("", parts[0]+"/"+parts[1])
	if err != nil {
		return "", err
	}
	id := galleryID + "/images/" + string(image.Image)
	if image.Kind == ArtifactApplication {
		id = galleryID + "/applications/" + string(image.Image)
	}
	if len(parts) == 2 {
		return id, nil
	}
	if channel, err := ParseChannelName(parts[2]); err == nil {
		return ChannelScope(id, channel), nil
	}
	if _, err := ParseVersion(parts[2]); err != nil {
		return "", invalid("version", "%.80q must be a number such as 1.2.0, or the name of a channel", parts[2])
	}
	return id + "/versions/" + parts[2], nil
}
