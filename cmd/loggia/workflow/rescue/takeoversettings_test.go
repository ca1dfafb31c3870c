package rescue

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	v1 "loggia/api/v1"
	"loggia/node/data/catalog"
)

// A cleared value is the hard case, because a patch takes null for no change.
func TestEveryMutableMemberHasAPatch(t *testing.T) {
	check := func(kind catalog.Kind, entry any, patch func(members) any) {
		for _, field := range reflect.VisibleFields(reflect.TypeOf(entry)) {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			text, _ := json.Marshal(patch(members{name: nil}))
			want := catalog.Mutable(kind, "g/@app", name) && name != "customActions" // only ARM has those
			if got := string(text) != "{}" && !strings.Contains(string(text), "null"); got != want {
				t.Errorf("%s of a %s gives the patch %s", name, kind, text)
			}
		}
	}
	check(catalog.KindGallery, catalog.Gallery{}, func(m members) any { return galleryPatch(m, &catalog.Gallery{}) })
	check(catalog.KindDefinition, catalog.Definition{}, func(m members) any { return definitionPatch(m, &catalog.Definition{}, v1.Image{}) })
	check(catalog.KindVersion, catalog.Version{}, func(m members) any { return versionPatch(m, &catalog.Version{}) })
}
