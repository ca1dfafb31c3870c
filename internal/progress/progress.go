// Package progress shows progress bars on a terminal, and progress lines in a log.
package progress

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"loggia/internal/logqueue"
	"loggia/internal/printable"
	"loggia/internal/terminal"
	"loggia/internal/textinput"
)

// Bar is one line of progress.
type Bar struct {
	Name        string
	Done, Total int64
	Rate        float64 // bytes per second
	ETA         time.Duration
	Note        string
	KeepNote    bool // a terminal shows the note on a second line instead of cutting it

	Complete bool      // it is at 100%, even if there was nothing to do
	Unit     string    // what Done and Total count, in the plural; empty for bytes
	Since    time.Time // if set, the time since then is shown
}

// Board shows bars: redrawn in place on a terminal, as plain lines elsewhere.
type Board struct {
	out    io.Writer
	tty    bool
	width  int
	height int // 0: unknown

	transient bool      // see NewTransient
	visibleAt time.Time // of a transient board

	mu      sync.Mutex
	bars    []Bar
	drawn   int // lines on the screen
	closing sync.Once
	stop    chan struct{}
	ended   chan struct{}
}

// How often a terminal is redrawn, and how often a log gets a line for each bar that changed.
const (
	redrawInterval = 200 * time.Millisecond
	logInterval    = 5 * time.Second
)

// NewBoard returns a board whose last state stays on the screen.
func NewBoard(out io.Writer) *Board {
	b := newBoard(out)
	go b.run()
	return b
}

func newBoard(out io.Writer) *Board {
	b := &Board{out: out, stop: make(chan struct{}), ended: make(chan struct{})}
	if f, ok := logqueue.Unwrap(out).(*os.File); ok && terminal.IsTerminal(f) && terminal.EnableEscapes(f) {
		b.tty = true
	}
	return b
}

// Set replaces the bar of that name, or adds it.
func (b *Board) Set(n Bar) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i := range b.bars {
		if b.bars[i].Name == n.Name {
			b.bars[i] = n
			return
		}
	}
	b.bars = append(b.bars, n)
}

// Replace shows these bars and no others.
func (b *Board) Replace(bars []Bar) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.bars = bars
}

// Remove drops the bar of that name.
func (b *Board) Remove(name string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.bars = slices.DeleteFunc(b.bars, func(n Bar) bool { return n.Name == name })
}

// Close draws the last state and ends the display. Further calls do nothing.
func (b *Board) Close() {
	b.closing.Do(func() { close(b.stop) })
	<-b.ended
}

func (b *Board) run() {
	defer close(b.ended)
	pace := logInterval
	if b.tty {
		pace = redrawInterval
	}
	tick := time.NewTicker(pace)
	defer tick.Stop()
	last := map[string]string{}
	for closed := false; !closed; {
		select {
		case <-tick.C:
		case <-b.stop:
			closed = true
		}
		b.width, b.height = terminal.Size(b.out)
		if closed && b.tty {
			b.finish()
		} else {
			b.draw(last)
		}
	}
}

// draw shows the current bars. last has the line that a log got last for each bar.
func (b *Board) draw(last map[string]string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.tty && !time.Now().Before(b.visibleAt):
		b.redraw()
	case !b.transient:
		for _, n := range b.bars {
			if s := n.Text(); last[n.Name] != s {
				last[n.Name] = s
				fmt.Fprintln(b.out, s)
			}
		}
	}
}

// redraw leaves the cursor at the start of the bars. That position stays right when a resized terminal wraps them, and a
// message overwrites a bar instead of being overwritten. b.mu is held.
func (b *Board) redraw() {
	lines := b.lines()
	if len(lines) == 0 {
		b.erase()
		return
	}
	fmt.Fprintf(b.out, "\r%s\x1b[K\n\x1b[J\x1b[%dA", strings.Join(lines, "\x1b[K\n"), len(lines))
	b.drawn = len(lines)
	barsOnScreen.Store(true)
}

// erase removes the bars from the screen. b.mu is held.
func (b *Board) erase() {
	if b.drawn > 0 {
		fmt.Fprint(b.out, eraseBars)
		b.drawn = 0
		barsOnScreen.Store(false)
	}
}

// finish leaves the last state on the terminal, unless the board is transient.
func (b *Board) finish() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.erase()
	if !b.transient {
		for _, line := range b.lines() {
			fmt.Fprintln(b.out, line)
		}
	}
}

