// Command s3install installs the S3 servers of the tests where they are missing, and says so.
package main

import (
	"context"
	"fmt"
	"os"

	"loggia/testing/harness/s3servers"
)

func main() {
	for _, kind := range s3servers.AllKinds() {
		if _, err := s3servers.Install(context.Background(), kind, os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, "s3install:", err)
			os.Exit(1)
		}
	}
}
