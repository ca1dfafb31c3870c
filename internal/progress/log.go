package progress

import (
	"fmt"
	"io"
	"sync/atomic"

	"loggia/internal/printable"
	"loggia/internal/terminal"
)

// Log receives what a long operation has to say to its user, apart from its result.
type Log interface {
	// Notef writes one line.
	Notef(format string, args ...any)
	// Warnf writes one line that is marked as a warning.
	Warnf(format string, args ...any)
	// Display returns the writer for a Board.
	Display() io.Writer
}

// barsOnScreen is set while the process's terminal shows bars, which start at the cursor.
var barsOnScreen atomic.Bool

// eraseBars clears the screen from the cursor's line on.
const eraseBars = "\r\x1b[J"

// Note escapes a line and writes it. On a terminal, it takes the place of the bars, which are then drawn below it.
func Note(out io.Writer, line string) {
	if barsOnScreen.Load() && terminal.IsTerminal(out) {
		fmt.Fprint(out, eraseBars)
	}
	fmt.Fprintln(out, printable.Line(line))
}

// Writer is a Log that writes to Out.
type Writer struct{ Out io.Writer }

func (w Writer) Notef(format string, args ...any) { Note(w.Out, fmt.Sprintf(format, args...)) }

func (w Writer) Warnf(format string, args ...any) { w.Notef("warning: "+format, args...) }

func (w Writer) Display() io.Writer { return w.Out }
