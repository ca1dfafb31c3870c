package progress

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// A bar must never reach the last column, where some terminals wrap.
func TestGraphicFits(t *testing.T) {
	for _, b := range []Bar{
		{Name: "west", Note: "Completed"},
		{Name: "west", Done: 1 << 30, Total: 4 << 30, Rate: 120e6, ETA: 25 * time.Second, Note: "from east"},
		{Name: "a-region-with-a-long-name", Done: 5, Total: 4, Note: strings.Repeat("StoreFull: ", 20)},
	} {
		for width := 41; width < 200; width++ {
			line := b.graphic(width)
			if n := len([]rune(line)); n > width-1 {
				t.Fatalf("%d columns on a terminal of %d: %q", n, width, line)
			}
			if whole := len(b.Text()) + 13; width > whole && !strings.HasSuffix(line, b.tail()) { // 13 is the shortest bar with its brackets and a space
				t.Fatalf("the end is cut on a terminal of %d: %q", width, line)
			}
		}
	}
}

func TestLogHasALineForEachChangedBar(t *testing.T) {
	var out strings.Builder
	b := &Board{out: &out}
	last := map[string]string{}
	b.Set(Bar{Name: "west", Done: 1 << 20, Total: 2 << 20})
	b.Set(Bar{Name: "east", Total: 2 << 20, Note: "Unknown"})
	b.draw(last)
	b.draw(last)
	b.Set(Bar{Name: "west", Done: 2 << 20, Total: 2 << 20, Note: "Completed"})
	b.draw(last)
	want := "west          50%  1.0 MiB of 2.0 MiB\neast           0%  0 B of 2.0 MiB  Unknown\nwest         100%  2.0 MiB of 2.0 MiB  Completed\n"
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", out.String(), want)
	}
}

// The cursor rests at the start of the bars, so a redraw does not depend on how a resized terminal has wrapped them.
func TestTerminalIsRedrawn(t *testing.T) {
	var out strings.Builder
	b := &Board{out: &out, tty: true, width: 80}
	b.Set(Bar{Name: "west", Note: "is being copied"})
	b.draw(nil)
	b.width = 20
	b.draw(nil)
	b.finish()
	const back = "\x1b[K\n\x1b[J\x1b[1A"
	want := "\rwest          is being copied" + back + "\rwest ..." + back + "\r\x1b[Jwest ...\n"
	if out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

func TestBoardFitsTheScreenAndClearsOldLines(t *testing.T) {
	var out strings.Builder
	b := &Board{out: &out, tty: true, width: 80, height: 5}
	b.Replace(make([]Bar, 10))
	if b.draw(nil); b.drawn != 4 {
		t.Errorf("drew %d lines on a terminal of 5", b.drawn)
	}
	b.Replace(make([]Bar, 1))
	if b.draw(nil); !strings.HasSuffix(out.String(), "\x1b[J\x1b[1A") || b.drawn != 1 {
		t.Errorf("want one line, and the rest of the screen cleared: %q", out.String())
	}
}

func TestNarrowLineEndsAfterAWord(t *testing.T) {
	b := Bar{Name: "publish os", Done: 300 << 20, Total: 900 << 20, Rate: 120e6, ETA: 25 * time.Second, Note: "290.5 MiB sent"}
	if line := b.graphic(84); !strings.HasSuffix(line, "900.0 MiB  25s left  290.5 MiB sent") {
		t.Errorf("the rate should give way: %q", line)
	}
	graphic, bareNumber := regexp.MustCompile(`\[.*\]`), regexp.MustCompile(`\d \.\.\.$`)
	for _, b.KeepNote = range []bool{false, true} {
		for width := 41; width < 120; width++ {
			for _, line := range b.Lines(width) {
				words := strings.Fields(graphic.ReplaceAllString(strings.TrimSuffix(line, " ..."), ""))
				if !slices.Contains(strings.Fields(b.Text()), words[len(words)-1]) || bareNumber.MatchString(line) {
					t.Errorf("at %d columns: %q", width, line)
				}
			}
		}
	}
}
