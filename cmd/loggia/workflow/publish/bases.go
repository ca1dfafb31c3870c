package publish

import (
	"context"
	"fmt"
	"io"

	"loggia/api/sample"
	"loggia/cmd/loggia/workflow/diff"
	transfer "loggia/transfer/publish"
)

// sampleOf returns the sample of the first source, from which the node chooses bases. Unless the source brings its own,
// it is empty if the user has named them, or if each read of the disk would be a request.
func sampleOf(ctx context.Context, named []string, sources ...Source) string {
	if len(sources) > 0 && sources[0].Sample != nil {
		return sources[0].Sample.String()
	}
	if named != nil || len(sources) == 0 {
		return ""
	}
	if s := sources[0]; s.Remote != nil || s.Root != "" { // a disk with a root comes from a bundle or a store
		return ""
	}
	return sample.Take(ctx, sources[0].Disk).String()
}

// printSharingHint points to the manual if an upload gained little from its bases.
func printSharingHint(out io.Writer, r transfer.Result) {
	hint := diff.Rebuild{Data: r.Data, New: r.SentPlain, Compressed: r.SentStored}.Hint()
	if r.HadBase && hint != "" {
		fmt.Fprintln(out, hint)
	}
}
