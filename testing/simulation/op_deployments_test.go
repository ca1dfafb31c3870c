//go:build full

package simulation

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"loggia/gallery"
)

func init() {
	register(operation{"deploy a version from a disk", 3, with((*sim).deploy, func(d disk) bool { return !d.lost })})
}

// deploy creates a version with a template. The secure parameter must not be readable afterwards.
func (s *sim) deploy(source disk) {
	if c, predictable := source.exportState(s); c.revoked != "" || !predictable {
		return
	}
	const secret = "73914682"
	t := source.owner
	g, _ := some(s, func(g galleryState) bool { return g.owner == t })
	v := s.newVersion(g, "os", source.regions[0], source.data)
	var targets []object
	for _, region := range v.regions {
		targets = append(targets, object{"name": region})
	}
	output := pick(s, []string{"[concat('x', parameters('s'))]", "[string(createObject(parameters('s'), 1))]",
		"[string(json(parameters('s')))]"})
	template := object{
		"parameters": object{"s": object{"type": "secureString"}},
		"outputs":    object{"o": object{"type": "string", "value": output}},
		"resources": []object{{"type": "Microsoft.Compute/galleries/images/versions", "apiVersion": galleriesAPI,
			"name": g.name + "/os/" + v.name, "location": v.regions[0], "properties": object{
				"publishingProfile": object{"targetRegions": targets},
				"storageProfile":    object{"osDiskImage": object{"source": object{"id": source.id}}}}}},
	}
	id := t.group("images") + "/providers/Microsoft.Resources/deployments/" + s.name("deployment")
	s.write(request{by: t.user, what: fmt.Sprintf("deploy %s in %v", v, v.regions), repeated: gallery.ErrConflict,
		do: arm(http.MethodPut, id, resourcesAPI, object{"properties": object{"mode": "Incremental", "template": template,
			"parameters": object{"s": object{"value": secret}}}})})
	var result json.RawMessage
	ended := func(state string) bool { return strings.Contains(string(result), `"provisioningState":"`+state+`"`) }
	s.eventually(documented, t.user, s.nodeIn(), "finish the deployment", func(ctx context.Context, c *session) error {
		if err := armInto(&result, http.MethodGet, id, resourcesAPI, nil)(ctx, c); err != nil || ended("Succeeded") || ended("Failed") {
			return err
		}
		return fmt.Errorf("still running: %s", result)
	})
	switch refused := s.admission(v); {
	case strings.Contains(string(result), secret):
		s.violate(private, "the deployment shows its secure parameter: %s", result)
	case ended("Failed") != (len(refused) > 0):
		s.violate(documented, "want the refusals %v, got %s", refused, result)
	case len(refused) == 0:
		s.model[v.id] = v
	}
}
