package cli

import (
	"github.com/spf13/cobra"

	"loggia/cmd/loggia/internal/interrupt"
	"loggia/internal/logqueue"
)

// BecomeDaemon keeps a long-running command working when the reader of its standard error stalls or ends. From now on,
// that output passes through a bounded queue. Call flush before the command returns.
func (env *Env) BecomeDaemon(cmd *cobra.Command) (flush func()) {
	interrupt.SurviveBrokenPipes()
	queue := logqueue.New(env.UI.Err)
	env.UI.Err = queue
	cmd.SetErr(queue)
	return queue.Flush
}
