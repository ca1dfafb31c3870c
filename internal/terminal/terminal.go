package terminal

import (
	"io"
	"os"
	"slices"

	"golang.org/x/term"

	"loggia/internal/logqueue"
)

const (
	// DefaultWidth is the width of an output that is not a terminal, or of a terminal that does not tell its size.
	DefaultWidth = 100
	// MinWidth is the width that is assumed of a narrower terminal.
	MinWidth = 20
)

// IsTerminal reports whether all streams are terminals.
func IsTerminal(streams ...any) bool {
	return !slices.ContainsFunc(streams, func(stream any) bool {
		if queue, ok := stream.(*logqueue.Queue); ok {
			stream = logqueue.Unwrap(queue)
		}
		f, ok := stream.(*os.File)
		return !ok || !term.IsTerminal(int(f.Fd()))
	})
}

// Size returns the current size of a terminal. For any other writer, it returns DefaultWidth and 0.
func Size(w io.Writer) (columns, rows int) {
	if f, ok := logqueue.Unwrap(w).(*os.File); ok {
		if columns, rows, err := term.GetSize(int(f.Fd())); err == nil && columns > 0 {
			return max(columns, MinWidth), rows
		}
	}
	return DefaultWidth, 0
}
