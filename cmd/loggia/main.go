// Command loggia is the daemon of a region node and the CLI of a compute gallery.
package main

import (
	"fmt"
	"log/slog"
	"os"
	"runtime/debug"

	"loggia/cmd/loggia/internal/interrupt"
	"loggia/cmd/loggia/internal/journal"
	"loggia/cmd/loggia/internal/memlimit"
	"loggia/cmd/loggia/internal/root"
	"loggia/cmd/loggia/workflow/exit"
	"loggia/internal/logqueue"
)

const unknownVersion = "dev"

// version is set by make build, or else from the build information.
var version = unknownVersion

func main() {
	if version == unknownVersion {
		version = buildVersion(debug.ReadBuildInfo())
	}
	ctx := interrupt.Context()
	memlimit.LimitClient(ctx)
	cmd, err := root.New(version, os.Stdout, os.Stderr).ExecuteContextC(ctx)
	if err = exit.AfterSignal(ctx, err); err != nil {
		// In a daemon, standard error is a queue, so that a stalled reader cannot keep the process from exiting.
		stderr := cmd.ErrOrStderr()
		fmt.Fprintln(stderr, journal.Prefix(stderr, slog.LevelError)+"loggia: "+root.Explain(cmd, err))
		if queue, ok := stderr.(*logqueue.Queue); ok {
			queue.Flush()
		}
	}
	os.Exit(exit.Code(err))
}

// buildVersion returns the version that the Go toolchain recorded: a tag, or a pseudo-version that names the commit.
// A build outside a Git checkout has neither.
func buildVersion(info *debug.BuildInfo, ok bool) string {
	if !ok || info.Main.Version == "" || info.Main.Version == "(devel)" {
		return unknownVersion
	}
	return info.Main.Version
}
