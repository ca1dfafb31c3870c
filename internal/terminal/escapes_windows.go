package terminal

import (
	"os"

	"golang.org/x/sys/windows"
)

// EnableEscapes reports whether the terminal f interprets escape sequences. A classic console does so only on
// request, and a legacy console refuses.
func EnableEscapes(f *os.File) bool {
	const wanted = windows.ENABLE_PROCESSED_OUTPUT | windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING
	console := windows.Handle(f.Fd())
	var mode uint32
	return windows.GetConsoleMode(console, &mode) == nil && windows.SetConsoleMode(console, mode|wanted) == nil
}
