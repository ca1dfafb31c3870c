package e2e

import (
	"fmt"
	"strings"
	"testing"

	"loggia/api/v1"
)

// inventory lists all galleries, definitions and versions with their etags.
func inventory(t *testing.T, c *cluster) string {
	t.Helper()
	var all []string
	for _, g := range read[[]v1.Gallery](t, c.user, "gallery", "list") {
		all = append(all, g.Name+"@"+g.ETag)
		for _, i := range read[[]v1.Image](t, c.user, "image", "list", g.Name) {
			all = append(all, i.Gallery+"/"+i.Name+"@"+i.ETag)
			for _, v := range read[[]v1.Version](t, c.user, "version", "list", g.Name+"/"+i.Name) {
				all = append(all, fmt.Sprintf("%s/%s/%s@%s", v.Gallery, v.Image, v.Name, v.ETag))
			}
		}
	}
	return strings.Join(all, " ")
}
