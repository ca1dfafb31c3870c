// Command s3install installs the S3 servers of the tests where they are missing: those that it is given, or all.
package main

import (
	"context"
	"fmt"
	"os"

	"loggia/testing/harness/s3servers"
)

func main() {
	kinds := s3servers.AllKinds()
	if len(os.Args) > 1 {
		kinds = nil
		for _, name := range os.Args[1:] {
			kinds = append(kinds, s3servers.Kind(name))
		}
	}
	for _, kind := range kinds {
		if _, err := s3servers.Install(context.Background(), kind, os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, "s3install:", err)
			os.Exit(1)
		}
	}
}
