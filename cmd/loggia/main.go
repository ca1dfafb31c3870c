// Command loggia is the daemon of a region node and the CLI of a compute gallery.
package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"
)

const unknownVersion = "dev"

// version is set by make build, or else from the build information.
var version = unknownVersion

func main() {
	if version == unknownVersion {
		version = buildVersion(debug.ReadBuildInfo())
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// The second signal ends the process at once.
	context.AfterFunc(ctx, stop)
	cmd, err := newRoot(version, os.Stdout, os.Stderr).ExecuteContextC(ctx)
	if err != nil {
		fmt.Fprintln(os.Stderr, journalPrefix(os.Stderr, slog.LevelError)+"loggia: "+explain(cmd, err))
	}
	os.Exit(exitCode(err))
}
