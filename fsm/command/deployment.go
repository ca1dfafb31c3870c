package command

import (
	"loggia/gallery"
	"loggia/internal/feature"
)

const (
	KindDeploymentStage  Kind = 335
	KindDeploymentStart  Kind = 336
	KindDeploymentReport Kind = 337
	KindDeploymentCancel Kind = 338
	KindDeploymentDelete Kind = 339
)

var deploymentDefs = []Def{
	declare[DeploymentStage, noValue]("deployment.stage", feature.Deployments, byLeader),
	declare[DeploymentStart, noValue]("deployment.start", feature.Deployments, byUser),
	declare[DeploymentReport, noValue]("deployment.report", feature.Deployments, byLeader),
	declare[DeploymentCancel, noValue]("deployment.cancel", feature.Deployments, byUser),
	declare[DeploymentDelete, noValue]("deployment.delete", feature.Deployments, byUser),
}

func deploymentTarget(ref gallery.DeploymentRef) Target {
	return Target{Type: gallery.DeploymentType, ID: ref.Scope()}
}

func namesSubscriptionDeployment(c Command) bool {
	switch c := c.(type) {
	case *DeploymentStart:
		return c.Ref.AtSubscription()
	case *DeploymentReport:
		return c.Ref.AtSubscription()
	case *DeploymentCancel:
		return c.Ref.AtSubscription()
	case *DeploymentDelete:
		return c.Ref.AtSubscription()
	}
	return false
}

// Document is a byte string that may exceed MaxSize: Offset bytes that were staged under ID, followed by Data.
type Document struct {
	ID     string `cbor:"1,keyasint,omitempty"`
	Offset int    `cbor:"2,keyasint,omitempty"`
	Data   []byte `cbor:"3,keyasint,omitempty"`
}

func (d Document) check() error {
	if d.Offset < 0 || d.Offset > gallery.MaxDeploymentDocument-len(d.Data) {
		return &gallery.Error{Kind: gallery.ErrInvalid, Field: "document", Message: "is too large"}
	}
	return nil
}

// DeploymentStage appends to a staged document. A later command consumes it.
type DeploymentStage struct {
	Document Document `cbor:"1,keyasint"`
}

func (*DeploymentStage) Kind() Kind { return KindDeploymentStage }

func (c *DeploymentStage) Check() error {
	return first(checkID("id", c.Document.ID), c.Document.check())
}

// DeploymentStart begins a run. It fails with ErrConflict while a deployment of that name is running.
type DeploymentStart struct {
	Ref      gallery.DeploymentRef `cbor:"1,keyasint"`
	Run      gallery.OperationID   `cbor:"2,keyasint"`
	Template Document              `cbor:"3,keyasint"`
	Input    Document              `cbor:"4,keyasint"`
	Report   Document              `cbor:"5,keyasint"`
}

func (*DeploymentStart) Kind() Kind { return KindDeploymentStart }

func (c *DeploymentStart) Check() error {
	return first(c.Ref.Validate(), checkID("run", c.Run), c.Template.check(), c.Input.check(), c.Report.check())
}

func (c *DeploymentStart) Action(Resolver) Action { return deploymentTarget(c.Ref).write() }

// DeploymentReport stores the progress or the outcome of a run. It fails with ErrConflict if that run has ended.
type DeploymentReport struct {
	Ref    gallery.DeploymentRef   `cbor:"1,keyasint"`
	Run    gallery.OperationID     `cbor:"2,keyasint"`
	State  gallery.DeploymentState `cbor:"3,keyasint"`
	Report Document                `cbor:"4,keyasint"`
}

func (*DeploymentReport) Kind() Kind { return KindDeploymentReport }

func (c *DeploymentReport) Check() error {
	switch c.State {
	case gallery.DeploymentRunning, gallery.DeploymentSucceeded, gallery.DeploymentFailed:
		return first(c.Ref.Validate(), c.Report.check())
	}
	return &gallery.Error{Kind: gallery.ErrInvalid, Field: "state", Message: "must be Running, Succeeded or Failed"}
}

// DeploymentCancel ends a running deployment. It fails with ErrConflict if the deployment has ended.
type DeploymentCancel struct {
	Ref gallery.DeploymentRef `cbor:"1,keyasint"`
}

func (*DeploymentCancel) Kind() Kind { return KindDeploymentCancel }

func (c *DeploymentCancel) Check() error { return c.Ref.Validate() }

func (c *DeploymentCancel) Action(Resolver) Action { return deploymentTarget(c.Ref).action("cancel") }

// DeploymentDelete removes a deployment from the history. It fails with ErrConflict while the deployment is running.
type DeploymentDelete struct {
	Ref gallery.DeploymentRef `cbor:"1,keyasint"`
}

func (*DeploymentDelete) Kind() Kind { return KindDeploymentDelete }

func (c *DeploymentDelete) Check() error { return c.Ref.Validate() }

func (c *DeploymentDelete) Action(Resolver) Action { return deploymentTarget(c.Ref).delete() }
