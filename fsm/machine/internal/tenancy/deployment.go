package tenancy

import (
	"slices"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
)

// A refused or interrupted request leaves its staged documents behind. These limits remove them.
const (
	stagedDocumentLife = 10 * time.Minute
	maxStagedDocuments = 128
)

func deploymentStage(e *apply.Entry, c *command.DeploymentStage) (*apply.None, error) {
	data, err := takeDocument(e.Tx, c.Document)
	if err != nil {
		return nil, err
	}
	pruneStagedDocuments(e.Tx)
	state.Put(e.Tx, &gallery.StagedDocument{ID: c.Document.ID, Data: data, Updated: e.Now()})
	return nil, nil
}

func pruneStagedDocuments(tx *state.Tx) {
	staged := tx.StagedDocuments()
	slices.SortStableFunc(staged, func(a, b *gallery.StagedDocument) int { return b.Updated.Compare(a.Updated) })
	for i, d := range staged {
		if i >= maxStagedDocuments || tx.Now().Sub(d.Updated) > stagedDocumentLife {
			state.Delete(tx, d)
		}
	}
}

// takeDocument assembles a document and removes its staged part.
func takeDocument(tx *state.Tx, d command.Document) ([]byte, error) {
	if d.Offset == 0 {
		return d.Data, nil
	}
	staged := tx.StagedDocument(d.ID)
	if staged == nil || len(staged.Data) < d.Offset {
		return nil, apply.Fail(gallery.ErrUnavailable, "", "the deployment was not stored completely; try again")
	}
	state.Delete(tx, staged)
	return slices.Concat(staged.Data[:d.Offset], d.Data), nil
}

func deploymentStart(e *apply.Entry, c *command.DeploymentStart) (_ *apply.None, err error) {
	ref := c.Ref
	switch group := e.Group(ref.Group); {
	case group != nil:
		ref.Group = group.Ref
	case !ref.AtSubscription():
		return nil, apply.Fail(gallery.ErrNoGroup, ref.Group.String(), "no such resource group")
	case e.Subscription(ref.Group.Subscription) == nil:
		return nil, apply.NotFound("subscription", ref.Group.Subscription)
	}

	if old := e.Deployment(c.Ref); old != nil && old.State == gallery.DeploymentRunning {
		return nil, stillRunning(old)
	}
	running := slices.DeleteFunc(e.RunningDeployments(), func(d *gallery.Deployment) bool {
		return d.Ref.Group.Subscription != ref.Group.Subscription
	})
	if len(running) >= gallery.MaxRunningDeployments {
		return nil, apply.Fail(gallery.ErrLimit, c.Ref.Name,
			"the subscription has %d running deployments; wait for one to end", len(running))
	}

	row := &gallery.Deployment{
		Ref:     ref,
		Run:     c.Run,
		State:   gallery.DeploymentRunning,
		Started: e.Now(),
		Updated: e.Now(),
	}
	if row.Template, err = takeDocument(e.Tx, c.Template); err != nil {
		return nil, err
	}
	if row.Input, err = takeDocument(e.Tx, c.Input); err != nil {
		return nil, err
	}
	if row.Report, err = takeDocument(e.Tx, c.Report); err != nil {
		return nil, err
	}

	if e.Event != nil {
		e.Event.Status = gallery.EventAccepted
		row.Event = new(*e.Event)
	}

	state.Put(e.Tx, row)
	pruneStagedDocuments(e.Tx)
	pruneDeployments(e.Tx, ref.Group.Subscription)
	return nil, nil
}

func stillRunning(d *gallery.Deployment) error {
	return apply.Fail(gallery.ErrConflict, d.Ref.Name, "the deployment is still running; wait for it or cancel it")
}

// pruneDeployments removes the oldest finished deployments beyond the limits of the history.
func pruneDeployments(tx *state.Tx, sub gallery.SubscriptionID) {
	const rowOverhead = 2 << 10
	all := tx.Deployments(sub)
	slices.SortStableFunc(all, func(a, b *gallery.Deployment) int { return b.Updated.Compare(a.Updated) })
	size := 0
	counts := map[gallery.GroupRef]int{}
	for _, d := range all {
		size += rowOverhead + len(d.Template) + len(d.Report)
		counts[d.Ref.Group]++
		excess := size > gallery.MaxDeploymentHistory || counts[d.Ref.Group] > gallery.MaxGroupDeployments
		if excess && d.State != gallery.DeploymentRunning {
			state.Delete(tx, d)
		}
	}
}

func deploymentReport(e *apply.Entry, c *command.DeploymentReport) (_ *apply.None, err error) {
	old := e.Deployment(c.Ref)
	if old == nil || old.Run != c.Run || old.State != gallery.DeploymentRunning {
		return nil, apply.Fail(gallery.ErrConflict, c.Ref.Name, "this run of the deployment has ended")
	}
	row := *old
	if row.Report, err = takeDocument(e.Tx, c.Report); err != nil {
		return nil, err
	}
	setDeploymentState(e.Tx, row, c.State)
	return nil, nil
}

func setDeploymentState(tx *state.Tx, row gallery.Deployment, to gallery.DeploymentState) {
	row.State, row.Updated = to, tx.Now()
	if to != gallery.DeploymentRunning {
		logDeploymentEnd(tx, &row, to)
		row.Input = nil
		row.Event = nil
	}
	state.Put(tx, &row)
}

// logDeploymentEnd logs the outcome of a run, unless it is already logged.
func logDeploymentEnd(tx *state.Tx, row *gallery.Deployment, outcome gallery.DeploymentState) {
	if row.Event == nil {
		return
	}
	event := *row.Event
	event.Time = tx.Now()
	event.Status = gallery.EventSucceeded
	if outcome != gallery.DeploymentSucceeded {
		event.Status, event.Code = gallery.EventFailed, "Deployment"+string(outcome)
	}
	apply.AppendEvent(tx, event)
}

func deploymentCancel(e *apply.Entry, c *command.DeploymentCancel) (*apply.None, error) {
	row := e.Deployment(c.Ref)
	if row == nil {
		return nil, apply.NotFound("deployment", c.Ref)
	}
	if row.State != gallery.DeploymentRunning {
		return nil, apply.Fail(gallery.ErrConflict, c.Ref.Name, "only a running deployment can be canceled; its state is %s", row.State)
	}
	setDeploymentState(e.Tx, *row, gallery.DeploymentCanceled)
	return nil, nil
}

// CancelDeployments cancels all running deployments.
func CancelDeployments(tx *state.Tx) {
	for _, row := range tx.RunningDeployments() {
		setDeploymentState(tx, *row, gallery.DeploymentCanceled)
	}
}

func deploymentDelete(e *apply.Entry, c *command.DeploymentDelete) (*apply.None, error) {
	row := e.Deployment(c.Ref)
	if row == nil {
		return nil, apply.NotFound("deployment", c.Ref)
	}
	if row.State == gallery.DeploymentRunning {
		return nil, stillRunning(row)
	}
	state.Delete(e.Tx, row)
	return nil, nil
}

func sweepDeployments(tx *state.Tx, ref gallery.GroupRef, out *command.GroupDeleted) bool {
	for _, d := range tx.DeploymentsOfGroup(ref) {
		if !apply.CountDeletion(out) {
			return false
		}
		dropDeployment(tx, d)
	}
	return true
}

// dropDeployment removes a deployment whose scope is deleted. That cancels its run.
func dropDeployment(tx *state.Tx, d *gallery.Deployment) {
	logDeploymentEnd(tx, d, gallery.DeploymentCanceled)
	state.Delete(tx, d)
}
