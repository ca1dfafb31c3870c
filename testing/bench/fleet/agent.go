package main

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/internal/backoff"
)

// simulatedAgent sends the requests of a real agent, but downloads and installs nothing.
type simulatedAgent struct {
	client *client.Client
	report v1.AgentReport
	cursor string

	failures atomic.Int64
	learned  atomic.Pointer[time.Time] // when it first looked up newVersion
}

func newSimulatedAgent(name string, c *client.Client) *simulatedAgent {
	return &simulatedAgent{client: c, report: v1.AgentReport{Machine: uuid.NewString(), Session: uuid.NewString(),
		Hostname: name + ".example.org", Agent: "0.0.0-bench", Platform: "linux/amd64",
		Images: []v1.ImageReport{{Follow: follow, Driver: "directory"}}}}
}

func (a *simulatedAgent) run(ctx context.Context, delay time.Duration) {
	defer a.client.Close()
	for backoff.Sleep(ctx, delay) == nil {
		if delay = 0; a.step(ctx) != nil && ctx.Err() == nil {
			a.failures.Add(1)
			delay = time.Second + rand.N(4*time.Second)
		}
	}
}

// step waits for a change, and then updates the host.
func (a *simulatedAgent) step(ctx context.Context) error {
	result, err := a.client.SyncAgent(ctx, v1.AgentSync{Report: a.report, Cursor: a.cursor, WaitSeconds: 45})
	if err != nil || result.Cursor == a.cursor {
		return err
	}
	version, err := a.client.Version(ctx, galleryName, imageName, channel, "")
	if err != nil {
		return err
	}
	if now := time.Now(); version.Name == newVersion {
		a.learned.CompareAndSwap(nil, &now)
	}
	if state := &a.report.Images[0]; state.Current != version.Name {
		state.Target = version.Name
		a.report.Sequence++
		// A real agent also holds a request while it installs, and cancels it for the next report.
		installing, cancel := context.WithTimeout(ctx, 2*time.Second+rand.N(2*time.Second))
		defer cancel()
		_, err := a.client.SyncAgent(installing, v1.AgentSync{Report: a.report, Cursor: result.Cursor, WaitSeconds: 45})
		if err != nil && installing.Err() == nil {
			return err
		}
		state.Current, state.Target = version.Name, ""
		state.Versions = append([]v1.HeldVersion{{Version: version.Name, Root: version.Disks[0].Root}}, state.Versions...)
		a.report.Sequence++
	}
	a.cursor = result.Cursor
	return nil
}
