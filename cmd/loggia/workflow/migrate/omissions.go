package migrate

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"loggia/api/v1"
)

func (p *planner) listGalleryOmissions(ctx context.Context, g sourceGallery) error {
	name := p.gallery.Name
	if sharing := g.Properties.SharingProfile.Permissions; sharing != "" && !strings.EqualFold(sharing, "Private") {
		p.omit(name, "sharing (%s); see loggia share", sharing)
	}
	if g.Identity.Type != "" && !strings.EqualFold(g.Identity.Type, "None") {
		p.omit(name, "the managed identity")
	}
	if g.Properties.SoftDeletePolicy.IsSoftDeleteEnabled {
		p.omit(name, "soft-deleted versions, and how long they are kept")
	}

	for _, c := range []struct {
		path, api, what string
		named           bool
	}{
		{"/applications", galleryAPI, "VM applications; see loggia app publish", true},
		{"/inVMAccessControlProfiles", galleryAPI, "in-VM access control profiles", true},
		{"/providers/Microsoft.Authorization/roleAssignments", assignmentAPI, "role assignments; see loggia acl role assign", false},
		{"/providers/Microsoft.Authorization/locks", lockAPI, "locks; see loggia lock create", false},
	} {
		found, err := list[struct{ Name string }](ctx, p.Azure, link(p.Source+c.path, c.api))
		switch status := statusOf(err); {
		case status == http.StatusForbidden:
			p.omit(name+" (no permission to list them)", "%s", c.what)
		case err != nil && status != http.StatusNotFound && status != http.StatusBadRequest: // not every cloud has each kind
			return err
		}

		for _, r := range found {
			if c.named {
				p.omit(name+"/"+r.Name, "%s", c.what)
			} else {
				p.omit(name, "%s", c.what)
			}
		}
	}
	return nil
}

func (p *planner) listDefinitionOmissions(d *definitionPlan) {
	if property[v1.PurchasePlan](d.source, "purchasePlan") != (v1.PurchasePlan{}) {
		p.omit(d.Name, "the Marketplace license: the purchase plan is only metadata here; check its terms")
	}
	if security := d.source.securityType(); security == "trustedlaunch" || security == "confidentialvm" {
		p.omit(d.Name, "the VM guest state (vTPM contents and UEFI variables)")
	}
}

// listVersionOmissions covers a version that will be copied.
func (p *planner) listVersionOmissions(v *versionPlan) {
	profile := v.source.Properties.PublishingProfile
	p.omit(v.Name, "the publish date: it becomes the time of the copy, also for retention")
	if v.source.hasCustomerKey() {
		p.omit(v.Name, "Azure's customer-managed keys")
	}
	if strings.EqualFold(profile.ReplicationMode, "Shallow") {
		p.omit(v.Name, "shallow replication: the copy is a full version")
	}
	if len(profile.TargetExtendedLocations) > 0 {
		p.omit(v.Name, "edge zones")
	}
	if slices.ContainsFunc(v.source.targets(), func(t sourceTarget) bool { return len(t.AdditionalReplicaSets) > 0 }) {
		p.omit(v.Name, "additional replica sets")
	}
}
