package image

import (
	"errors"
	"fmt"
	"strings"

	"loggia/diskformat"
	"loggia/internal/remedy"
	"loggia/transfer/codec"
)

var asIsHint = remedy.Newf("use %s to take the bytes as a raw disk anyway", remedy.AsIs)

// refusal is an error with its own message, which errors.Is matches with one of diskformat's errors.
type refusal struct {
	kind error
	*remedy.Message
}

func (r *refusal) Unwrap() error { return r.kind }

func refuse(kind error, format string, args ...any) error {
	return &refusal{kind, remedy.Newf(format, args...)}
}

func errSeveralDisks(names []string) error {
	return refuse(diskformat.ErrFormat, "the archive holds %d disks; choose one with %s: %s",
		len(names), remedy.Member, quoteList(names))
}

// quoteList formats untrusted names for a message.
func quoteList(names []string) string {
	const limit = 20
	var quoted []string
	for _, name := range names[:min(len(names), limit)] {
		quoted = append(quoted, fmt.Sprintf("%.200q", name))
	}
	if len(names) > limit {
		quoted = append(quoted, fmt.Sprintf("and %d more", len(names)-limit))
	}
	return strings.Join(quoted, ", ")
}

// codecError makes a decompression error match the corresponding error of diskformat.
func codecError(err error) error {
	for _, x := range []struct{ is, kind error }{
		{codec.ErrCorrupt, diskformat.ErrInconsistent}, {codec.ErrTruncated, diskformat.ErrTruncated},
		{codec.ErrMemory, diskformat.ErrUnsupported}, {codec.ErrFeature, diskformat.ErrUnsupported},
	} {
		if errors.Is(err, x.is) {
			return fmt.Errorf("%w: %w", err, x.kind)
		}
	}
	return err
}