// lines formats the bars for the terminal. b.mu is held.
func (b *Board) lines() (lines []string) {
	for _, n := range b.bars {
		lines = append(lines, n.Lines(b.width)...)
	}
	if b.height > 1 { // the cursor cannot return to lines that have scrolled away
		lines = lines[:min(len(lines), b.height-1)]
	}
	return lines
}

// Lines formats a bar as one or two lines for a terminal of the given width.
func (n Bar) Lines(width int) []string {
	line := n.graphic(width)
	if !n.KeepNote || strings.HasSuffix(line, n.tail()) {
		return []string{line}
	}
	note := n.Note
	n.Note = ""
	return []string{n.graphic(width), clipWords("  "+printable.Line(note), width-1)}
}

// WithRate returns the bar with the rate and the ETA that follow from the time since started.
func (n Bar) WithRate(started time.Time) Bar {
	if since := time.Since(started); since >= 100*time.Millisecond && n.Done > 0 {
		n.Rate = float64(n.Done) / since.Seconds()
		n.ETA = time.Duration(float64(max(0, n.Total-n.Done)) / n.Rate * float64(time.Second))
	}
	return n
}

func (n Bar) Percent() int {
	if n.Complete {
		return 100
	}
	if n.Total <= 0 {
		return 0
	}
	return int(min(100, n.Done*100/n.Total))
}

// Text formats a bar as one plain line.
func (n Bar) Text() string {
	if n.Total == 0 && n.Done > 0 { // a stream of unknown length
		return fmt.Sprintf("%-12s %s%s", printable.Line(n.Name), printable.Size(n.Done), n.tail())
	}
	return fmt.Sprintf("%-12s %3d%%  %s%s", printable.Line(n.Name), n.Percent(), n.amount(), n.tail())
}

func (n Bar) amount() string {
	if n.Unit != "" {
		return fmt.Sprintf("%s: %d of %d", n.Unit, n.Done, n.Total)
	}
	return printable.Size(n.Done) + " of " + printable.Size(n.Total)
}

func (n Bar) tail() string {
	s := ""
	if n.Rate > 0 {
		s += fmt.Sprintf("  %s/s", printable.Size(int64(n.Rate)))
	}
	if n.ETA > 0 {
		s += fmt.Sprintf("  %s left", textinput.FormatDuration(n.ETA.Round(time.Second)))
	}
	if !n.Since.IsZero() {
		s += "  " + textinput.FormatDuration(time.Since(n.Since).Round(time.Second)) + " so far"
	}
	if n.Note != "" {
		s += "  " + printable.Line(n.Note)
	}
	return s
}

// graphic formats a bar as one line for a terminal of the given width. If there is too little room, the rate goes first,
// and then the last words.
func (n Bar) graphic(width int) string {
	limit := width - 1 // the last column stays free: some terminals wrap there
	if utf8.RuneCountInString(n.unclipped(width)) > limit {
		n.Rate = 0
	}
	return clipWords(n.unclipped(width), limit)
}

// word matches a size with its unit, or the text up to a space.
var word = regexp.MustCompile(`[\d.]+ (?:[KMGTP]i)?B\b[^ ]*|[^ ]+`)

// clipWords shortens a line to limit characters. It ends after a whole word, unless the first one is too long.
func clipWords(line string, limit int) string {
	const mark = " ..."
	if utf8.RuneCountInString(line) <= limit {
		return line
	}
	for _, w := range slices.Backward(word.FindAllStringIndex(line, -1)) {
		if kept := line[:w[1]] + mark; utf8.RuneCountInString(kept) <= limit {
			return kept
		}
	}
	return printable.Clip(line, limit)
}

// unclipped formats a bar as one line, whose graphic part grows and shrinks with width.
func (n Bar) unclipped(width int) string {
	line := fmt.Sprintf("%-12s", printable.Line(n.Name))
	switch {
	case n.Total > 0 || n.Complete:
		tail := fmt.Sprintf(" %3d%%  %s%s", n.Percent(), n.amount(), n.tail())
		room := max(10, min(40, width-1-len(line)-len(tail)-3))
		full := room * n.Percent() / 100
		line += " [" + strings.Repeat("=", full) + strings.Repeat(" ", room-full) + "]" + tail
	case n.Done > 0:
		line = n.Text()
	default: // nothing is counted yet
		line += n.tail()
	}
	return line
}
