package logqueue

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestHealthyLogIsWrittenAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		fmt.Fprintln(New(&log), "line")
		if log.String() != "line\n" {
			t.Errorf("the log has %q", &log)
		}
	})
}

func TestStalledReaderCostsLinesAndNoTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		q, began, before := New(w), time.Now(), Dropped()
		const lineSize, extra = 1 << 10, 7
		for i := range Capacity/lineSize + extra {
			fmt.Fprintf(q, "%01023d\n", i)
		}
		q.Flush()
		if took := time.Since(began); took != writeWait+flushWait || Dropped()-before != extra {
			t.Errorf("took %s and dropped %d lines", took, Dropped()-before)
		}

		var log strings.Builder
		go io.Copy(&log, r)
		synctest.Wait()
		w.Close()
		if got := log.String(); len(got) < Capacity || !strings.HasPrefix(got[Capacity-5:], "1023\nwarning: dropped 7 log lines") {
			t.Errorf("the log ends with %q", got[max(0, len(got)-100):])
		}
	})
}

func TestClosedReaderIsNoError(t *testing.T) {
	r, w := io.Pipe()
	r.Close()
	q, before := New(w), Dropped()
	_, err := fmt.Fprintln(q, "line")
	if q.Flush(); err != nil || Dropped()-before != 1 {
		t.Errorf("%v, with %d dropped lines", err, Dropped()-before)
	}
}
