// Package deployer runs template deployments on the leader.
package deployer

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
)

const retryDelay = time.Second

// Deployer keeps one job for each running deployment.
type Deployer struct {
	Watched func() (*state.View, *state.Watch)
	// Deploy runs a deployment and stores its outcome. It is called again after an error.
	Deploy func(context.Context, gallery.Deployment) error
	Log    *slog.Logger
}

// Run works until ctx ends, which it must when the node loses leadership. The next leader repeats unfinished runs.
func (d Deployer) Run(ctx context.Context) error {
	var jobs sync.WaitGroup
	defer jobs.Wait()
	active := map[gallery.OperationID]context.CancelFunc{}
	for {
		view, watch := d.Watched()
		running := map[gallery.OperationID]bool{}
		for _, row := range view.RunningDeployments() {
			if running[row.Run] = true; active[row.Run] == nil {
				job, cancel := context.WithCancel(ctx)
				active[row.Run] = cancel
				jobs.Go(func() { d.deploy(job, *row) })
			}
		}
		for run, cancel := range active {
			if !running[run] {
				cancel()
				delete(active, run)
			}
		}
		if watch.Wait(ctx) != nil {
			return nil
		}
	}
}

func (d Deployer) deploy(ctx context.Context, row gallery.Deployment) {
	for {
		err := d.Deploy(ctx, row)
		if err == nil {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(retryDelay):
			d.Log.Warn("retrying an interrupted deployment", "deployment", row.Ref.Scope(), "error", err)
		}
	}
}
