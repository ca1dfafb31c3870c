package leader

import (
	"context"
	"log/slog"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/node/controller/schedule"
	"loggia/node/raftclient"
)

// Templates runs a deployment and stores its outcome. It is called again after an error. *azure.Registry implements it.
type Templates interface {
	RunDeployment(context.Context, gallery.Deployment) error
}

// Deployer keeps one job for each running deployment.
type Deployer struct {
	State     raftclient.State
	Templates Templates
	Log       *slog.Logger
}

// Run works until ctx ends, which it must when the node loses leadership. The next leader repeats unfinished runs.
func (d Deployer) Run(ctx context.Context) error {
	return schedule.Workers[gallery.OperationID, *gallery.Deployment]{
		State: d.State,
		List:  (*state.View).RunningDeployments,
		Key:   func(row *gallery.Deployment) gallery.OperationID { return row.Run },
		Work:  d.deploy,
	}.Run(ctx)
}

func (d Deployer) deploy(ctx context.Context, row *gallery.Deployment) {
	for retry := backoff.New(backoff.Policy{Base: time.Second, Max: 10 * time.Second}, nil); ; {
		err := d.Templates.RunDeployment(ctx, *row)
		if err == nil || retry.Wait(ctx) != nil {
			return
		}
		d.Log.Warn("retrying an interrupted deployment", "deployment", row.Ref.Scope(), "error", err)
	}
}
