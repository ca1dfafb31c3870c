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

	"loggia/cmd/loggia/internal/exit"
	"loggia/cmd/loggia/internal/journal"
	"loggia/cmd/loggia/internal/memlimit"
	"loggia/cmd/loggia/internal/root"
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
	memlimit.LimitClient(ctx)
	cmd, err := root.New(version, os.Stdout, os.Stderr).ExecuteContextC(ctx)
	if err != nil {
		fmt.Fprintln(os.Stderr, journal.Prefix(os.Stderr, slog.LevelError)+"loggia: "+root.Explain(cmd, err))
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
