// Package deployer runs template deployments on the leader.
package deployer

import (
	"context"
	"log/slog"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/node/controller/schedule"
)

// Deployer keeps one job for each running deployment.
type Deployer struct {
	Watched func() (*state.View, *state.Watch)
	// Deploy runs a deployment and stores its outcome. It is called again after an error.
	Deploy func(context.Context, gallery.Deployment) error
	Log    *slog.Logger
}

// Run works until ctx ends, which it must when the node loses leadership. The next leader repeats unfinished runs.
func (d Deployer) Run(ctx context.Context) error {
	return schedule.Workers[gallery.OperationID, *gallery.Deployment]{Watched: d.Watched, List: (*state.View).RunningDeployments,
		Key: func(row *gallery.Deployment) gallery.OperationID { return row.Run }, Work: d.deploy}.Run(ctx)
}

func (d Deployer) deploy(ctx context.Context, row *gallery.Deployment) {
	for retry := backoff.New(backoff.Policy{Base: time.Second, Max: 10 * time.Second}, nil); ; {
		err := d.Deploy(ctx, *row)
		if err == nil || retry.Wait(ctx) != nil {
			return
		}
		d.Log.Warn("retrying an interrupted deployment", "deployment", row.Ref.Scope(), "error", err)
	}
}
