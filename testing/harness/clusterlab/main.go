package clusterlab

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

// helperArg is the argument that makes the calling binary run an S3 server.
const helperArg = "s3"

// Main implements the main function of a test program. It calls run with a context that signals cancel, and exits with
// its result. If the program was re-executed as an S3 helper, Main runs the server instead.
func Main(name string, run func(context.Context) error) {
	var err error
	if len(os.Args) == 5 && os.Args[1] == helperArg {
		err = ServeS3(os.Args[2], os.Args[3], os.Args[4])
	} else {
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
		err = run(ctx)
		stop()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, name+": FAILED: "+err.Error())
		os.Exit(1)
	}
}
