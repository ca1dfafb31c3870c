package progress

import (
	"fmt"
	"io"
	"time"
)

// transientDelay is how long a transient board stays invisible, so that a quick command shows none.
const transientDelay = time.Second

// NewTransient returns a board that leaves no trace: it appears only on a terminal, and Close erases it.
// Other output to the terminal should go through its Write method.
func NewTransient(out io.Writer) *Board {
	b := newBoard(out)
	b.transient, b.visibleAt = true, time.Now().Add(transientDelay)
	go b.run()
	return b
}

// Waiting shows on a terminal what a command waits for and for how long, until done is called.
func Waiting(out io.Writer, what string) (done func()) {
	b := NewTransient(out)
	b.Set(Bar{Name: what, Since: time.Now()})
	return b.Close
}

// Write prints whole lines above the bars.
func (b *Board) Write(lines []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.erase()
	return b.out.Write(lines)
}

// Reader shows the bytes that are read from r as a bar. A total of 0 is unknown.
func (b *Board) Reader(name string, r io.Reader, total int64) io.Reader {
	return &countingReader{r: r, board: b, bar: Bar{Name: name, Total: total}, started: time.Now()}
}

type countingReader struct {
	r       io.Reader
	board   *Board
	bar     Bar
	started time.Time
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.bar.Done += int64(n)
	c.board.Set(c.bar.WithRate(c.started))
	return n, err
}

// Countdown shows work that is counted in things rather than bytes, such as the replicas on a draining store.
// Things differ in size, so it gives the elapsed time and no estimate.
type Countdown struct {
	*Board
	bar    Bar
	logged string
}

// NewCountdown returns a transient board with one bar. unit is a plural. The caller must Close it.
func NewCountdown(out io.Writer, name, unit string) *Countdown {
	return &Countdown{Board: NewTransient(out), bar: Bar{Name: name, Unit: unit, Since: time.Now(), KeepNote: true}}
}

// Update records how many things are left. A terminal shows the note beside the bar. Other output gets the note as a
// line whenever it changes.
func (c *Countdown) Update(left int, note string) {
	if !c.tty && note != "" && note != c.logged {
		c.logged = note
		fmt.Fprintln(c, note)
	}
	c.bar.Total = max(c.bar.Total, c.bar.Done+int64(left))
	c.bar.Done = c.bar.Total - int64(left)
	c.bar.Note = note
	c.Set(c.bar)
}
