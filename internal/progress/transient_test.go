package progress

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"
)

func TestTransientBoardMakesRoomAndLeavesNoTrace(t *testing.T) {
	var out strings.Builder
	b := &Board{out: &out, tty: true, width: 80, transient: true, visibleAt: time.Now().Add(time.Hour)}
	expect := func(want string) {
		t.Helper()
		if out.String() != want {
			t.Errorf("got %q, want %q", out.String(), want)
		}
		out.Reset()
	}
	b.Set(Bar{Name: "west", Note: "checking"})
	b.draw(nil)
	expect("")
	b.visibleAt = time.Time{}
	const bar = "\rwest          checking\x1b[K\n\x1b[J\x1b[1A"
	b.draw(nil)
	expect(bar)
	fmt.Fprintln(b, "a log line")
	b.draw(nil)
	expect("\r\x1b[Ja log line\n" + bar)
	b.Remove("west")
	b.draw(nil)
	expect("\r\x1b[J")
}

func TestLogGetsOnlyTheNotesOfACountdown(t *testing.T) {
	var out strings.Builder
	c := NewCountdown(&out, "west/old", "replicas")
	for _, left := range []int{5, 5, 3, 4} { // one more arrives
		c.Update(left, fmt.Sprint(left, " left"))
	}
	if c.bar.Done != 2 || c.bar.Total != 6 {
		t.Errorf("%d of %d are done, want 2 of 6", c.bar.Done, c.bar.Total)
	}
	c.Close()
	c.Close()
	if want := "5 left\n3 left\n4 left\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

func TestReaderCountsBytes(t *testing.T) {
	b := &Board{}
	data, err := io.ReadAll(b.Reader("backup", strings.NewReader("abc"), 6))
	if err != nil || string(data) != "abc" || b.bars[0].Percent() != 50 {
		t.Errorf("read %q, %v; bars %+v", data, err, b.bars)
	}
}
