package agentcmd

import (
	"context"
	"os"

	"loggia/agent"
	"loggia/agent/follow"
)

// run runs the agent, and starts it again with the file's new content at each signal. An invalid file changes nothing.
func run(ctx context.Context, path string, o agent.Options, reload <-chan os.Signal) error {
	for {
		var next agent.Options
		o.Hostname, _ = os.Hostname()
		err := follow.Supervise(ctx, func(ctx context.Context) error { return agent.Run(ctx, o) }, reload, func() error {
			loaded, err := load(path, o.Version, o.Log)
			if err != nil {
				o.Log.Error("cannot reload the file; the previous configuration stays", "error", err)
				return nil
			}
			next = loaded
			return context.Canceled
		})
		if o.Client.Close(); next.Client == nil {
			return err
		}
		if ctx.Err() != nil {
			return nil
		}
		o = next
		o.Log.Info("reloaded the file", "file", path)
	}
}
