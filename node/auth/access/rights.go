package access

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"loggia/api/audit"
	"loggia/api/authz"
	"loggia/api/resource"
	"loggia/gallery"
)

// Rights checks permissions on the resources that a request body names, which a route cannot check.
type Rights struct {
	*Access
	Names
}

// Upload checks that the caller may upload a disk for target. It returns the target's canonical id and the tenant that
// will own the disk. Errors refer to the target as named.
func (r Rights) Upload(ctx context.Context, target, named string) (string, gallery.TenantID, error) {
	t, tenant, err := r.Wanted(target)
	if err != nil {
		return "", "", err
	}
	if target != "" {
		target = t.Scope
	}
	return target, tenant, authz.Check(ctx, r.Access, t, named)
}

// Allowed checks that the caller may perform action at scope. Errors refer to the scope as named.
func (r Rights) Allowed(ctx context.Context, action, scope, named string) error {
	return authz.Check(ctx, r.Access, authz.Target{Scope: scope, Action: action}, named)
}

// Read checks that the caller may read the version with these /v1 names.
func (r Rights) Read(ctx context.Context, g, i, v string) error {
	r.scope = resource.ScopeOf(ctx)
	return authz.Check(ctx, r.Access, authz.Target{Scope: r.Version(g, i, v), Action: actionReadVersion}, fmt.Sprintf("%s/%s/%s", g, i, v))
}

// All reports whether the caller may read all content of a domain: the versions, applications and snapshots of every
// subscription.
func (r Rights) All(ctx context.Context, d gallery.Domain) bool {
	subscriptions := r.Access.o.State().Subscriptions(d.Tenant())
	for _, s := range subscriptions {
		for _, action := range []string{actionReadVersion, actionReadApplication, actionReadContent, actionExportDisk, actionReadImage} {
			if r.Check(ctx, action, "/subscriptions/"+string(s.ID)) != nil {
				return false
			}
		}
	}
	return len(subscriptions) > 0
}

const (
	actionReadVersion     = "Microsoft.Compute/galleries/images/versions/read"
	actionReadApplication = "Microsoft.Compute/galleries/applications/versions/read"
	actionExportDisk      = "Microsoft.Compute/disks/beginGetAccess/action"
	actionReadImage       = "Microsoft.Compute/images/read"
	actionReadContent     = "Microsoft.Compute/snapshots/beginGetAccess/action"
)

// Disk checks that the caller may build a resource from a disk. The caller must be allowed to read a version that has
// the disk, or to write the target that it was uploaded for. A refusal and a missing disk both give ErrNotFound (S2).
// The version or snapshot is noted as a source for the activity log.
func (r Rights) Disk(ctx context.Context, id gallery.DiskID) error {
	v := r.Access.o.State()
	for _, row := range v.VersionsOfDisk(id) {
		ref := row.Ref
		action := actionReadVersion
		segment := "/images/"
		if ref.Kind == gallery.ArtifactApplication {
			action = actionReadApplication
			segment = "/applications/"
		}
		scope := GroupScope(ref.Subscription, string(row.ResourceGroup)) + "/providers/Microsoft.Compute/galleries/" +
			string(ref.Gallery) + segment + string(ref.Image) + "/versions/" + ref.Version.String()
		if err := r.Check(ctx, action, scope); !errors.Is(err, gallery.ErrForbidden) {
			audit.Source(ctx, strings.TrimSuffix(action, "/read"), scope)
			return err
		}
	}

	for _, row := range v.SnapshotsOfDisk(id) {
		err := r.Check(ctx, row.Ref.Kind.Type()+"/read", row.Scope())
		if err == nil && gallery.ExportPolicyOf(row.Wire).Check() != nil { // a copy does not inherit the policy
			err = r.Check(ctx, row.Ref.Kind.Type()+"/write", row.Scope())
		}
		if !errors.Is(err, gallery.ErrForbidden) {
			audit.Source(ctx, row.Ref.Kind.Type(), row.Scope())
			return err
		}
	}

	if u := v.UploadOfDisk(id); u != nil {
		if _, _, err := r.Upload(ctx, u.Target, string(id)); !errors.Is(err, gallery.ErrForbidden) {
			return err
		}
	}
	return &gallery.Error{Kind: gallery.ErrNotFound, Op: "use disk", Resource: string(id), Message: "does not exist"}
}
