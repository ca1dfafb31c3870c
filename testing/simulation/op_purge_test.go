//go:build full

package simulation

import (
	"context"
	"net/http"

	"github.com/google/uuid"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
)

func init() {
	register(operation{"purge without the right", 2, with((*sim).purgeWithoutRight, version.softDeleted)})
	tenantSetup = append(tenantSetup, (*sim).createBuilder)
}

// builder is a tenant's second user, who may do everything with galleries except purge.
type builder struct{ *user }

func (builder) check(*sim) {}

func (s *sim) createBuilder(t *tenant) {
	role := uuid.NewString()
	s.must(t.user, "define a role without the purge right",
		arm(http.MethodPut, t.scope()+"/providers/Microsoft.Authorization/roleDefinitions/"+role, "2022-04-01", object{
			"properties": object{"roleName": "builder of " + t.name, "assignableScopes": []string{t.scope()}, "permissions": []object{{
				"actions":    []string{"Microsoft.Compute/*"},
				"notActions": []string{"Microsoft.Compute/galleries/*/purge/action"}}}}}))
	s.model["builder/"+t.name] = builder{s.createUser(t, t.name+"-builder", role)}
}

// purgeWithoutRight tries to purge a version, and to turn off the soft delete that protects its definition.
func (s *sim) purgeWithoutRight(v version) {
	by, g := s.model["builder/"+v.owner.name].(builder).user, s.galleryOf(v)
	refused := append(s.deleteLocks(v.id), gallery.ErrForbidden)
	s.write(request{by: by, what: "purge " + v.String(), refused: refused,
		do: func(ctx context.Context, c *session) error { return c.PurgeVersion(ctx, v.gallery, v.image, v.name) }})
	if g.softDelete {
		s.write(request{by: by, what: "turn off soft delete of " + g.String(), refused: refused,
			do: func(ctx context.Context, c *session) error {
				_, err := c.PatchGallery(ctx, g.name, v1.GalleryPatch{SoftDelete: new(false)}, client.Precondition{})
				return err
			}})
	}
}
