package main

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/term"

	"loggia/cmd/loggia/workflow/display"
	"loggia/internal/printable"
	"loggia/internal/terminal"
	"loggia/internal/textinput"
)

// bar is one line of progress.
type bar struct {
	name        string
	done, total int64
	rate        float64 // bytes per second
	eta         time.Duration
	note        string
	keepNote    bool // a terminal shows the note on a second line instead of cutting it
}

// board shows bars: redrawn in place on a terminal, as plain lines elsewhere.
type board struct {
	out    io.Writer
	tty    bool
	width  int
	height int // 0: unknown

	mu    sync.Mutex
	bars  []bar
	drawn int // lines on the screen
	stop  chan struct{}
	ended chan struct{}
}

// How often a terminal is redrawn, and how often a log gets a line for each bar that changed.
const (
	redraw    = 200 * time.Millisecond
	plainLine = 5 * time.Second
)

func newBoard(out io.Writer) *board {
	b := &board{out: out, width: 100, stop: make(chan struct{}), ended: make(chan struct{})}
	if f, ok := out.(*os.File); ok && term.IsTerminal(int(f.Fd())) && terminal.EnableEscapes(f) {
		b.tty = true
		if w, h, err := term.GetSize(int(f.Fd())); err == nil && w > 40 {
			b.width, b.height = w, h
		}
	}
	go b.run()
	return b
}

// set replaces the bar of that name, or adds it.
func (b *board) set(n bar) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i := range b.bars {
		if b.bars[i].name == n.name {
			b.bars[i] = n
			return
		}
	}
	b.bars = append(b.bars, n)
}

// replace shows these bars and no others.
func (b *board) replace(bars []bar) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.bars = bars
}

// close draws the last state and ends the display.
func (b *board) close() {
	close(b.stop)
	<-b.ended
}

func (b *board) run() {
	defer close(b.ended)
	pace := plainLine
	if b.tty {
		pace = redraw
	}
	tick := time.NewTicker(pace)
	defer tick.Stop()
	last := map[string]string{}
	for {
		select {
		case <-tick.C:
			b.draw(last)
		case <-b.stop:
			b.draw(last)
			return
		}
	}
}

func (b *board) draw(last map[string]string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.tty {
		for _, n := range b.bars {
			if s := n.text(); last[n.name] != s {
				last[n.name] = s
				fmt.Fprintln(b.out, s)
			}
		}
		return
	}
	if b.drawn > 0 {
		fmt.Fprintf(b.out, "\x1b[%dA", b.drawn)
	}
	var lines []string
	for _, n := range b.bars {
		lines = append(lines, n.lines(b.width)...)
	}
	if b.height > 1 { // the cursor cannot return to lines that have scrolled away
		lines = lines[:min(len(lines), b.height-1)]
	}
	for _, line := range lines {
		fmt.Fprintf(b.out, "\x1b[2K%s\n", line)
	}
	if len(lines) < b.drawn {
		fmt.Fprint(b.out, "\x1b[J")
	}
	b.drawn = len(lines)
}

// lines formats a bar as one or two lines for a terminal of the given width.
func (n bar) lines(width int) []string {
	line := n.graphic(width)
	if !n.keepNote || strings.HasSuffix(line, n.tail()) {
		return []string{line}
	}
	note := n.note
	n.note = ""
	return []string{n.graphic(width), clip("  "+note, width-1)}
}

// pace sets the rate and the ETA from the time since the start.
func (n *bar) pace(since time.Duration) {
	if since < 100*time.Millisecond || n.done <= 0 {
		return
	}
	n.rate = float64(n.done) / since.Seconds()
	n.eta = time.Duration(float64(n.total-n.done) / n.rate * float64(time.Second))
}

func (n bar) percent() int {
	if n.total <= 0 {
		return 0
	}
	return int(min(100, n.done*100/n.total))
}

// text formats a bar as one plain line.
func (n bar) text() string {
	if n.total == 0 && n.done > 0 { // a stream of unknown length
		return fmt.Sprintf("%-12s %s%s", n.name, display.Size(n.done), n.tail())
	}
	s := fmt.Sprintf("%-12s %3d%%  %s of %s", printable.Line(n.name), n.percent(), display.Size(n.done), display.Size(n.total))
	return s + n.tail()
}

func (n bar) tail() string {
	s := ""
	if n.rate > 0 {
		s += fmt.Sprintf("  %s/s", display.Size(int64(n.rate)))
	}
	if n.eta > 0 {
		s += fmt.Sprintf("  %s left", textinput.FormatDuration(n.eta.Round(time.Second)))
	}
	if n.note != "" {
		s += "  " + printable.Line(n.note)
	}
	return s
}

// graphic formats a bar as one line for a terminal of the given width.
func (n bar) graphic(width int) string {
	if n.total == 0 && n.done > 0 {
		return n.text()
	}
	head := fmt.Sprintf("%-12s ", printable.Line(n.name))
	tail := fmt.Sprintf(" %3d%%  %s of %s%s", n.percent(), display.Size(n.done), display.Size(n.total), n.tail())
	room := max(10, min(40, width-1-len(head)-len(tail)-2)) // the last column stays free: some terminals wrap there
	full := room * n.percent() / 100
	line := head + "[" + strings.Repeat("=", full) + strings.Repeat(" ", room-full) + "]" + tail
	if r := []rune(line); len(r) > width-1 {
		line = string(r[:width-1])
	}
	return line
}
