package azure

import (
	"strings"

	"loggia/api/azure/schema"
)

// sourceURLs are the members that may hold a signed URL. A path passes through every element of a list.
var sourceURLs = []string{
	"properties.creationData.sourceUri",
	"properties.storageProfile.osDisk.blobUri",
	"properties.publishingProfile.source.mediaLink",
	"properties.publishingProfile.source.defaultConfigurationLink",
	"properties.storageProfile.osDiskImage.source.uri",
	"properties.storageProfile.dataDiskImages.source.uri",
}

// render returns a resource as the caller may see it. The query of a source URL is a credential, so it is shown only
// to callers who may write the resource. Those need it: Terraform compares it with its configuration.
func (r *request) render(k schema.Kind, s shown) schema.Tree {
	out := schema.Render(k, r.version, s.tree)
	for _, path := range sourceURLs {
		rewriteText(out, path, func(link string) string {
			bare, _, hasQuery := strings.Cut(link, "?")
			if hasQuery && r.h.o.Access.Check(r.Context(), text(s.tree, "type")+"/write", text(s.tree, "id")) == nil {
				return link
			}
			return bare
		})
	}
	return out
}

// rewriteText replaces the strings at a dotted path.
func rewriteText(t schema.Tree, path string, rewrite func(string) string) {
	name, rest, _ := strings.Cut(path, ".")
	switch value := t[name].(type) {
	case string:
		t[name] = rewrite(value)
	case map[string]any:
		rewriteText(value, rest, rewrite)
	case []any:
		for _, element := range objects(t, name) {
			rewriteText(element, rest, rewrite)
		}
	}
}
