package gallery

import (
	"time"

	"loggia/internal/lazyregexp"
)

// DeploymentType is the ARM type of a template deployment.
const DeploymentType = "Microsoft.Resources/deployments"

// Limits of deployments. The oldest finished deployments are removed to stay within the last two.
const (
	MaxDeploymentDocument = 256 << 10 // bytes of each stored document, compressed
	MaxRunningDeployments = 32        // per subscription
	MaxGroupDeployments   = 800       // also of those at subscription scope
	MaxDeploymentHistory  = 64 << 20  // bytes per subscription
)

// DeploymentState is the provisioning state of a deployment.
type DeploymentState string

// The states of a deployment. All but the first are final.
const (
	DeploymentRunning   DeploymentState = "Running"
	DeploymentSucceeded DeploymentState = "Succeeded"
	DeploymentFailed    DeploymentState = "Failed"
	DeploymentCanceled  DeploymentState = "Canceled"
)

// DeploymentRef names a deployment. Names are case-insensitive. At subscription scope, the group's name is empty.
type DeploymentRef struct {
	Group GroupRef `cbor:"1,keyasint"`
	Name  string   `cbor:"2,keyasint"`
}

// AtSubscription reports whether the deployment belongs to a subscription instead of a resource group.
func (r DeploymentRef) AtSubscription() bool { return r.Group.Group == "" }

// Scope returns the ARM id.
func (r DeploymentRef) Scope() string {
	parent := r.Group.Scope()
	if r.AtSubscription() {
		parent = r.Group.Subscription.Scope()
	}
	return parent + "/providers/" + DeploymentType + "/" + r.Name
}

// String returns the name.
func (r DeploymentRef) String() string { return r.Name }

var deploymentName = lazyregexp.New(`^[-\w.()]{1,64}$`)

// Validate checks the form of the reference.
func (r DeploymentRef) Validate() error {
	if _, err := ParseGroupName(string(r.Group.Group)); err != nil && !r.AtSubscription() {
		return err
	}
	var f faults
	f.id("subscription", string(r.Group.Subscription))
	f.unless(deploymentName().MatchString(r.Name), "name", "must be 1 to 64 letters, digits or characters of -_.()")
	return f.err()
}

// Deployment is the latest run of a template under one name. Apply does not interpret its three documents.
type Deployment struct {
	Ref      DeploymentRef   `cbor:"1,keyasint"`
	Run      OperationID     `cbor:"2,keyasint"`
	State    DeploymentState `cbor:"3,keyasint"`
	Started  time.Time       `cbor:"4,keyasint,omitzero"`
	Updated  time.Time       `cbor:"5,keyasint,omitzero"`
	Template []byte          `cbor:"6,keyasint,omitempty"` // for export
	Input    []byte          `cbor:"7,keyasint,omitempty"` // encrypted; removed when the run ends
	Report   []byte          `cbor:"8,keyasint,omitempty"` // progress and outputs
	Event    *Event          `cbor:"9,keyasint,omitempty"` // logged again, with the outcome, when the run ends
}

// StagedDocument is the beginning of a deployment's document that is too large for one command.
type StagedDocument struct {
	ID      string    `cbor:"1,keyasint"`
	Data    []byte    `cbor:"2,keyasint"`
	Updated time.Time `cbor:"3,keyasint,omitzero"`
}
