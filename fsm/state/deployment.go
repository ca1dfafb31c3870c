package state

import (
	"strings"

	"loggia/gallery"
)

var deployments = &table[gallery.Deployment]{name: "deployment",
	key:     func(d *gallery.Deployment) []byte { return deploymentKey(d.Ref) },
	indexes: []index[gallery.Deployment]{one("state", false, func(d *gallery.Deployment) []byte { return key(d.State) })}}

var stagedDocuments = &table[gallery.StagedDocument]{name: "stagedDocument",
	key: func(d *gallery.StagedDocument) []byte { return key(d.ID) }}

func deploymentKey(ref gallery.DeploymentRef) []byte {
	return text(groupKey(ref.Group), strings.ToLower(ref.Name))
}

// Deployment returns a deployment, or nil.
func (v *View) Deployment(ref gallery.DeploymentRef) *gallery.Deployment {
	return find(v, deployments, deploymentKey(ref))
}

// Deployments returns the deployments of a subscription.
func (v *View) Deployments(sub gallery.SubscriptionID) []*gallery.Deployment {
	return list(v, deployments, "id", key(sub))
}

// DeploymentsOfGroup returns the deployments of a resource group by name.
func (v *View) DeploymentsOfGroup(ref gallery.GroupRef) []*gallery.Deployment {
	return list(v, deployments, "id", groupKey(ref))
}

// RunningDeployments returns the running deployments of all subscriptions.
func (v *View) RunningDeployments() []*gallery.Deployment {
	return list(v, deployments, "state", key(gallery.DeploymentRunning))
}

// StagedDocument returns a staged document, or nil.
func (v *View) StagedDocument(id string) *gallery.StagedDocument {
	return find(v, stagedDocuments, key(id))
}

// StagedDocuments returns all staged documents.
func (v *View) StagedDocuments() []*gallery.StagedDocument {
	return list(v, stagedDocuments, "id", nil)
}
