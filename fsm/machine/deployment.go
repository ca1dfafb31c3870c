package machine

import (
	"slices"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

// A refused or interrupted request leaves its staged documents behind. These limits remove them.
const (
	stagedDocumentLife = 10 * time.Minute
	maxStagedDocuments = 128
)

func deploymentStage(e *entry, c *command.DeploymentStage) (*none, error) {
	data, err := e.takeDocument(c.Document)
	if err != nil {
		return nil, err
	}
	e.pruneStagedDocuments()
	state.Put(e.Tx, &gallery.StagedDocument{ID: c.Document.ID, Data: data, Updated: e.Now()})
	return nil, nil
}

func (e *entry) pruneStagedDocuments() {
	staged := e.StagedDocuments()
	slices.SortStableFunc(staged, func(a, b *gallery.StagedDocument) int { return b.Updated.Compare(a.Updated) })
	for i, d := range staged {
		if i >= maxStagedDocuments || e.Now().Sub(d.Updated) > stagedDocumentLife {
			state.Delete(e.Tx, d)
		}
	}
}

// takeDocument assembles a document and removes its staged part.
func (e *entry) takeDocument(d command.Document) ([]byte, error) {
	if d.Offset == 0 {
		return d.Data, nil
	}
	staged := e.StagedDocument(d.ID)
	if staged == nil || len(staged.Data) < d.Offset {
		return nil, fail(gallery.ErrUnavailable, "", "the deployment was not stored completely; try again")
	}
	state.Delete(e.Tx, staged)
	return slices.Concat(staged.Data[:d.Offset], d.Data), nil
}

func deploymentStart(e *entry, c *command.DeploymentStart) (_ *none, err error) {
	ref := c.Ref
	switch group := e.Group(ref.Group); {
	case group != nil:
		ref.Group = group.Ref
	case !ref.AtSubscription():
		return nil, fail(gallery.ErrNoGroup, ref.Group.String(), "no such resource group")
	case e.Subscription(ref.Group.Subscription) == nil:
		return nil, notFound("subscription", ref.Group.Subscription)
	}
	if old := e.Deployment(c.Ref); old != nil && old.State == gallery.DeploymentRunning {
		return nil, stillRunning(old)
	}
	running := slices.DeleteFunc(e.RunningDeployments(), func(d *gallery.Deployment) bool {
		return d.Ref.Group.Subscription != ref.Group.Subscription
	})
	if len(running) >= gallery.MaxRunningDeployments {
		return nil, fail(gallery.ErrLimit, c.Ref.Name, "the subscription has %d running deployments; wait for one to end", len(running))
	}
	row := &gallery.Deployment{Ref: ref, Run: c.Run,
		State: gallery.DeploymentRunning, Started: e.Now(), Updated: e.Now()}
	if row.Template, err = e.takeDocument(c.Template); err != nil {
		return nil, err
	}
	if row.Input, err = e.takeDocument(c.Input); err != nil {
		return nil, err
	}
	if row.Report, err = e.takeDocument(c.Report); err != nil {
		return nil, err
	}
	if e.event != nil {
		e.event.Status = gallery.EventAccepted
		row.Event = new(*e.event)
	}
	state.Put(e.Tx, row)
	e.pruneStagedDocuments()
	e.pruneDeployments(ref.Group.Subscription)
	return nil, nil
}

func stillRunning(d *gallery.Deployment) error {
	return fail(gallery.ErrConflict, d.Ref.Name, "the deployment is still running; wait for it or cancel it")
}

// pruneDeployments removes the oldest finished deployments beyond the limits of the history.
func (e *entry) pruneDeployments(sub gallery.SubscriptionID) {
	const rowOverhead = 2 << 10
	all := e.Deployments(sub)
	slices.SortStableFunc(all, func(a, b *gallery.Deployment) int { return b.Updated.Compare(a.Updated) })
	size, counts := 0, map[gallery.GroupRef]int{}
	for _, d := range all {
		size += rowOverhead + len(d.Template) + len(d.Report)
		counts[d.Ref.Group]++
		excess := size > gallery.MaxDeploymentHistory || counts[d.Ref.Group] > gallery.MaxGroupDeployments
		if excess && d.State != gallery.DeploymentRunning {
			state.Delete(e.Tx, d)
		}
	}
}

func deploymentReport(e *entry, c *command.DeploymentReport) (_ *none, err error) {
	old := e.Deployment(c.Ref)
	if old == nil || old.Run != c.Run || old.State != gallery.DeploymentRunning {
		return nil, fail(gallery.ErrConflict, c.Ref.Name, "this run of the deployment has ended")
	}
	row := *old
	if row.Report, err = e.takeDocument(c.Report); err != nil {
		return nil, err
	}
	e.setDeploymentState(row, c.State)
	return nil, nil
}

func (e *entry) setDeploymentState(row gallery.Deployment, to gallery.DeploymentState) {
	row.State, row.Updated = to, e.Now()
	if to != gallery.DeploymentRunning {
		e.logDeploymentEnd(&row, to)
		row.Input, row.Event = nil, nil
	}
	state.Put(e.Tx, &row)
}

// logDeploymentEnd logs the outcome of a run, unless it has ended before.
func (e *entry) logDeploymentEnd(row *gallery.Deployment, outcome gallery.DeploymentState) {
	if row.Event == nil {
		return
	}
	event := *row.Event
	event.Time, event.Status = e.Now(), gallery.EventSucceeded
	if outcome != gallery.DeploymentSucceeded {
		event.Status, event.Code = gallery.EventFailed, "Deployment"+string(outcome)
	}
	e.appendEvent(event)
}

func deploymentCancel(e *entry, c *command.DeploymentCancel) (*none, error) {
	row := e.Deployment(c.Ref)
	if row == nil {
		return nil, notFound("deployment", c.Ref)
	}
	if row.State != gallery.DeploymentRunning {
		return nil, fail(gallery.ErrConflict, c.Ref.Name, "only a running deployment can be canceled; its state is %s", row.State)
	}
	e.setDeploymentState(*row, gallery.DeploymentCanceled)
	return nil, nil
}

func deploymentDelete(e *entry, c *command.DeploymentDelete) (*none, error) {
	row := e.Deployment(c.Ref)
	if row == nil {
		return nil, notFound("deployment", c.Ref)
	}
	if row.State == gallery.DeploymentRunning {
		return nil, stillRunning(row)
	}
	state.Delete(e.Tx, row)
	return nil, nil
}

func (e *entry) sweepDeployments(ref gallery.GroupRef, out *command.GroupDeleted) bool {
	for _, d := range e.DeploymentsOfGroup(ref) {
		if !spent(out) {
			return false
		}
		e.dropDeployment(d)
	}
	return true
}

// dropDeployment removes a deployment whose scope is deleted. That cancels its run.
func (e *entry) dropDeployment(d *gallery.Deployment) {
	e.logDeploymentEnd(d, gallery.DeploymentCanceled)
	state.Delete(e.Tx, d)
}
